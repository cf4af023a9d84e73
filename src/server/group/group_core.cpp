#include "server/group/group_core.hpp"

#include <algorithm>

#include "core/base/try.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "node/identity/peers.hpp"
#include "node/node_internals.hpp"
#include "runtime/machine/stack.hpp"
#include "server/group/first_start.hpp"
#include "server/group/genesis.hpp"
#include "server/group/invitation.hpp"
#include "server/group/recorded_log.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel {
namespace {

// Shorter problems are elections and restarts, which the watch does not report.
constexpr int election_timeouts_until_told = 10;
constexpr Duration start_grace = std::chrono::seconds(10);  // for the other members to start too
constexpr Duration shortest_watch_interval = std::chrono::milliseconds(100);
constexpr int most_closing_snapshots = 4;

GenesisFit fit_of_genesis(const GroupCore::Parts& parts) {
  if (!parts.genesis) return GenesisFit::unknown;
  return parts.genesis->cluster_id() == parts.identity.cluster ? GenesisFit::same : GenesisFit::other;
}

}  // namespace

Result<void> GroupCore::start(const ReplicaOptions& options, const ReplicaSettings& settings, Parts parts) {
  has_gate_ = options.gate != nullptr;
  closing_snapshot_time_ = options.closing_snapshot_time;
  StateMachine& machine = parts.machine;
  Disk& disk = parts.disk;
  Result<void> started = start_node(options, settings, std::move(parts));
  if (started && options.join_through.empty() && !node_->status().is_joining)
    started = check_members(node_->raft(), options);
  if (started) started = check_same_floor(*node_->raft().genesis(), options);
  if (!started) return in_directory(options, std::move(started).error());
  NodeInternals::hold_notices(*node_, true);
  NodeInternals::hold_removals(*node_);
  calls_.serve(*node_, has_sessions(machine));
  if (options.exactly_once) calls_.share_session();
  MemberData& own = member_data_.emplace(executor_, options.member_data);
  NodeInternals::watch_readiness(*node_, [this, &node = *node_, &own](bool is_ready) {
    view_.update(node, is_ready, own.of_leader(node.raft()));
    if (is_ready && !calls_.is_closed()) own.record(node);
  });
  mark_ = std::make_unique<SoleVoterMark>(platform_, disk, options.directory, *node_);
  return {};
}

// On a member's first start the genesis becomes the first entry of its log; every later start finds it there.
Result<void> GroupCore::start_node(const ReplicaOptions& options, const ReplicaSettings& settings, Parts parts) {
  bool is_log_empty = false;
  while (node_ == nullptr) {  // each step changes the fact that has led to it, so none is taken twice
    KEEL_ASSIGN(const auto names, parts.disk.list());
    KEEL_ASSIGN(const auto step, plan_opening({intent_of(options), classify_files(names), fit_of_genesis(parts),
                                               is_log_empty, parts.can_join}));
    if (step == OpeningStep::ask) {
      KEEL_ASSIGN(parts.genesis, ask_for_genesis(platform_, options));
    } else if (auto node = open_node(options, settings, parts, step)) {
      node_ = std::move(*node);
    } else if (step == OpeningStep::resume && node.error().code == ErrorCode::not_found) {
      is_log_empty = true;
    } else {
      return std::unexpected(std::move(node).error());
    }
  }
  return {};
}

Result<std::unique_ptr<Node>> GroupCore::open_node(const ReplicaOptions& options, const ReplicaSettings& settings,
                                                   const Parts& parts, OpeningStep step) {
  const LogIdentity owner{
      .cluster = parts.identity.cluster, .group = parts.identity.group, .node = parts.identity.node};
  log_.reset();  // a log can be opened only once
  log_ = options.make_log ? options.make_log(executor_, owner)
                          : std::make_unique<WriteAheadLog>(parts.disk, executor_, settings.log, owner);
  const bool is_meant_to_last = dynamic_cast<const MemoryLogStore*>(log_.get()) == nullptr;
  if (options.make_log && is_meant_to_last)
    log_ = std::make_unique<RecordedLog>(std::move(log_), platform_, parts.disk, options.directory);
  snapshots_ = std::make_unique<FileSnapshotStore>(parts.disk, executor_, owner, settings.snapshots);
  const Pilot pilot{.transport = parts.transport,
                    .log = *log_,
                    .machine = parts.machine,
                    .snapshots = snapshots_.get(),
                    .observer = &announcer_,
                    .gate = options.gate,
                    .timers = parts.machine.resumed_timers()};
  if (step == OpeningStep::join) return Node::join(*parts.genesis, settings.node, pilot, executor_);
  return Node::start(settings.node, pilot, executor_);
}

