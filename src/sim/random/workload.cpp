#include "sim/random/workload.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "keel/port/session_machine.hpp"
#include "runtime/machine/stack.hpp"
#include "sim/machine/users_machine.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration pause = 20ms;  // before a client tries again

std::string text_of(const RegisterOperation& operation) {
  switch (operation.call) {
    case RegisterCall::get: return operation.key;
    case RegisterCall::set: return operation.key + "=" + operation.argument;
    case RegisterCall::append: return operation.key + "+=" + operation.argument;
    case RegisterCall::compare_and_set: return operation.key + "?" + operation.expected + ":" + operation.argument;
  }
  return {};
}

}  // namespace

Workload::Workload(World& world, const Schedule& schedule, const RunOptions& options)
    : world_(world), schedule_(schedule), options_(options), random_(schedule.seed) {
  std::uint32_t clients = 0;
  for (const PlannedOperation& plan : schedule.operations)
    clients = std::max(clients, plan.client);
  open_.resize(clients + 1);
  const std::vector<NodeId> running = world.running();
  if (options.sessions || (schedule.sessions && !running.empty() && has_sessions(world.machine(running.front()))))
    sessions_.resize(clients + 1);
}

void Workload::start() {
  running_ = true;
  for (Session& session : sessions_)
    try_again([this, &session](NodeId) { open_session(session); });
  next();
}

bool Workload::idle() const {
  return std::ranges::all_of(open_, [](std::size_t operation) { return operation == 0; });
}

void Workload::next() {
  if (begun_ == schedule_.operations.size()) return;
  world_.timeline().post(0, SimTime(schedule_.operations[begun_].at), [this] {
    if (!running_) return;
    act(schedule_.operations[begun_++]);
    next();
  });
}

void Workload::act(const PlannedOperation& plan) {
  const NodeId leader = plan.leader ? world_.leader() : nobody;
  const NodeId node = leader == nobody ? plan.node : leader;
  if (open(plan) != 0 || !world_.is_up(node)) return;
  if (!sessions_.empty() && sessions_[plan.client].id == 0) return;
  const std::size_t operation = operations_.size();
  operations_.push_back({.plan = &plan, .what = make(plan), .called = world_.now()});
  operations_[operation].what.interval.called = ++moment_;
  open(plan) = operation + 1;
  const bool is_read = plan.call == RegisterCall::get && (!options_.command || options_.query) && !plan.logged;
  if (!is_read && !sessions_.empty()) operations_[operation].number = ++sessions_[plan.client].commands;
  is_read ? send_read(operation, node) : send_command(operation, node);
  world_.timeline().post(0, world_.now() + 2 * plan.patience, [this, operation] { gave_up(operation); });
}

RegisterOperation Workload::make(const PlannedOperation& plan) const {
  RegisterOperation operation;
  operation.client = plan.client;
  operation.call = plan.call;
  operation.key = fmt::format("k{}", plan.key);
  if (plan.call == RegisterCall::get) return operation;
  operation.argument = fmt::format("{}.{}", plan.client, plan.number);  // every written value is unique
  if (plan.size > operation.argument.size()) operation.argument.resize(plan.size, 'x');
  if (plan.call != RegisterCall::compare_and_set) return operation;
  // The last value that a client has written, which is often still there.
  for (auto known = operations_.rbegin(); known != operations_.rend() && operation.expected.empty(); ++known) {
    if (known->what.key == operation.key && known->what.call == RegisterCall::set)
      operation.expected = known->what.argument;
  }
  return operation;
}

Random Workload::random_for(const PlannedOperation& plan) const {
  return Random(schedule_.seed ^ (std::uint64_t{plan.client} << 32) ^ plan.number);
}

void Workload::send_read(std::size_t operation, NodeId node) {
  Record& record = operations_[operation];
  const PlannedOperation& plan = *record.plan;
  ReadOptions options{.level = plan.level, .max_age = plan.age};
  if (options_.reads != ReadLevel::linearizable) options.level = options_.reads;
  if (plan.deadline) options.timeout = plan.patience;
  World::Query query = [key = record.what.key](StateMachine& machine) { return value_in(machine, key); };
  if (options_.query) {
    Random random = random_for(plan);
    query = [&run = options_, bytes = options_.query(random)](StateMachine& machine) {
      return answer_of(run, machine, bytes);
    };
  }
  record.read = world_.post_read(node, options, query, [this, operation] { ended(operation); });
}

void Workload::send_command(std::size_t operation, NodeId node) {
  Record& record = operations_[operation];
  const PlannedOperation& plan = *record.plan;
  const bool has_session = record.number != 0;
  SubmitOptions options;
  options.forward = plan.forward;
  if (plan.deadline || has_session) options.deadline = world_.clock(node).now() + plan.patience;
  if (plan.own_term && !has_session) options.expected_term = world_.raft(node).term();
  if (has_session) {
    options.session = sessions_[plan.client].id;
    options.sequence = session_sequence(record.number, record.number);
  }
  Random random = random_for(plan);
  const std::string command = options_.command ? options_.command(random) : text_of(record.what);
  record.attempts.push_back(
      world_.post_command(node, command, std::move(options), [this, operation] { ended(operation); }));
}

