// Taking snapshots, dropping what they replace, and restoring the state machine from one.
#include "node/snapshots.hpp"

#include <fmt/format.h>

#include "node/impl.hpp"
#include "node/repair.hpp"

namespace keel {
namespace {

// If the newest is damaged, the one before and the log give the same state.
constexpr std::size_t kept_snapshots = 2;

bool is_half_full(const LogStats& log) { return std::max(log.left, log.free_bytes) < log.bytes; }

// A snapshot is worth its cost when the log has grown by as much as the state is large: then snapshots at most double
// what is written. Long before the log is full, one is taken in any case. A second one is taken before the log can use
// up the space for it: from then on, the older one holds the place of the next.
bool is_worth_a_snapshot(const SnapshotSituation& now, std::size_t stored, const NodeOptions& options) {
  if (now.log_bytes >= std::max(options.snapshot_log_bytes, now.snapshot_bytes)) return true;
  if (options.snapshot_interval > Duration() && now.age >= options.snapshot_interval) return true;
  if (now.log_bytes < options.snapshot_log_bytes / 64) return false;
  if (stored == 1 && std::max(now.log.left, now.log.free_bytes) / 2 < now.snapshot_bytes) return true;
  return is_half_full(now.log) && now.log_bytes >= now.log.bytes / 8;
}

}  // namespace

// Runs once per turn.
void Node::Impl::tend_snapshots() {
  if (pilot.snapshots == nullptr) return;
  retry_removal();
  drop_from_log(unreadable_from);
  drop_from_log(skipped_in_log);
  tend_space();
  if (snapshots.has_state() && !machine_broken) remove_obsolete(applier.applied());
  answer_snapshot_callers();
  if (needs_snapshot()) save_snapshot();
  offer_snapshots();
  answer_snapshot_requests();
  ask_for_snapshot();
  continue_snapshot_transfer();
}

std::optional<Instant> Node::Impl::snapshot_deadline() const {
  const SnapshotTransfer* const transfer = snapshots.arriving.get();
  std::optional<Instant> next = snapshots.requests.next_deadline();
  for (const auto due : {transfer != nullptr && !transfer->given_up ? transfer->window.next_deadline() : std::nullopt,
                         may_make_room() ? snapshots.space.next_deadline(executor.now()) : std::nullopt}) {
    if (due) next = std::min(*due, next.value_or(*due));
  }
  return next;
}

// An entry that cannot be read, or is skipped, is not needed any more once a snapshot contains it: a peer then gets the
// snapshot. Older snapshots cannot be continued without the entry.
void Node::Impl::drop_from_log(std::optional<Index>& entry) {
  if (!entry) return;
  const auto useful = std::ranges::find_if(snapshots.stored, [&](const SnapshotInfo& each) {
    const Index index = each.base.position.index;
    return index >= *entry && index <= reported_applied && !snapshots.unreadable.contains(index);
  });
  if (useful == snapshots.stored.end()) return;
  compact_to(LogBase(useful->base));
  entry.reset();
}

// Gives up everything before the stored snapshot with this base.
void Node::Impl::compact_to(const LogBase& base) {
  while (snapshots.stored.front().base.position.index < base.position.index)
    drop_snapshot(snapshots.stored.front().base.position.index);
  raft.compact(base);
}

bool Node::Impl::needs_snapshot() {
  if (snapshots.saving || snapshots.arriving || !snapshots.has_state() || snapshots.unsupported || machine_broken)
    return false;
  if (digester.holds_snapshot()) return false;
  if (applier.is_applying() || applier.position() != applier.applied() || applier.position() <= snapshots.newest())
    return false;
  if (applier.position() < reported_applied) return false;  // it was restored from an older snapshot
  if (snapshots.dropping.contains(applier.position()) || snapshots.space.delays_saving(executor.now())) return false;
  if (!snapshots.callers.empty()) return true;
  if (executor.now() < snapshots.next_try) return false;
  if (snapshots.space.wants_snapshot()) return true;
  if (unreadable_from && applier.position() >= *unreadable_from) return true;
  if (skipped_in_log && applier.position() >= *skipped_in_log) return true;
  if (snapshots.wanted > snapshots.newest() && applier.position() >= snapshots.wanted) return true;
  if (snapshots.stored.empty() && raft.log().base().index > Index()) return true;  // a peer may need one
  if (snapshots.unreadable.contains(snapshots.newest())) return true;
  const bool is_first = snapshots.stored.empty();
  const WallTime last_taken = is_first ? last_command_time : snapshots.stored.back().base.time;
  const SnapshotSituation now{.log_bytes = snapshots.log_bytes,
                              .snapshot_bytes = is_first ? 0 : snapshots.stored.back().bytes,
                              .age = std::max<Duration>(last_command_time - last_taken, Duration()),
                              .log = pilot.log.stats()};
  if (!options.snapshot_policy) return is_worth_a_snapshot(now, snapshots.stored.size(), options);
  try {
    return options.snapshot_policy(now);
  } catch (const std::exception& e) {
    snapshot_failed({ErrorCode::failed, std::string("snapshot_policy threw: ") + e.what()});
  } catch (...) {
    snapshot_failed({ErrorCode::failed, "snapshot_policy threw an unknown exception"});
  }
  return false;
}

bool Node::Impl::is_log_half_full() const { return is_half_full(pilot.log.stats()); }

void Node::Impl::save_snapshot() {
  LogBase base = raft.base_at(applier.position());
  base.time = last_command_time;
  auto source = call_machine<std::unique_ptr<SnapshotSource>>([&] {
    pilot.machine.use_format_level(base.configuration->format_level);
    return pilot.machine.snapshot();
  });
  if (!source) {
    snapshots.unsupported = source.error().code == ErrorCode::unsupported;
    return snapshot_failed(source.error());
  }
  const auto abandoned = std::make_shared<bool>(false);
  auto read = [machine = std::move(*source), abandoned](std::size_t max_bytes, Completion<Bytes> done) {
    if (*abandoned) return done(fail(ErrorCode::stopping, "a snapshot from the leader is needed instead"));
    machine->read(max_bytes, std::move(done));
  };
  snapshots.saving = abandoned;
  if (peers.notes().has_level_two) note_snapshot_digest(quick_digest_of(pilot.machine, base.position.index));
  prepare_space_for_save();
  set_space_aside();
  pilot.snapshots->save(std::move(base), std::make_unique<FunctionSource>(std::move(read)),
                        [this, weak = alive(), abandoned, covered = snapshots.log_bytes](Result<SnapshotInfo> saved) {
                          const auto self = weak.lock();
                          if (self == nullptr || !runs()) return;
                          snapshots.saving = nullptr;
                          wake();
                          if (saved) {
                            snapshots.log_bytes -= std::min(snapshots.log_bytes, covered);
                            guard([&] { snapshot_saved(*saved); });
                          } else if (saved.error().code == ErrorCode::overloaded) {
                            snapshots.next_try = snapshot_did_not_fit(saved.error(), true);
                          } else if (*abandoned) {
                            snapshots.space.failed_otherwise();
                          } else {
                            snapshot_failed(saved.error());
                          }
                        });
}

void Node::Impl::snapshot_saved(const SnapshotInfo& saved) {
  snapshots.add(saved);
  snapshots.space.saved(space_settles_at());
  events.record(SnapshotSaved{saved.base.position.index, saved.bytes});
  drop_old_snapshots();
}

void Node::Impl::snapshot_failed(const Error& why) {
  snapshots.next_try = executor.now() + 10 * raft.options().election_timeout;
  snapshots.space.failed_otherwise();
  if (why.code != ErrorCode::unsupported) events.record(SnapshotFailed{why});
  snapshots.end_callers(why, completions);
  wake();
}

// Keeps the newest two, and those that are in use unless space is short. The log keeps everything after the oldest
// that stays, so a peer that has received any of them can continue from the log.
void Node::Impl::drop_old_snapshots() {
  const bool is_short = is_log_half_full();
  while (!is_short && snapshots.stored.size() > kept_snapshots && !snapshots.unreadable.empty())
    drop_snapshot(*snapshots.unreadable.begin());  // rather than an older one that can be read
  std::vector<Index> useless;
  for (std::size_t i = 0; i + kept_snapshots < snapshots.stored.size(); ++i) {
    const Index index = snapshots.stored[i].base.position.index;
    if (is_short || !is_in_use(index)) useless.push_back(index);
  }
  for (const Index index : useless)
    drop_snapshot(index);
  if (snapshots.stored.size() >= kept_snapshots) raft.compact(snapshots.stored.front().base);
}

// Whether somebody reads this snapshot, or a peer that may have received it still catches up from the log after it.
bool Node::Impl::is_in_use(Index index) const {
  const auto served = snapshots.served.find(index);
  if (served == snapshots.served.end()) return false;
  const Instant now = executor.now();
  const Duration timeout = raft.options().election_timeout;
  if (now < served->second + 4 * timeout) return true;
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  const Index oldest_kept = snapshots.stored[snapshots.stored.size() - kept_snapshots].base.position.index;
  return leader != nullptr && std::ranges::any_of(leader->peers, [&](const Progress& peer) {
           return now < peer.last_heard + timeout && peer.match >= index && peer.match < oldest_kept;
         });
}

// The node no longer uses this snapshot. It stays in the store until `remove_obsolete`.
void Node::Impl::drop_snapshot(Index index) {
  snapshots.served.erase(index);
  snapshots.unreadable.erase(index);
  snapshots.unloadable.erase(index);
  std::erase_if(snapshots.stored, [&](const SnapshotInfo& each) { return each.base.position.index == index; });
  if (!snapshots.dropping.contains(index)) snapshots.obsolete.insert(index);
}

// Even a snapshot that is damaged or does not fit the log may be the last copy of its state. So it is removed only when the
// state up to `up_to` is known to exist elsewhere: in the state machine, or on a leader that offers it.
void Node::Impl::remove_obsolete(Index up_to) {
  while (!snapshots.obsolete.empty() && *snapshots.obsolete.begin() <= up_to)
    remove_from_store(snapshots.obsolete.extract(snapshots.obsolete.begin()).value());
}

// A snapshot that stayed in the store would waste its space, and no other could be saved at its index.
void Node::Impl::remove_from_store(Index index) {
  const bool is_first_try = snapshots.dropping.insert_or_assign(index, Instant::max()).second;
  pilot.snapshots->drop(index, [this, weak = alive(), index, is_first_try](const Result<void>& dropped) {
    const auto self = weak.lock();
    if (self == nullptr || !runs()) return;
    wake();
    if (dropped || dropped.error().code == ErrorCode::not_found) return void(snapshots.dropping.erase(index));
    snapshots.dropping[index] = executor.now() + raft.options().election_timeout;
    if (index == applier.position() && !snapshots.callers.empty()) return snapshot_failed(dropped.error());
    if (is_first_try) events.record(SnapshotFailed{dropped.error()});
  });
}

void Node::Impl::retry_removal() {
  const auto due =
      std::ranges::find_if(snapshots.dropping, [this](const auto& each) { return each.second <= raft.now(); });
  if (due != snapshots.dropping.end()) remove_from_store(due->first);
}

void Node::Impl::take_snapshot(Completion<Index> done) {
  std::optional<Error> refused;
  if (!runs()) {
    refused = Error{ErrorCode::failed, "this node has failed: " + (failure ? failure->message : std::string())};
  } else if (machine_broken) {
    refused = why_machine_stopped();
  } else if (pilot.snapshots == nullptr || snapshots.unsupported) {
    refused = Error{ErrorCode::unsupported, "this node has no snapshot store, or its state machine has no snapshots"};
  }
  wake();
  if (refused) return completions.add<Index>(std::move(done), std::unexpected(std::move(*refused)));
  snapshots.callers.push_back({applier.applied(), std::move(done)});
}

// A snapshot that was being saved when somebody asked for one may be too old.
void Node::Impl::answer_snapshot_callers() {
  if (snapshots.stored.empty()) return;
  std::erase_if(snapshots.callers, [this](SnapshotCaller& caller) {
    if (caller.wanted > snapshots.newest()) return false;
    completions.add<Index>(std::move(caller.done), snapshots.newest());
    return true;
  });
}

void Node::Impl::read_snapshot(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done) {
  pilot.snapshots->read(index, offset, max_bytes,
                        [this, weak = alive(), index, done = std::move(done)](Result<Bytes> bytes) mutable {
                          const auto self = weak.lock();
                          if (self == nullptr || !runs()) return;
                          if (!bytes) snapshot_unreadable(index, bytes.error());
                          done(std::move(bytes));
                          wake();
                        });
}

// Only a damaged snapshot is dropped at once. Other errors may pass, and this node may need the snapshot at its next start.
void Node::Impl::snapshot_unreadable(Index index, const Error& why) {
  if (!snapshots.has(index)) return;
  const bool is_damaged = why.code == ErrorCode::corrupt;
  if (is_damaged || snapshots.unreadable.insert(index).second) events.record(SnapshotFailed{why});
  if (is_damaged) drop_snapshot(index);
}

void Node::Impl::read_for_caller(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done) {
  wake();
  if (differs()) return completions.add<Bytes>(std::move(done), std::unexpected(why_machine_stopped()));
  if (!runs() || !snapshots.has(index)) {
    return completions.add<Bytes>(
        std::move(done), runs() ? fail(ErrorCode::not_found, fmt::format("there is no snapshot at {}", index.value()))
                                : fail(ErrorCode::failed, "this node has failed"));
  }
  snapshots.served[index] = executor.now();
  const std::uint64_t reader = ++snapshots.last_reader;
  snapshots.readers.emplace(reader, std::move(done));
  read_snapshot(index, offset, max_bytes, [this, reader](Result<Bytes> bytes) {
    completions.add<Bytes>(std::move(snapshots.readers.extract(reader).mapped()), std::move(bytes));
  });
}

// The log of this node is about to be replaced, or it has just started. Nothing is applied until the state machine has
// been restored.
void Node::Impl::install(const SnapshotInfo& info) {
  snapshots.installing = info;
  applier.hold();
}

// The new log is durable. It does not continue from older snapshots; until now, a crash would have brought the old log back,
// which needs them.
void Node::Impl::log_replaced() {
  snapshots.reset.reset();
  while (!snapshots.stored.empty() && snapshots.stored.front().base.position.index < raft.log().base().index)
    drop_snapshot(snapshots.stored.front().base.position.index);
}

// Runs at the end of a turn, when all reads that the old state could answer have been answered.
void Node::Impl::restore_if_due() {
  if (!snapshots.installing || snapshots.reset || snapshots.restoring || applier.is_applying() || machine_broken)
    return;
  const auto attempt = std::make_shared<SnapshotRestore>(SnapshotRestore{*snapshots.installing});
  snapshots.restoring = attempt;
  digester.abandon();
  const auto begun = call_machine<void>([&]() -> Result<void> {
    pilot.machine.restore(source_for(attempt), attempt->info.base.position.index,
                          [this, weak = alive(), attempt](const Result<void>& restored) {
                            if (const auto self = weak.lock()) end_restore(attempt, restored);
                          });
    return {};
  });
  if (!begun) end_restore(attempt, begun);
}

// The machine may go on reading after this node has stopped. It does its work, and may throw, in the completions of its
// reads.
std::unique_ptr<SnapshotSource> Node::Impl::source_for(const std::shared_ptr<SnapshotRestore>& attempt) {
  const auto offset = std::make_shared<std::uint64_t>();  // lives as long as the source
  auto pass_on = [this, weak = alive(), attempt, offset = std::weak_ptr(offset)](Result<Bytes> bytes,
                                                                                 Completion<Bytes>& done) {
    const auto self = weak.lock();
    const auto at = offset.lock();
    if (self == nullptr || at == nullptr) return;
    if (bytes) *at += bytes->size();
    if (!bytes && bytes.error().code == ErrorCode::corrupt) attempt->is_damaged = true;
    const auto taken = call_machine<void>([&]() -> Result<void> {
      done(std::move(bytes));
      return {};
    });
    if (!taken) end_restore(attempt, taken);
  };
  return std::make_unique<FunctionSource>(
      [this, weak = alive(), attempt, offset, pass_on](std::size_t max_bytes, Completion<Bytes> done) {
        const auto self = weak.lock();
        if (self == nullptr || !runs()) return;
        pilot.snapshots->read(
            attempt->info.base.position.index, *offset, max_bytes,
            [pass_on, done = std::move(done)](Result<Bytes> bytes) mutable { pass_on(std::move(bytes), done); });
      });
}

void Node::Impl::end_restore(const std::shared_ptr<SnapshotRestore>& attempt, const Result<void>& result) {
  if (!runs() || snapshots.restoring != attempt) return;
  snapshots.restoring = nullptr;
  snapshots.installing.reset();
  feed([&] {
    const Result<void> checked = result ? check_restored(attempt->info.base.position.index) : result;
    checked ? restored(attempt->info) : restore_failed(*attempt, checked.error());
  });
}

void Node::Impl::restored(const SnapshotInfo& info) {
  const Index index = info.base.position.index;
  snapshots.lost_state = false;
  snapshots.log_bytes = 0;
  applier.restored(info.base);
  state_restored_at = index;
  last_command_time = std::max(last_command_time, info.base.time);
  events.record(SnapshotRestored{index, info.bytes});
}

// The state machine's state is undefined now, so only another snapshot can help. One that is not damaged is always kept:
// another release of the program, or a repaired disk, may be able to load it.
void Node::Impl::restore_failed(const SnapshotRestore& attempt, const Error& why) {
  const Index index = attempt.info.base.position.index;
  events.record(SnapshotFailed{why});
  if (attempt.is_damaged) {
    drop_snapshot(index);
  } else if (snapshots.has(index)) {
    snapshots.unreadable.insert(index);
    snapshots.unloadable.insert(index);
  }
  for (auto each = snapshots.stored.rbegin(); each != snapshots.stored.rend(); ++each) {
    if (each->base.position.index < index && each->base.position.index >= raft.log().base().index)
      return install(*each);
  }
  if (snapshots.unloadable.empty() && !is_alone(raft)) return lose_state(why);
  const std::string advice = snapshots.unloadable.empty()
                                 ? std::string()
                                 : fmt::format(
                                       "; the snapshot at entry {} is not known to be damaged, and was kept: start a "
                                       "release that can load it, or check the disk",
                                       snapshots.unloadable.rbegin()->value());
  machine_failed(index, {why.code, "cannot restore the state machine from its snapshot: " + why.message + advice});
}

// The log is intact, so this node goes on voting and storing entries. Nothing is applied until a snapshot has come from the
// leader.
void Node::Impl::lose_state(const Error& why) {
  snapshots.lost_state = true;
  applier.hold();
  begin_repair(why);
}

}  // namespace keel
