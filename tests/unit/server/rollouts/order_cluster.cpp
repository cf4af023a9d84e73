#include "order_cluster.hpp"

#include <algorithm>
#include <ranges>
#include <stdexcept>
#include <unordered_set>

namespace keel::test {

using namespace std::chrono_literals;

void OrderMachines::on_event(const Event& event) {
  if (std::get_if<LogReplaced>(std::get_if<RaftEvent>(&event.what)) != nullptr) {
    ++expected_restores;
    cluster.may_have_spread_ = cluster.damaged_ != 0;
  }
  if (std::holds_alternative<SnapshotRestored>(event.what) && expected_restores-- <= 0) ++cluster.reloads_;
}

StateMachine& OrderMachines::outermost() {
  if (threaded) return *threaded;
  return memory != nullptr ? static_cast<StateMachine&>(*memory) : *database;
}

std::string OrderMachines::orders() const {
  return memory != nullptr ? memory->save().value_or("") : query(database->reader(), "SELECT orders FROM book");
}

OrderCluster::OrderCluster(const OrderClusterShape& shape, std::uint64_t seed)
    : ReplicaFarm({.make_machine = [this](Server& own, sim::SimPlatform& on) { return make_machines(own, on); },
                   .tune = [this](Server& own) { tune(own.options); },
                   .started =
                       [](Server& own) {
                         own.process->machine.is_open = true;
                         own.process->machine.expected_restores += own.node().status().restoring ? 1 : 0;
                       },
                   .network = {.delay = 500us},
                   .longest_block = 1min}),
      shape_(shape),
      random_(seed) {
  for (const std::uint64_t id : ids_up_to(shape.size))
    start_as_founder(add_server(id, ids_up_to(shape.size), address_of(id), random_.fork(id)));
  call();
}

void OrderCluster::tune(ReplicaOptions& options) const {
  options.cluster = "orders";
  options.start = Start::existing;
  options.closing_snapshot_time = shape_.is_in_sqlite ? 0s : 10s;
  add_tuning(options,
             [this](ReplicaSettings& settings) { settings.node.snapshot_log_bytes = shape_.snapshot_log_bytes; });
}

std::unique_ptr<OrderMachines> OrderCluster::make_machines(Server& own, sim::SimPlatform& platform) {
  OrderProgram program = shape_.program;
  program.release = own.release;
  program.hash_seed = shape_.has_varying_replies ? own.computer.random.next() : 0;
  own.options.release = release_names.at(std::to_underlying(own.release));
  note(fmt::format("node {} starts with the release {}", own.options.id, own.options.release));
  auto made = std::make_unique<OrderMachines>(*this, platform);
  own.options.observer = made.get();
  if (shape_.is_in_sqlite) {
    made->database = make_orders_in_sqlite(program, directory_.path() / std::to_string(own.options.id));
    own.options.make_log = made->database->log_on(platform.executor());
  } else {
    made->memory = std::make_unique<OrdersInMemory>(program);
  }
  if (shape_.has_machine_thread) made->threaded.emplace(made->outermost(), *made->thread);
  return made;
}

void OrderCluster::kill(std::uint64_t id, bool cuts_power) {
  note(fmt::format("node {} {}", id, cuts_power ? "loses power" : "is killed"));
  if (cuts_power) server(id).process->platform.cut_power();
  server(id).stop();
}

void OrderCluster::close(const std::vector<std::uint64_t>& ids) {
  const auto closed = std::make_shared<std::set<std::uint64_t>>();
  for (const std::uint64_t id : ids) {
    note(fmt::format("node {} closes", id));
    server(id).process->host.close([closed, id](const Result<void>&) { closed->insert(id); });
  }
  for (std::size_t ended = 0; ended < ids.size();) {
    if (!run_until([&] { return !closed->empty(); })) throw std::runtime_error("a node does not close");
    for (const std::uint64_t id : std::exchange(*closed, {})) {
      server(id).stop();
      ++ended;
    }
  }
}

void OrderCluster::set_isolated(std::uint64_t id, bool is_isolated) {
  note(fmt::format("node {} is {}", id, is_isolated ? "isolated" : "connected again"));
  ReplicaFarm::set_isolated(server(id), is_isolated);
}

void OrderCluster::damage(std::uint64_t id) {
  if (damaged_ != 0 || shape_.is_in_sqlite) return;
  note(fmt::format("a query empties the state of node {}", id));
  damaged_ = id;
  server(id).process->machine.memory->take_orders();
}

void OrderCluster::call() {
  const std::uint64_t id = random_.between(1, shape_.size);
  if (server(id).process != nullptr && server(id).process->machine.is_open) random_.chance(0.7) ? submit(id) : read(id);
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
  server(id).calls().submit(order, 2s, std::move(done));
}

// A read may show a change that no result shows, until the next comparison.
void OrderCluster::read(std::uint64_t id) {
  if (server(id).release == Release::forgetful) return;
  const OrderMachines& machine = server(id).process->machine;
  auto look = [this, id, &machine, stored = stored_.size()](ReadPoint) {
    if (id != damaged_ && !may_have_spread_) check(machine.orders(), stored, fmt::format("a read on node {}", id));
  };
  server(id).calls().query({.timeout = 2s}, std::move(look), [](const Result<void>&) {});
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
    CallQueue& calls = server(id).calls();
    const auto look = [&](ReadPoint) { states.insert(server(id).process->machine.orders()); };
    const auto seen = await<void>([&](auto done) { calls.query({.timeout = 10s}, look, std::move(done)); });
    if (!seen) violate(fmt::format("node {} serves no read: {}", id, seen.error().message));
  }
  if (states.size() > 1) violate("the states differ");
  for (const std::string& orders : states)
    check(orders, stored_.size(), "the final state");
  CallQueue& calls = server(damaged_ == 1 ? 2 : 1).calls();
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
