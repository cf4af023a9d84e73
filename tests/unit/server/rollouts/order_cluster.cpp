#include "order_cluster.hpp"

#include <algorithm>
#include <numeric>
#include <ranges>
#include <stdexcept>
#include <unordered_set>

namespace keel::test {

using namespace std::chrono_literals;

namespace {

std::string host_of(std::uint64_t id) { return fmt::format("10.0.0.{}", id); }

}  // namespace

void OrderCluster::Process::on_event(const Event& event) {
  if (std::get_if<LogReplaced>(std::get_if<RaftEvent>(&event.what)) != nullptr) {
    ++expected_restores;
    cluster.may_have_spread_ = cluster.damaged_ != 0;
  }
  if (std::holds_alternative<SnapshotRestored>(event.what) && expected_restores-- <= 0) ++cluster.reloads_;
}

std::string OrderCluster::Process::orders() const {
  return memory != nullptr ? memory->save().value_or("") : query(database->reader(), "SELECT orders FROM book");
}

OrderCluster::OrderCluster(const OrderClusterShape& shape, std::uint64_t seed)
    : SimCluster({.delay = 500us}, 1min), shape_(shape), random_(seed) {
  for (std::uint64_t id = 1; id <= shape.size; ++id) {
    servers_.emplace_back(sim::Computer(environment_, host_of(id), random_.fork(id)));
    start(id);
  }
  call();
}

OrderCluster::~OrderCluster() = default;

std::vector<std::uint64_t> OrderCluster::ids() const {
  std::vector<std::uint64_t> all(shape_.size);
  std::iota(all.begin(), all.end(), 1);
  return all;
}

void OrderCluster::note(std::string_view what) {
  log_ += fmt::format("{} ms: {}\n", timeline_.now().time_since_epoch() / 1ms, what);
}

ReplicaOptions OrderCluster::options_of(std::uint64_t id) {
  ReplicaOptions options{.cluster = "orders", .id = id, .members = {}, .directory = "data"};
  for (const std::uint64_t each : ids())
    options.members[each] = host_of(each) + ":7101";
  options.start = std::exchange(server(id).is_new, false) ? Start::new_cluster : Start::existing;
  options.release = release_names.at(std::to_underlying(server(id).release));
  options.closing_snapshot_time = shape_.is_in_sqlite ? 0s : 10s;
  options.log = [this, id](const LogLine& line) { note(fmt::format("node {}: {}", id, line.text)); };
  options.tune = [this](ReplicaSettings& settings) {
    settings.log.segment_bytes = settings.log.first_segment_bytes = 64u << 10;
    settings.node.snapshot_log_bytes = shape_.snapshot_log_bytes;
  };
  return options;
}

void OrderCluster::start(std::uint64_t id) {
  Server& own = server(id);
  OrderProgram program = shape_.program;
  program.release = own.release;
  program.hash_seed = shape_.has_varying_replies ? own.computer.random.next() : 0;
  ReplicaOptions options = options_of(id);
  note(fmt::format("node {} starts with the release {}", id, options.release));
  Process& process = *(own.process = std::make_unique<Process>(*this, own.computer));
  options.observer = &process;
  StateMachine* machine = nullptr;
  if (shape_.is_in_sqlite) {
    process.database = make_orders_in_sqlite(program, directory_.path() / std::to_string(id));
    options.make_log = process.database->log_on(process.platform.executor());
    machine = process.database.get();
  } else {
    machine = (process.memory = std::make_unique<OrdersInMemory>(program)).get();
  }
  if (shape_.has_machine_thread) machine = &process.threaded.emplace(*machine, *process.thread);
  const Result<void> opened = process.core.open(options, *machine);
  if (!opened) throw std::runtime_error(opened.error().message);
  process.expected_restores += node(id).status().restoring ? 1 : 0;
}

void OrderCluster::kill(std::uint64_t id, bool cuts_power) {
  note(fmt::format("node {} {}", id, cuts_power ? "loses power" : "is killed"));
  if (cuts_power) server(id).process->platform.cut_power();
  server(id).process.reset();
}

void OrderCluster::close(const std::vector<std::uint64_t>& ids) {
  const auto closed = std::make_shared<std::set<std::uint64_t>>();
  for (const std::uint64_t id : ids) {
    note(fmt::format("node {} closes", id));
    server(id).process->core.close([closed, id](const Result<void>&) { closed->insert(id); });
  }
  for (std::size_t ended = 0; ended < ids.size();) {
    if (!run_until([&] { return !closed->empty(); })) throw std::runtime_error("a node does not close");
    for (const std::uint64_t id : std::exchange(*closed, {})) {
      server(id).process.reset();
      ++ended;
    }
  }
}

void OrderCluster::set_isolated(std::uint64_t id, bool is_isolated) {
  note(fmt::format("node {} is {}", id, is_isolated ? "isolated" : "connected again"));
  for (const std::uint64_t other : ids()) {
    for (const auto& [from, to] : {std::pair(host_of(id), host_of(other)), {host_of(other), host_of(id)}})
      is_isolated ? fabric_.cut(from, to) : fabric_.heal(from, to);
  }
}

void OrderCluster::damage(std::uint64_t id) {
  if (damaged_ != 0 || shape_.is_in_sqlite) return;
  note(fmt::format("a query empties the state of node {}", id));
  damaged_ = id;
  server(id).process->memory->take_orders();
}

void OrderCluster::call() {
  const std::uint64_t id = random_.between(1, shape_.size);
  if (server(id).process != nullptr) random_.chance(0.7) ? submit(id) : read(id);
  next_call_.after(random_.between(Duration(), shape_.gap), [this] { call(); });
}

// The forgetful release may lose what it acknowledges.
void OrderCluster::submit(std::uint64_t id) {
  const std::string order = fmt::format("{}{};", random_.chance(0.15) ? 'x' : 'o', ++sent_);
  auto done = [this, order, id, allowed = allowed_](const Result<Applied>& applied) mutable {
    if (!applied) return;
    allowed.insert(allowed_.begin(), allowed_.end());
    const auto gives_reply = [&](Release each) {
      return applied->reply.starts_with(OrderProgram{.release = each}.verdict(order));
    };
    if (std::ranges::none_of(allowed, gives_reply))
      violate(fmt::format("node {} answers {} with {}", id, order, applied->reply));
    if (applied->reply.starts_with("refused")) {
      refused_.insert(order);
    } else if (!allowed.contains(Release::forgetful)) {
      stored_.push_back(order);
    }
  };
  server(id).process->core.group().calls().submit(order, 2s, std::move(done));
}

// A read may show a change that no result shows, until the next comparison.
void OrderCluster::read(std::uint64_t id) {
  if (server(id).release == Release::forgetful) return;
  Process& process = *server(id).process;
  auto look = [this, id, &process, stored = stored_.size()](ReadPoint) {
    if (id != damaged_ && !may_have_spread_) check(process.orders(), stored, fmt::format("a read on node {}", id));
  };
  process.core.group().calls().query({.timeout = 2s}, std::move(look), [](const Result<void>&) {});
}

void OrderCluster::check(const std::string& orders, std::size_t stored, std::string_view where) {
  std::unordered_set<std::string_view> present;
  for (std::size_t at = 0, end = 0; at < orders.size(); at = end) {
    end = orders.find(';', at) + 1;
    if (!present.insert(std::string_view(orders).substr(at, end - at)).second)
      violate(fmt::format("{} has {} twice", where, orders.substr(at, end - at)));
  }
  for (const std::string& order : stored_ | std::views::take(stored)) {
    if (!present.contains(order)) return violate(fmt::format("{} lacks {}", where, order));
  }
  for (const std::string& order : refused_) {
    if (present.contains(order)) return violate(fmt::format("{} has the refused {}", where, order));
  }
}

// A check of the digests may stop the damaged node, or any node that has got its state.
void OrderCluster::await_ready(const std::vector<std::uint64_t>& ids) {
  const auto is_ready = [this](std::uint64_t id) {
    const NodeStatus status = node(id).status();
    return !status.not_ready ||
           ((status.differs_at != Index() || status.failure) && (id == damaged_ || may_have_spread_));
  };
  for (int looks = 0; !std::ranges::all_of(ids, is_ready); ++looks) {
    const std::uint64_t id = *std::ranges::find_if_not(ids, is_ready);
    if (looks == 2000) violate(fmt::format("node {} stays unready: {}", id, node(id).status().not_ready->message));
    throw_if_violated();
    run_for(20ms);
  }
  throw_if_violated();
}

void OrderCluster::finish() {
  await_ready(ids());
  next_call_.cancel();
  run_for(3s);
  if (may_have_spread_) return throw_if_violated();
  std::set<std::string> states;
  for (const std::uint64_t id : ids()) {
    if (id == damaged_) continue;
    CallQueue& calls = server(id).process->core.group().calls();
    const auto look = [&](ReadPoint) { states.insert(server(id).process->orders()); };
    const auto seen = await<void>([&](auto done) { calls.query({.timeout = 10s}, look, std::move(done)); });
    if (!seen) violate(fmt::format("node {} serves no read: {}", id, seen.error().message));
  }
  if (states.size() > 1) violate("the states differ");
  for (const std::string& orders : states)
    check(orders, stored_.size(), "the final state");
  CallQueue& calls = server(damaged_ == 1 ? 2 : 1).process->core.group().calls();
  const auto applied = await<Applied>([&](auto done) { calls.submit("last;", 10s, std::move(done)); });
  if (!applied) violate("the cluster takes no command: " + applied.error().message);
  throw_if_violated();
}

void OrderCluster::violate(const std::string& what) {
  if (!violation_.empty()) return;
  violation_ = what;
  note("VIOLATION: " + what);
}

void OrderCluster::throw_if_violated() const {
  if (!violation_.empty()) throw std::runtime_error(violation_);
}

}  // namespace keel::test
