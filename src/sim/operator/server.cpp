#include "sim/operator/server.hpp"

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "keel/sim/register_machine.hpp"
#include "server/group/session_line.hpp"
#include "sim/host.hpp"
#include "sim/operator/sim_server_core.hpp"
#include "sim/slow_machine.hpp"
#include "sim/watched.hpp"

namespace keel::sim {
namespace {

constexpr Duration restart_pause = std::chrono::seconds(1);

bool may_fail_with(Purpose purpose, ErrorCode code) {
  if (purpose == Purpose::damaged && (code == ErrorCode::corrupt || code == ErrorCode::invalid)) return true;
  if (code == ErrorCode::exists || code == ErrorCode::not_found) return purpose != Purpose::member;
  return purpose == Purpose::stray && (code == ErrorCode::wrong_incarnation || code == ErrorCode::wrong_cluster);
}

// Makes a call that is dropped with the loop fail with an unknown outcome, as the futures and tokens of a Replica do.
template <class T>
Completion<T> failed_if_dropped(Completion<T> done) {
  const auto refuse = [](Completion<T>* left) {
    const std::unique_ptr<Completion<T>> owned(left);
    if (*owned) (*owned)(fail(ErrorCode::failed, "no result: the process has ended"));
  };
  std::unique_ptr<Completion<T>, decltype(refuse)> held(new Completion<T>(std::move(done)), refuse);
  return [held = std::move(held)](Result<T> result) { std::exchange(*held, nullptr)(std::move(result)); };
}

// Unlike a user's wrapper, the simulator's own must not change the batches that the inner machine gets.
class TransparentMachine : public ForwardingMachine {
 public:
  explicit TransparentMachine(StateMachine& inner) : ForwardingMachine(inner) {}
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
};

// The outermost machine. It tells the server what the inner one starts with, which batch is outstanding, and when it
// saves.
class ReportingMachine final : public TransparentMachine {
 public:
  ReportingMachine(StateMachine& inner, UnansweredBatch* batch, std::function<void(Index)> starts_at,
                   std::function<void()> saves)
      : TransparentMachine(inner), batch_(batch), starts_at_(std::move(starts_at)), saves_(std::move(saves)) {}

  Index applied() override {
    const Index index = inner().applied();
    starts_at_(index);
    return index;
  }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (batch_ == nullptr) return inner().apply(commands, up_to, std::move(done));
    batch_->begin(commands);
    inner().apply(commands, up_to, [batch = batch_, done = std::move(done)](Result<Replies> replies) mutable {
      if (replies) batch->answered();
      done(std::move(replies));
    });
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    saves_();
    return inner().snapshot();
  }

 private:
  UnansweredBatch* batch_;  // null if the state ends with the process
  std::function<void(Index)> starts_at_;
  std::function<void()> saves_;
};

}  // namespace

struct Server::Process {
  Process(Server& server, const MachineRecipe& recipe, WatchedMachine::Watcher watcher)
      : platform(server.computer_),
        stack(recipe, {.id = server.id(),
                       .executor = platform.executor(),
                       .files = server.files_,
                       .random = Random(server.computer_.random.next()),
                       .executed = [&server](const Command& command) { server.executed(command); }}),
        watched(std::make_unique<TransparentMachine>(stack.outermost()), std::move(watcher)),
        slow(watched, nullptr, server.parts_.environment.timeline, platform.executor().owner(),
             server.parts_.schedule.world.machine_latency, Random(server.computer_.random.next()), counts),
        reporting(
            slow, recipe.is_durable() ? &server.unanswered_ : nullptr,
            [&server](Index index) { server.starts_at(index); },
            [this, &server] { platform.block_for(server.save_time_); }) {}
  ~Process() {
    host.stop();
    session.reset();
    host.kill();
  }
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  SimPlatform platform;
  MachineStack stack;
  WatchedMachine watched;
  MachineCounts counts;
  SlowMachine slow;
  ReportingMachine reporting;
  SimServerCore host{platform};
  std::shared_ptr<CallQueue::Session> session;
  std::uint64_t first_in_session = 0;  // the number of that command
  std::optional<Error> failure;
  bool is_closing = false;
  bool is_closed = false;
};

