#include "hosts/backups/copy_replay.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "runtime/machine/timer_table.hpp"

namespace keel::multi {
namespace {

std::shared_ptr<LogImage> image_with(const WriteBatch& batch) {
  auto image = std::make_shared<LogImage>();
  image->apply(batch);
  return image;
}

}  // namespace

CopyReplay::CopyReplay(Executor& executor, LogCopy copy)
    : executor_(executor), last_(copy.last), log_(executor, image_with(copy.log)) {
  if (!copy.snapshot) return;
  const Index index = copy.snapshot->info.base.position.index;
  image_->snapshots.emplace(index, std::move(*copy.snapshot));
}

CopyReplay::~CopyReplay() {
  stop();
  if (erase_range_) erase_range_();
}

void CopyReplay::start(const HostedGroup::Shared& shared, const Label& label, NodeOptions options,
                       Completion<BackupInMemory> done) {
  const GroupId id = group_ = label.origin.group;
  auto own = make_machine_for(label, true, shared.options, shared.ranges);
  if (!own) return done(std::unexpected(std::move(own).error()));
  machine_ = SplitMachine::make(std::move(*own), shared.options, id, *this, executor_, shared.log);
  if (label.origin.range) {
    erase_range_ = [&lane = *shared.ranges, id, since = label.since] {
      RangeMachine::erase(lane, GroupId(RangeStore::first_copy + id.value()), since);
    };
  }

  options = options_for_replay(std::move(options));
  options.raft.group = id;
  options.start = Start::join_or_found;
  options.internal.max_automatic_format = format_with_directories;  // the backup keeps the level of its group
  options.max_apply_entries = 1;                                    // so that a failure names its entry
  const auto timers = std::make_shared<TimerTable>(label.origin.range.has_value());
  timers->set_paused(true);  // The timers fire in the group that imports the backup.
  auto node = Node::start(
      options, {.transport = transport_, .log = log_, .machine = *machine_, .snapshots = &snapshots_, .timers = timers},
      executor_);
  if (!node) return done(std::unexpected(std::move(node).error()));
  node_ = std::move(*node);
  NodeInternals::advise_accepting_with(*node_, shared.acceptance.next_number());
  done_ = std::move(done);
  wait_until_elected();
}

// The read ends when all entries are applied.
void CopyReplay::wait_until_elected() {
  const NodeStatus status = node_->status();
  if (const auto failure = status.readiness == Readiness::results_changed ? status.not_ready : status.failure)
    return end(std::unexpected(*failure));
  if (node_->raft().role() == RoleName::follower) node_->expire(Timer::election);
  if (!node_->raft().status().ready)
    return next_look_.after(std::chrono::milliseconds(1), [this] { wait_until_elected(); });
  node_->read({.timeout = std::chrono::days(1)},
              [this](const Result<Index>& applied) { applied ? save() : end(std::unexpected(applied.error())); });
}

// The entries that this node has added change no state, and are not the group's.
void CopyReplay::save() {
  node_->take_snapshot([this](const Result<Index>& saved) {
    if (!saved) return end(std::unexpected(saved.error()));
    auto& [info, state, is_damaged] = image_->snapshots.at(*saved);
    Configuration members = *info.base.configuration;
    members.changed_at = std::min(members.changed_at, last_.index);
    info.base.configuration = std::make_shared<const Configuration>(std::move(members));
    info.base.position = last_;
    const RaftOptions& self = node_->raft().options();
    end(BackupInMemory{{info, {info.base.genesis->cluster_id(), self.group, self.id}}, std::move(state)});
  });
}

void CopyReplay::end(Result<BackupInMemory> result) {
  if (!done_) return;
  if (const auto failure = node_->status().failure; !result && failure) {
    result =
        fail(failure->code, fmt::format("{}. To save what was applied before, set `BackupOptions::last_index` to {}",
                                        failure->message, node_->raft().status().applied.value()));
  }
  std::exchange(done_, nullptr)(std::move(result));
}

// Only splits whose child has its state already are in the copy.
void CopyReplay::deliver(GroupId /*parent*/, const Origin& /*child*/, const Birth& /*birth*/,
                         Result<InitialState> state, Completion<SplitOutcome> done) {
  done(state ? SplitOutcome::made : SplitOutcome::refused);
}

void CopyReplay::retire(std::unique_ptr<CopyReplay> replay, RetiredMachines& retired) {
  if (replay == nullptr) return;
  CopyReplay& ended = *replay;
  ended.stop();
  retired.add({ended.group_, ended.machine_, false, [replay = std::move(replay)]() mutable { replay.reset(); }});
}

void CopyReplay::stop() {
  next_look_.cancel();
  end(fail(ErrorCode::stopping, "this host is closed"));
  if (node_ != nullptr) node_->stop();
}

}  // namespace keel::multi