Result<void> GroupCore::run(const ReplicaOptions& options, const ReplicaSettings& settings,
                            const net::Protect& protect) {
  own_address_ = options.members.at(options.id);
  join_log_ = settings.join_log ? settings.join_log : [this](std::string_view line) {
    announcer_.log().write(LogSubject::membership, LogLevel::info, line);
  };
  if (!intent_of(options).seeks && !options.join_through.empty()) {
    KEEL_ASSIGN(auto ports, ports_to_join(platform_, options, protect));
    join_through(std::move(ports));
  } else if (!intent_of(options).seeks && node_->status().is_joining) {
    announcer_.log().write(LogSubject::membership, LogLevel::warn,
                           "this node has no data and nobody to ask, and with `Start::existing` it founds no cluster");
  }
  if (options.make_log && options.join_through.empty()) warn_of_other_members(options);
  if (!options.log) return {};
  watch_ = std::make_unique<ClusterWatch>(election_timeouts_until_told * settings.node.raft.election_timeout,
                                          start_grace, settings.node.min_free_bytes, executor_.now());
  watch();
  return {};
}

void GroupCore::join_through(std::vector<AdminTarget> ports) {
  if (joiner_) return joiner_->set_ports(std::move(ports));
  joiner_ =
      std::make_unique<Joiner>(std::move(ports), own_address_, Joiner::Parts{*node_, platform_.network(), join_log_});
  joiner_->start();
}

// Keel cannot empty every store from `make_log`, and then cannot correct the first members there.
void GroupCore::warn_of_other_members(const ReplicaOptions& options) {
  const Raft& raft = node_->raft();
  const auto given = genesis_of(options);
  if (raft.log().last().index > Index(1) || !given || given->cluster_id() == raft.genesis()->cluster_id()) return;
  announcer_.log().write(LogSubject::membership, LogLevel::warn,
                         "this node has no data yet, and keeps its first members " +
                             list_of(raft.genesis()->configuration.members) +
                             "; if they were mistyped, start it with an empty directory and an empty log store");
}

// Periodically reports lasting problems, which no single event shows.
void GroupCore::watch() {
  const Duration timeout = node_->raft().options().election_timeout;
  watch_->set_patience(election_timeouts_until_told * timeout);
  watch_->look(node_->status(), executor_.now(), [this](LogSubject subject, std::string_view line) {
    announcer_.log().write(subject, LogLevel::warn, line);
  });
  look_again_.after(std::max(timeout, shortest_watch_interval), [this] { watch(); });
}

std::string GroupCore::first_members() const {
  // A node that has committed nothing beyond the genesis cannot be sure of the first members.
  if (node_ == nullptr || node_->raft().commit() <= Index(1)) return {};
  return describe_founders(*node_->raft().genesis());
}

void GroupCore::save_for_backup(const BackupOptions& options, Completion<BackupInfo> done) {
  if (node_->raft().options().group == catalogue_group)
    return done(
        fail(ErrorCode::unsupported, "this is a keel::Host: name the group to back up (`BackupOptions::group`)"));
  if (has_gate_ && !options.without_gate_data) {
    return done(fail(ErrorCode::unsupported,
                     "this replica has a gate, and a backup does not contain the data that the gate keeps: save that "
                     "too (docs/guide/backup-and-recovery.md), and say so with `BackupOptions::without_gate_data`"));
  }
  take_snapshot_for_backup(*node_, calls_, options, std::move(done));
}

void GroupCore::hand_over(Task done) {
  calls_.close();
  closing_transfer_.begin(*node_, std::move(done));
}

// Without the snapshot the next start replays the log, so no error matters here.
void GroupCore::save_last_snapshot(Task done) {
  const Duration time = NodeInternals::closing_snapshot_time(*node_, closing_snapshot_time_);
  if (time <= Duration()) return done();
  after_saving_ = std::move(done);
  saved_by_.after(std::min(time, Duration::max() / 4), [this] { std::exchange(after_saving_, nullptr)(); });
  save_while_closing(most_closing_snapshots);
}

// A leader that has found no successor may be the only node with its state, so it also saves the commands that were
// still in flight.
void GroupCore::save_while_closing(int snapshots_left) {
  NodeInternals::take_closing_snapshot(*node_, [this, snapshots_left](const Result<Index>& saved) {
    if (!saved_by_.is_set()) return;
    if (saved && snapshots_left > 1 && node_->raft().role() == RoleName::leader &&
        NodeInternals::closing_snapshot_time(*node_, closing_snapshot_time_) > Duration())
      return save_while_closing(snapshots_left - 1);
    saved_by_.after({}, [this] { std::exchange(after_saving_, nullptr)(); });
  });
}

void GroupCore::stop() {
  closing_transfer_.stop();
  saved_by_.cancel();
  look_again_.cancel();
  calls_.stop();
  if (member_data_) member_data_->stop();
  if (node_) NodeInternals::hold_notices(*node_, false);
  if (node_) node_->stop();
  if (joiner_) joiner_->stop();
}

}  // namespace keel