Server::Server(Parts parts, std::string host, Random random, ReplicaOptions options)
    : parts_(parts),
      computer_(parts.environment, std::move(host), random,
                {.write_min = parts.schedule.world.sync_latency,
                 .write_max = parts.schedule.world.sync_latency + parts.schedule.world.sync_jitter}),
      options_(std::move(options)) {
  options_.directory = "data";
  options_.make_log = nullptr;
  if (!parts.recipe.make_database) return;
  options_.make_log = [this](Executor& executor, const LogIdentity& owner) {
    if (offline_store_ == nullptr) offline_store_ = parts_.recipe.make_database(files_.directory(), {});
    return offline_store_->log_on(executor)(executor, owner);
  };
}

Server::~Server() = default;

std::string Server::address(std::uint16_t port) const { return fmt::format("{}:{}", host(), port); }
std::string Server::name() const { return fmt::format("node {} at {}", options_.id, host()); }

void Server::switch_on() {
  is_on_ = true;
  last_failure_.reset();
  start_soon();
}

void Server::switch_off() {
  is_on_ = false;
  crash(true, {});
}

void Server::close() {
  if (!runs()) return switch_off();
  process_->is_closing = true;
  process_->platform.executor().post(
      [&process = *process_] { process.host.close([&process](const Result<void>&) { process.is_closed = true; }); });
}

void Server::move_to(std::string host) {
  computer_.host = std::move(host);
  options_.members[options_.id] = address();
}

void Server::copy_disks_of(Server& other, std::uint64_t seed) {
  computer_.media = other.computer_.media.copy(seed);
  files_.copy_from(other.files_);
}

void Server::crash(bool loses_power, Duration down) {
  if (!runs()) return;
  if (loses_power) process_->platform.cut_power();
  if (loses_power) files_.lose_unsynced();
  end(loses_power ? "loses power" : "is killed", down);
}

void Server::pause(bool on) {
  if (!runs()) return;
  SimExecutor& executor = process_->platform.executor();
  on ? executor.pause() : executor.resume();
}

void Server::hang_machine(bool on) {
  if (runs()) process_->stack.hang(on);
}

void Server::supervise_program() {
  if (process_ == nullptr) {
    if (parts_.environment.timeline.now() >= start_at_) start();
  } else if (process_->is_closed) {
    end("has ended", {});
  } else if (!process_->platform.has_power()) {
    parts_.journal.count("faults: power lost during a disk operation");
    files_.lose_unsynced();
    end("loses power", restart_pause);
  } else if (const std::optional<Error>& failure = process_->failure) {
    failed(*failure);
  }
}

void Server::start() {
  name_ = name();
  parts_.journal.note(TraceKind::life, id(), "start", name_);
  reached_ = Index();
  process_ = make_process();
  const std::uint64_t power_cuts = computer_.media.troubles().power_cuts;
  is_starting_ = true;
  const auto opened = process_->host.open(all_options(), process_->reporting);
  is_starting_ = false;
  if (computer_.media.troubles().power_cuts != power_cuts) {
    parts_.journal.count("faults: power lost during a start");
    files_.lose_unsynced();
    return end("loses power", restart_pause);
  }
  if (!opened) return failed(opened.error());
  trace_state();
}

std::unique_ptr<Server::Process> Server::make_process() {
  const auto applied = [this](const Command& command, std::string_view reply) {
    parts_.ledger.applied(name_, std::exchange(reached_, command.index), command, reply);
  };
  const auto reached = [this](Index index, StateMachine& machine) { check_state(index, machine); };
  MachineRecipe recipe = parts_.recipe;
  if (lacks_sessions_) recipe.sessions = recipe.parts.timers = false;
  return std::make_unique<Process>(*this, recipe, WatchedMachine::Watcher{applied, reached});
}

// A user's machine must start empty, because the simulator cannot swap or erase state outside the simulated disk.
void Server::starts_at(Index index) {
  if (index > Index() && !parts_.recipe.is_durable()) {
    parts_.journal.violate("options",
                           "the state machine starts with a state of its own, but in an operator's run one id has "
                           "several disks: make every machine begin empty, or use another profile");
  }
  if (unanswered_.report(index, parts_.ledger)) parts_.journal.count("machines: commits without an answer");
  reached_ = std::max(reached_, index);
}

