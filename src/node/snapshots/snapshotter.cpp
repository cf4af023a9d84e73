#include "node/snapshots/snapshotter.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "node/state/call_machine.hpp"
#include "runtime/machine/catching.hpp"

namespace keel {
namespace {

constexpr int more_stalls_for_a_save = 5;
constexpr int timeouts_for_a_leader = 4;
constexpr std::uint32_t usual_log_ratio = 4;
constexpr Duration max_further_replay = std::chrono::seconds(10);
constexpr Duration time_to_read_a_byte = std::chrono::nanoseconds(5);  // 200 MB per second
constexpr std::uint64_t least_unsaved_bytes = 16u << 20;
constexpr std::uint64_t larger_than_any_disk = std::uint64_t{1} << 60;

// Whoever has set `snapshot_log_bytes` has chosen how long the log gets.
std::uint32_t log_ratio_of(const NodeOptions& options) {
  static const std::uint64_t default_bytes = NodeOptions{.raft = {.seed = 0}}.snapshot_log_bytes;
  if (options.snapshot_log_ratio != 0) return options.snapshot_log_ratio;
  return options.snapshot_log_bytes == default_bytes ? usual_log_ratio : 1;
}

bool is_too_old(const SnapshotSituation& now, const NodeOptions& options) {
  return options.snapshot_interval > Duration() && now.age >= options.snapshot_interval;
}

// A snapshot is worth its cost when the log has grown by the size of the state: then snapshots at most double what is
// written. Long before the log is full, a snapshot is taken in any case. A second snapshot is taken before the log can
// use up the space for it: from then on, the older one holds the place of the next.
bool is_worth_a_snapshot(const SnapshotSituation& now, std::size_t stored, const NodeOptions& options) {
  if (now.log_bytes >= std::max(options.snapshot_log_bytes, now.snapshot_bytes)) return true;
  if (is_too_old(now, options)) return true;
  if (now.log_bytes < options.snapshot_log_bytes / 64) return false;
  if (stored == 1 && std::max(now.log.left, now.log.free_bytes) / 2 < now.snapshot_bytes) return true;
  return pressure_on(now.log) >= Pressure::high && now.log_bytes >= now.log.bytes / 8;
}

// How long the log may get while the machine fails to save: twice the most that it usually has.
std::uint64_t most_unsaved_bytes(std::uint64_t snapshot_bytes, const NodeOptions& options) {
  const std::uint64_t usual = std::min(std::max(options.snapshot_log_bytes, snapshot_bytes), larger_than_any_disk);
  return std::max(least_unsaved_bytes, usual * 2 * usual_log_ratio);
}

std::unexpected<Error> abandoned_for_leader() {
  return fail(ErrorCode::stopping, "a snapshot from the leader is needed instead");
}

}  // namespace

void Snapshotter::run() {
  if (store == nullptr) return;
  found_busy_ = applier.is_applying();
  if (room.unsaved() && room.unsaved()->newest != snapshot_set.newest()) room.set_unsaved(std::nullopt);
  if (const auto read = catching([this] { read_when_due(); }); !read) {
    if (auto waiting = take_waiting(reading_)) waiting(std::unexpected(read.error()));
  }
  snapshot_set.retry_removal();
  if (const auto entry = repair.unreadable_from();
      entry && !keeps_for_consumers(*entry) && snapshot_set.compact_past(*entry))
    repair.forget_unreadable(*entry);
  if (skipped_in_log_ && snapshot_set.compact_past(*skipped_in_log_)) skipped_in_log_.reset();
  if (restorer.has_state()) snapshot_set.compact_held();
  pruner.make_room_if_needed(node.now() >= next_try_);
  if (restorer.has_state() && !state.is_broken()) snapshot_set.remove_obsolete(applier.applied());
  answer_callers();
  if (!callers_.empty()) commit_applied();
  fail_stuck_calls();
  if (callers_.empty() && due_after_ != snapshot_set.newest()) save_schedule.withdraw();
  save_if_due();
}

bool Snapshotter::is_steady() const {
  if (store == nullptr) return true;
  return callers_.empty() && !skipped_in_log_ && !room.wants_snapshot() && !room.wants_room() && !room.unsaved() &&
         snapshot_set.is_steady();
}

void Snapshotter::run_steady() {
  if (raft.now() >= rests_until() && node.runs()) save_if_due();
}

Instant Snapshotter::rests_until() const {
  if (store == nullptr || snapshot_set.is_on_demand()) return Instant::max();
  return applier.position() == policy_asked_at_ ? ask_policy_again_ : Instant::min();
}

void Snapshotter::save_if_due() {
  if (!snapshot_set.is_supported()) warn_of_growth();
  if (!needs_snapshot()) return;
  if (!state.trust().is_trusted()) {
    if (!std::exchange(state.release().needs_snapshot, true)) node.wake();
    return;
  }
  node.steady().end();
  ask_policy_again_ = {};
  // A snapshot does not contain the founding. A cluster that is restored from an earlier one would lack its level.
  if (!founding.is_ahead_of_machine()) return save_snapshot();
  room.failed_otherwise();  // the snapshot now waits for entries, so they must not wait for the snapshot
  if (raft.leader() == nobody) end_all({ErrorCode::no_leader, "the cluster is being founded; try again"});
}

std::optional<Instant> Snapshotter::next_deadline() const {
  auto own = earliest(earliest(node.if_ahead(next_try_), node.if_ahead(leader_first_until_)), patience_ends_);
  if (const auto reading = reading_.lock()) own = earliest(own, node.if_ahead(reading->rests_until));
  return earliest(earliest(pruner.next_deadline(), snapshot_set.next_removal()), own);
}

// A damaged entry that a named consumer needs is not compacted yet, because a peer's copy may soon repair it.
bool Snapshotter::keeps_for_consumers(Index damaged) const {
  return repair.seeks_copies() && snapshot_set.is_needed(damaged);
}

// After a restart a durable machine has entries that Raft does not yet know to be committed, and no leader may come to
// say so. The machine has applied only committed entries, so it is proof enough, unless this log has lost some.
//
// A torn end is nearly always an interrupted write. A node that keeps no snapshots has no other way to a backup, so it
// trusts its log once it has waited in vain for a leader, as it would in an election.
void Snapshotter::commit_applied() {
  const Index index = applier.applied();
  if (index <= raft.commit() || index > raft.log().stable() || raft.lacks_entries()) return;
  const bool has_waited = raft.leader() == nobody && patience_ends_ && node.now() >= *patience_ends_;
  if (raft.doubt() && !(snapshot_set.is_on_demand() && has_waited)) return;
  LogBase proof;
  proof.position = {raft.log().term_at(index).value(), index};
  (void)raft.install(proof);
}

// Warns first when a snapshot would have been due, and then whenever the log has doubled.
void Snapshotter::warn_of_growth() {
  const LogStats stats = log.stats();
  const bool is_due = state.log_bytes() >= options.snapshot_log_bytes || pressure_on(stats) >= Pressure::high;
  if (!is_due || (warned_at_bytes_ && stats.bytes <= 2 * *warned_at_bytes_)) return;
  warned_at_bytes_ = stats.bytes;
  node.record(OptionsWarning{
      fmt::format("the state machine takes no snapshots, so the log ({} MiB) grows until it is full, and each start "
                  "replays all of it: implement `save` and `load`, or `StateMachine::snapshot` and "
                  "`StateMachine::restore` (docs/guide/state-machines.md)",
                  stats.bytes >> 20)});
}

bool Snapshotter::needs_snapshot() {
  if (snapshot_set.is_saving() || snapshot_set.is_receiving() || !restorer.has_state() ||
      !snapshot_set.is_supported() || state.is_broken())
    return false;
  if (digester.holds_snapshot() || node.now() < leader_first_until_) return false;
  if (applier.is_applying() || applier.position() != applier.applied() || applier.position() <= snapshot_set.newest())
    return false;
  if (applier.position() < state.reported()) return false;  // the machine was restored from an older snapshot
  if (snapshot_set.is_being_removed(applier.position()) || room.delays_saving(node.now())) return false;
  if (!callers_.empty()) return true;
  if (node.now() < next_try_) return false;
  if ((room.wants_snapshot() && node.policy().owns_disk) || room.is_unsaved_too_long()) return true;
  if (repair.unreadable_from() && applier.position() >= *repair.unreadable_from()) return true;
  if (skipped_in_log_ && applier.position() >= *skipped_in_log_) return true;
  if (snapshot_set.is_on_demand()) return admit_for_peer();
  if (wanted_ > snapshot_set.newest() && applier.position() >= wanted_ && save_schedule.may_pause_for_peer())
    return true;
  if (snapshot_set.stored().empty() && raft.log().base().index > Index()) return true;  // a peer may need one
  if (snapshot_set.is_unreadable(snapshot_set.newest())) return true;
  if (due_after_ == snapshot_set.newest()) return true;
  // Without new entries the answer seldom changes, so a few looks per second are enough.
  if (raft.now() < rests_until()) return false;
  policy_asked_at_ = applier.position();
  ask_policy_again_ = raft.now() + raft.options().heartbeat_interval / 2;
  if (!ask_policy()) return false;
  due_after_ = snapshot_set.newest();
  return true;
}

// The log grows while a save rests or waits for its turn. It must neither fill up nor take the snapshot's space.
bool Snapshotter::is_urgent() const {
  const LogStats stats = pruner.log_for_policy();
  const std::uint64_t needed = std::max(stats.bytes / 4, stats.disk_limits ? 2 * save_schedule.state_bytes() : 0);
  // During a save the log has an allowance, however empty the disk is.
  const bool has_run_out = snapshot_set.is_saving() ? room.is_log_full() : room.wants_snapshot();
  const bool is_tight = has_run_out || room.allowed(std::max(stats.left, stats.free_bytes)) < needed;
  return is_tight || is_closing_ || wanted_ > snapshot_set.newest();
}

SaveCause Snapshotter::cause() const {
  if (is_urgent()) return SaveCause::urgent;
  if (!callers_.empty()) return SaveCause::caller;
  return due_after_ == snapshot_set.newest() ? SaveCause::policy : SaveCause::urgent;
}

SnapshotSet::Purpose Snapshotter::purpose() const {
  using enum SnapshotSet::Purpose;
  if (due_after_ == snapshot_set.newest() || room.wants_snapshot() || snapshot_set.is_on_demand()) return routine;
  if (is_closing_) return release;
  if (!callers_.empty()) return caller;
  return wanted_ > snapshot_set.newest() && snapshot_set.saves_for_releases() ? release : routine;
}

bool Snapshotter::admit_for_peer() {
  const bool has_one = snapshot_set.has_readable() && snapshot_set.newest() >= wanted_;
  return !has_one && applier.position() >= wanted_ && trimmer.is_needed_by_peer() && trimmer.admit_snapshot();
}

bool Snapshotter::ask_policy() {
  const bool is_first = snapshot_set.stored().empty();
  if (first_log_time_ == WallTime()) first_log_time_ = state.log_time();
  const WallTime last_taken = is_first ? first_log_time_ : snapshot_set.stored().back().base.time;
  const SnapshotSituation now{.log_bytes = state.log_bytes() + snapshot_set.inherited_bytes(),
                              .snapshot_bytes = is_first ? 0 : snapshot_set.stored().back().bytes,
                              .age = std::max<Duration>(state.log_time() - last_taken, Duration()),
                              .log = pruner.log_for_policy()};
  if (!options.snapshot_policy)
    return is_worth_a_snapshot(now, snapshot_set.stored().size(), options) && !lets_log_grow(now);
  try {
    return options.snapshot_policy(now);
  } catch (const std::exception& e) {
    snapshot_failed({ErrorCode::failed, std::string("snapshot_policy threw: ") + e.what()});
  } catch (...) {
    snapshot_failed({ErrorCode::failed, "snapshot_policy threw an unknown exception"});
  }
  return false;
}

// Whether a snapshot that is worth its cost can still wait, so that fewer are written. A store that names no end of its
// space may be in memory. The bound on the replay also bounds the further entries, to 2 GB.
bool Snapshotter::lets_log_grow(const SnapshotSituation& now) {
  if (now.log_bytes / log_ratio_of(options) >= now.snapshot_bytes || is_too_old(now, options)) return false;
  const std::uint64_t next_snapshot = now.snapshot_bytes + now.log_bytes;  // at most
  if (now.log.left >= larger_than_any_disk || now.log.left / 4 < std::max(now.log.bytes, next_snapshot)) return false;
  const std::uint64_t further = above(now.log_bytes, std::max(options.snapshot_log_bytes, now.snapshot_bytes));
  const Duration reading = static_cast<Duration::rep>(further) * time_to_read_a_byte;
  return reading + applier.time_batches(node.executor()) < max_further_replay;
}

// A user's policy may go by the age of the state, so only a host's is asked. That of a host does not know the size of a
// state on disk.
bool Snapshotter::would_be_due(std::uint64_t log_bytes) const {
  const SnapshotSituation now{.log_bytes = log_bytes,
                              .snapshot_bytes = snapshot_set.stored().empty() ? 0 : snapshot_set.stored().back().bytes,
                              .age = {},
                              .log = log.stats()};
  const bool asks_host =
      !node.policy().has_users_snapshot_policy && options.snapshot_policy && !snapshot_set.is_on_demand();
  return is_worth_a_snapshot(now, 0, options) || (asks_host && options.snapshot_policy(now));
}

void Snapshotter::save_snapshot() {
  const SaveCause why = cause();
  if (!save_schedule.may_save(why)) return;
  save_schedule.withdraw();
  const SnapshotSet::Purpose saved_for = purpose();
  due_after_.reset();
  const Instant began = node.executor().now();
  LogBase base = raft.base_at(applier.position());
  base.time = state.log_time();
  auto source = call_machine<std::unique_ptr<SnapshotSource>>([&] {
    machine.use_format_level(base.configuration->format_level);
    return machine.snapshot();
  });
  // A save that fails late will block as long when it is tried again.
  save_schedule.end_pause(began, source.has_value() || save_schedule.is_slow(node.executor().now() - began));
  if (!node.runs()) return;
  if (wanted_ > snapshot_set.newest()) save_schedule.paused_for_peer(node.executor().now() - began);
  if (!source) {
    if (source.error().code == ErrorCode::unsupported) snapshot_set.set_unsupported();
    return snapshot_failed(source.error());
  }
  const auto abandoned = std::make_shared<bool>(false);
  auto reading = std::make_shared<Reading>(std::move(*source));
  if (why == SaveCause::policy && node.policy().paces_saves && !has_given_way_)
    reading->pace.emplace(state.log_bytes());
  reading_ = reading;
  auto read = [this, reading = std::move(reading), abandoned](std::size_t max_bytes, Completion<Bytes> done) {
    if (*abandoned) return done(abandoned_for_leader());
    reading->waiting = std::move(done);
    reading->wanted_bytes = max_bytes;
    read_when_due();
  };
  abandoned_ = abandoned;
  digests.note_own(base.position.index);
  pruner.prepare_save();
  pruner.set_space_aside();
  snapshot_set.save(SnapshotSet::Origin::machine, std::move(base), std::move(read),
                    [this, abandoned, saved_for, covered = state.log_bytes()](Result<SnapshotInfo> saved) {
                      if (saved) {
                        if (saved_for != SnapshotSet::Purpose::release) state.snapshot_covers(covered);
                        node.guard([&] { snapshot_saved(*saved, saved_for); });
                      } else if (saved.error().code == ErrorCode::overloaded) {
                        lacks_space_until_ = next_try_ = did_not_fit(saved.error(), true);
                      } else if (*abandoned) {
                        room.failed_otherwise();
                      } else {
                        snapshot_failed(saved.error());
                      }
                    });
}

void Snapshotter::read_when_due() {
  Reading* const reading = reading_.lock().get();  // the store owns it, and may destroy it inside the read
  if (reading == nullptr || !reading->waiting || reading->wanted_bytes == 0) return;
  const Instant now = node.executor().now();
  if (now < reading->rests_until) return;
  reading->blocks_since = now;
  const std::weak_ptr<Reading> weak = reading_;
  reading->source->read(std::exchange(reading->wanted_bytes, 0), once([this, weak](Result<Bytes> piece) {
                          if (const auto own = weak.lock(); own && own->blocks_since && piece)
                            plan_rest(*own, piece->size());
                          if (auto waiting = take_waiting(weak)) waiting(std::move(piece));
                        }));
  if (const auto own = weak.lock()) own->blocks_since.reset();
}

void Snapshotter::plan_rest(Reading& reading, std::size_t piece_bytes) {
  if (!reading.pace || !node.runs()) return;
  const Instant now = node.executor().now();
  const Duration rest =
      reading.pace->rest_after(piece_bytes, reading.blocks_since.value_or(now), now, state.log_bytes());
  if (rest == Duration() || !callers_.empty() || is_urgent()) return;
  reading.rests_until = now + rest;
  node.wake();
}

bool Snapshotter::end_rests() {
  const auto reading = reading_.lock();
  if (reading != nullptr) reading->pace.reset();
  return reading != nullptr && reading->rests_until != Instant();
}

// The next save does not rest, so checks cannot starve it.
void Snapshotter::give_way() {
  if (!end_rests() || !callers_.empty() || is_urgent()) return;
  has_given_way_ = true;
  abandon_save();
}

// Takes the store's pending read; empty if no read is pending.
Completion<Bytes> Snapshotter::take_waiting(const std::weak_ptr<Reading>& weak) {
  const auto reading = weak.lock();
  return reading == nullptr ? nullptr : std::exchange(reading->waiting, nullptr);
}

// The abandoned snapshot is still due afterwards. If it began again at once, every offer of the leader would find the
// store busy. A read in progress is not waited for, because the machine may hang.
void Snapshotter::abandon_save() {
  if (!snapshot_set.is_saving()) return;
  *abandoned_ = true;
  leader_first_until_ = node.now() + raft.options().election_timeout;
  if (auto waiting = take_waiting(reading_)) waiting(abandoned_for_leader());
}

void Snapshotter::snapshot_saved(const SnapshotInfo& saved, SnapshotSet::Purpose saved_for) {
  snapshot_set.add(saved, saved_for);
  room.set_unsaved(std::nullopt);
  has_given_way_ = false;
  applier.stop_timing();
  pruner.saved();
  node.record(SnapshotSaved{saved.base.position.index, saved.bytes});
  snapshot_set.drop_old();
}

void Snapshotter::snapshot_failed(const Error& why) {
  next_try_ = node.now() + 10 * raft.options().election_timeout;
  room.failed_otherwise();
  if (why.code != ErrorCode::unsupported) node.record(SnapshotFailed{why});
  room.set_unsaved(std::nullopt);
  if (why.code == ErrorCode::failed && !snapshot_set.is_on_demand()) {
    const std::uint64_t saved = snapshot_set.stored().empty() ? 0 : snapshot_set.stored().back().bytes;
    room.set_unsaved(SnapshotSpace::Unsaved{snapshot_set.newest(),
                                            above(most_unsaved_bytes(saved, options), state.log_bytes()), why.message});
  }
  end_all(why);
  node.wake();
}

// Returns when to try again. Attempts that fail early cost little, and notice soon that there is space again.
Instant Snapshotter::did_not_fit(const Error& why, bool is_own) {
  const Instant now = node.now();
  node.wake();
  if (!room.did_not_fit(is_own && node.policy().owns_disk)) return now;
  const Duration timeout = raft.options().election_timeout;
  if (now >= next_space_report_) {
    next_space_report_ = now + 10 * timeout;
    node.record(SnapshotFailed{why});
  }
  end_all(why);
  return now + std::clamp(4 * room.time_saving(now), timeout, 10 * timeout);
}

bool Snapshotter::removal_failed(Index index, const Error& why) {
  if (index != applier.position() || callers_.empty()) return false;
  snapshot_failed(why);
  return true;
}

void Snapshotter::take(Completion<Index> done) {
  std::optional<Error> refused;
  if (!node.runs()) {
    refused = node.failed_error();
  } else if (state.is_broken()) {
    refused = state.why_stopped();
  } else if (state.refuses_callers()) {
    refused = state.why_refused();
  } else if (!snapshot_set.is_supported()) {
    refused = Error{ErrorCode::unsupported, "this node has no snapshot store, or its state machine has no snapshots"};
  }
  node.wake();
  if (refused) return node.refuse(std::move(done), std::move(*refused));
  callers_.push_back({applier.applied(), std::move(done)});
}

// A snapshot that was being saved when somebody asked for one may be too old.
void Snapshotter::answer_callers() {
  if (snapshot_set.stored().empty()) return;
  std::erase_if(callers_, [this](Caller& caller) {
    if (caller.wanted > snapshot_set.newest()) return false;
    snapshot_set.mark_awaited(snapshot_set.newest());
    node.completions().add<Index>(std::move(caller.done), snapshot_set.newest());
    return true;
  });
}

// Callers have no deadline, so calls that cannot succeed are ended here. A save in progress is waited for: it may still
// succeed if it began before the machine failed, or if it only makes the machine seem hung.
void Snapshotter::fail_stuck_calls() {
  // After a restart there may be nothing to save until a leader says what is committed, or replaces a lost state or a
  // damaged entry.
  const bool awaits_copy = applier.position() < applier.applied() && repair.seeks_copies();
  const bool needs_leader = applier.position() == Index() || state.is_lost() || applier.applied() > raft.commit() ||
                            awaits_copy || !state.trust().is_trusted();
  if (!callers_.empty() && needs_leader && raft.leader() == nobody && !state.is_broken()) {
    if (!patience_ends_) patience_ends_ = node.now() + (timeouts_for_a_leader * raft.options().election_timeout);
    if (node.now() < *patience_ends_) return;
    end_all(
        {ErrorCode::no_leader,
         state.trust().is_trusted()
             ? "no leader known, and this node has applied nothing since its start"
             : "no leader known, and this node's state may differ because it runs another release; use another node"});
  }
  const std::optional<Error> hung = callers_.empty() ? std::nullopt : health.why_hung();
  if (!hung) patience_ends_.reset();
  if (hung && !patience_ends_) patience_ends_ = node.now() + (more_stalls_for_a_save * options.max_machine_stall);
  if (hung && (!snapshot_set.is_saving() || node.now() >= *patience_ends_)) end_all(*hung);
  if (callers_.empty()) return patience_ends_.reset();
  if (state.is_broken() && !snapshot_set.is_saving()) end_all(state.why_stopped());
}

void Snapshotter::end_all(const Error& why) {
  for (Caller& caller : std::exchange(callers_, {}))
    node.completions().add<Index>(std::move(caller.done), std::unexpected(why));
}

}  // namespace keel