void Workload::ended(std::size_t operation) {
  Record& record = operations_[operation];
  if (open(*record.plan) != operation + 1) return;  // the client has stopped waiting
  const bool ok = record.read ? record.read->ok() : record.attempts.back().ok();
  if (!ok && record.number != 0) {
    return try_again([this, operation](NodeId node) {
      ++repeated_;
      send_command(operation, node);
    });
  }
  open(*record.plan) = 0;
  if (!ok) return;
  record.returned = world_.now();
  record.what.interval.returned = ++moment_;
  if (record.number != 0) return take_session_reply(record);
  record.what.result = record.read ? record.read->value() : record.attempts.back().reply();
}

// The client continues without an answer, and ignores a later one.
void Workload::gave_up(std::size_t operation) {
  const Record& record = operations_[operation];
  if (open(*record.plan) == operation + 1 && record.number == 0) open(*record.plan) = 0;
}

// Retries until a session is open. Sessions that failed attempts have opened nevertheless stay unused.
void Workload::open_session(Session& session) {
  try_again([this, &session](NodeId node) {
    session.opening = world_.post_command(node, "", {.kind = EntryKind::session, .timeout = 1s}, [this, &session] {
      if (!session.opening->ok()) return open_session(session);
      const std::string id = session_reply(session.opening->reply()).value_or("");
      std::from_chars(id.data(), id.data() + id.size(), session.id);
    });
  });
}

void Workload::try_again(std::function<void(NodeId)> act) {
  world_.timeline().post(0, world_.now() + pause, [this, act = std::move(act)]() mutable {
    const auto nodes = world_.running();
    if (nodes.empty()) return try_again(std::move(act));
    act(random_.pick(nodes));
  });
}

void Workload::take_session_reply(Record& record) {
  auto reply = session_reply(record.attempts.back().reply());
  if (reply) {
    record.what.result = std::move(*reply);
  } else if (options_.command && reply.error().code == ErrorCode::session_expired) {  // a user's limits may cause this
    Session& session = sessions_[record.plan->client] = {};
    open_session(session);
  } else if (wrong_.empty()) {
    wrong_ =
        fmt::format("command {} of client {}'s session: {}", record.number, record.plan->client, reply.error().message);
  }
}

std::optional<Index> Workload::applied_at(const Record& record) {
  std::optional<Index> first;
  for (const SubmittedCommand& attempt : record.attempts) {
    const auto index = attempt.applied_at();
    if (index && (!first || *index < *first)) first = index;
  }
  return first;
}

std::vector<RegisterOperation> Workload::history() const {
  std::vector<RegisterOperation> history;
  for (const Record& record : operations_) {
    const bool may_be_old = record.plan->level == ReadLevel::bounded || record.plan->level == ReadLevel::local;
    if (record.read && may_be_old) continue;
    RegisterOperation operation = record.what;
    // A read comes after the last command applied before it.
    if (record.read && operation.result) operation.order = 2 * record.read->at().value() + 1;
    if (const auto index = applied_at(record)) operation.order = 2 * index->value();
    if (operation.result || operation.order) history.push_back(std::move(operation));
  }
  return history;
}

std::string Workload::broken_promise() const {
  if (!wrong_.empty()) return wrong_;
  std::vector<std::pair<SimTime, Index>> written;  // when each command was answered, and the highest index so far
  for (const Record& record : operations_) {
    if (record.returned != SimTime() && !record.read) written.emplace_back(record.returned, applied_at(record).value());
  }
  std::ranges::sort(written);
  for (std::size_t i = 1; i < written.size(); ++i)
    written[i].second = std::max(written[i].second, written[i - 1].second);
  for (const Record& record : operations_) {
    if (!record.read || record.returned == SimTime() || record.plan->level != ReadLevel::bounded) continue;
    const SimTime oldest = record.called - record.plan->age * 21 / 20;  // the node's clock may be 5% slow
    const auto after = std::ranges::upper_bound(written, oldest, {}, &std::pair<SimTime, Index>::first);
    if (after == written.begin() || std::prev(after)->second <= record.read->at()) continue;
    return fmt::format("a read of client {} at {:.6f} s saw entry {}, but entry {} was answered more than {} ms before",
                       record.plan->client, std::chrono::duration<double>(record.called.time_since_epoch()).count(),
                       record.read->at().value(), std::prev(after)->second.value(), record.plan->age / 1ms);
  }
  return {};
}

Counters Workload::counters() const {
  Counters counters;
  for (const Record& record : operations_) {
    const auto applied =
        std::ranges::count_if(record.attempts, [](const auto& each) { return each.applied_at().has_value(); });
    if (applied > 1) counters.add("sessions: repetitions in the log", static_cast<std::uint64_t>(applied - 1));
    if (record.number != 0 && record.returned != SimTime()) counters.add("sessions: commands acknowledged");
    if (!record.read || record.returned == SimTime()) continue;
    if (record.plan->level == ReadLevel::bounded) counters.add("reads: of bounded age answered");
    if (record.plan->level == ReadLevel::local) counters.add("reads: local ones answered");
  }
  if (repeated_ > 0) counters.add("sessions: commands repeated", repeated_);
  return counters;
}

}  // namespace keel::sim