void Server::executed(const Command& command) {
  if (command.is_timer()) parts_.journal.count("timers: fired");
  unanswered_.executed(command.index);
  process_->stack.spend(command_time_);
}

void Server::check_state(Index index, StateMachine& machine) {
  reached_ = index;
  if (const auto* state = dynamic_cast<const Digestible*>(&this->machine())) {
    parts_.ledger.reached(name_, index, {.method = 0, .value = state->digest()});
  } else if (const auto digest = machine.quick_digest()) {
    parts_.ledger.reached(name_, index, *digest);
  }
}

ReplicaOptions Server::all_options() {
  const WorldOptions& drawn = parts_.schedule.world;
  ReplicaOptions options = options_;
  options.election_timeout = drawn.node.raft.election_timeout;
  options.heartbeat_interval = drawn.node.raft.heartbeat_interval;
  options.check_interval = drawn.node.check_interval;
  options.admin = {.listen = address(port_for_admin), .token_file = "token"};
  if (!options.clients.token_file.empty()) options.clients.listen = address(port_for_clients);
  options.clients.answer = [this](std::string_view) { return std::to_string(reached_.value()); };
  options.exactly_once = false;  // each user chooses, in `submit`
  options.observer = this;
  options.make_log = process_->stack.make_log();
  options.log = [this](const LogLine& line) { parts_.journal.note(TraceKind::life, id(), "log", line.text); };
  options.tune = [&drawn](ReplicaSettings& settings) {
    settings.node.snapshot_log_bytes = drawn.node.snapshot_log_bytes;
    settings.node.snapshot_log_ratio = drawn.node.snapshot_log_ratio;
    settings.node.scrub_interval = drawn.node.scrub_interval;
    settings.node.max_apply_entries = drawn.node.max_apply_entries;
    settings.node.max_held_log_bytes = drawn.node.max_held_log_bytes;
    settings.node.max_machine_stall = drawn.node.max_machine_stall;
    settings.log.segment_bytes = drawn.segment_bytes;
    settings.log.first_segment_bytes = drawn.first_segment_bytes;
    settings.snapshots.part_bytes = drawn.snapshot_part_bytes;
  };
  return options;
}

void Server::failed(const Error& why) {
  const std::string what = fmt::format("fails with `{}`: {}", to_string(why.code), why.message);
  if (!may_fail_with(purpose_, why.code) && !lacks_sessions_)
    parts_.journal.violate("unexpected failure", name_ + " " + what);
  parts_.journal.count(fmt::format("exit: {}", to_string(why.code)));
  last_failure_ = why;
  end(what, restart_pause);
}

void Server::end(std::string_view how, Duration down) {
  parts_.journal.note(TraceKind::life, id(), "stop", fmt::format("{} {}", name_, how));
  if (process_->is_closing) is_on_ = false;
  process_.reset();
  Timeline& timeline = parts_.environment.timeline;
  start_at_ = timeline.now() + down;
  timeline.post(0, start_at_, [] {});  // wakes the supervisor, which runs after each task
  trace_state();
}

bool Server::leads() const { return node().raft().role() == RoleName::leader; }
bool Server::has_sessions() const { return keel::has_sessions(process_->stack.outermost()); }
client::ConsumerHub& Server::consumers() const { return process_->host.consumers(); }
Node& Server::node() const { return process_->host.group().node(); }
StateMachine& Server::machine() const { return process_->stack.innermost(); }

void Server::submit(std::string command, bool in_session, Duration timeout, Completion<Applied> done) {
  done = failed_if_dropped(std::move(done));
  Process& process = *process_;
  CallQueue& calls = process.host.group().calls();
  if (!in_session && ++commands_ % 4 == 0) {
    return calls.submit_all({std::move(command)}, timeout,
                            [done = std::move(done)](Result<CallQueue::Results> all) mutable {
                              done(all ? std::move(all->front()) : std::unexpected(std::move(all).error()));
                            });
  }
  if (!in_session) return calls.submit(command, timeout, std::move(done));
  const std::uint64_t number = mark_of(as_bytes(command));
  if (process.session == nullptr) {
    process.session = std::make_shared<CallQueue::Session>(calls);
    process.first_in_session = number;
  }
  ledger().submitted(number, process.first_in_session);
  calls.submit(process.session, command, timeout, std::move(done));
}

void Server::read(ReadLevel level, Duration timeout, Completion<Index> done) {
  done = failed_if_dropped(std::move(done));
  process_->host.group().calls().read(
      {.level = level, .timeout = timeout}, [this, done = std::move(done)](Result<ReadPoint> point) mutable {
        done(point ? Result<Index>(reached_) : std::unexpected(std::move(point).error()));
      });
}

EventMask Server::wants() const { return Host::rare(); }

void Server::on_event(const Event& event) {
  if (process_ == nullptr) return;  // the process is being destroyed
  Journal& journal = parts_.journal;
  journal.trace({.at = {}, .kind = TraceKind::event, .node = id(), .event = &event, .text = computer_.host});
  const auto* protocol = std::get_if<RaftEvent>(&event.what);
  if (const auto* role = std::get_if<RoleChanged>(protocol); role != nullptr && role->role == RoleName::leader)
    parts_.ledger.leads(name_, role->term);
  if (const auto* transfer = std::get_if<TransferStarted>(protocol);
      transfer != nullptr && transfer->reason == TransferReason::saving)
    journal.count("snapshots: hand-overs before a save");
  if (const auto* stopped = std::get_if<NodeFailed>(&event.what)) process_->failure = stopped->error;
  if (std::holds_alternative<SnapshotRestored>(event.what)) journal.count("snapshots: restored");
  if (std::holds_alternative<PeerRefused>(event.what)) journal.count("event: PeerRefused");
  if (const auto* differ = std::get_if<StatesDiffer>(&event.what)) {
    journal.violate("equal states",
                    fmt::format("{} finds that the members' states differ at {}{}", name_, differ->index.value(),
                                differ->stops ? ""
                                              : "; a machine without a digest is compared by its snapshots, "
                                                "so equal states must give equal bytes"));
  }
  // A transfer may be interrupted, and any operation may lose power.
  const auto* snapshot = std::get_if<SnapshotFailed>(&event.what);
  const bool is_machines_fault =
      snapshot != nullptr && (snapshot->error.code == ErrorCode::failed || snapshot->error.code == ErrorCode::invalid);
  const auto* broken = std::get_if<MachineFailed>(&event.what);
  const bool is_explained = broken == nullptr || (is_damaged_ && broken->error.code == ErrorCode::corrupt);
  if (std::get_if<ProtocolViolation>(protocol) != nullptr || !is_explained || is_machines_fault)
    journal.violate("unexpected event", name_ + ": " + describe_what(event.what));
  if (runs()) trace_state();
}

// A trace has only one lane for each id, so strays are left out.
void Server::trace_state() {
  if (!parts_.journal.wants_states() || purpose_ == Purpose::stray) return;
  NodeView view;
  view.id = id();
  view.up = runs();
  if (view.up) {
    const RaftStatus status = node().raft().status();
    view.role = status.role;
    view.ready = status.ready;
    view.term = status.term;
    view.leader = status.leader;
    view.commit = status.commit;
    view.last = status.last;
    view.applied = reached_;
  }
  parts_.journal.trace({.at = {}, .kind = TraceKind::state, .node = id(), .state = &view});
}

std::string Server::describe() const {
  const std::string who = name() + (purpose_ == Purpose::stray ? ", stray" : "");
  if (!runs()) return fmt::format("{}: down{}", who, last_failure_ ? "; " + last_failure_->message : "");
  const NodeStatus status = node().status();
  return fmt::format("{}: {} in term {}, last {}, commit {}, members {}{}; {}", who, to_string(status.raft.role),
                     status.raft.term.value(), status.raft.last.value(), status.raft.commit.value(),
                     list_of(status.members->members), status.members->joint ? " (joint)" : "",
                     status.not_ready ? status.not_ready->message : "ready");
}

}  // namespace keel::sim
