#include "node/storage/snapshot_set.hpp"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "core/base/assert.hpp"

namespace keel {
namespace {

// If the newest snapshot is damaged, the one before and the log give the same state.
constexpr std::size_t kept_snapshots = 2;
constexpr int timeouts_after_a_read = 4;  // election timeouts for which a snapshot counts as in use
// A backup or a consumer reads at its own pace, and would have to begin again.
constexpr Duration patience_with_callers = std::chrono::seconds(30);

}  // namespace

SnapshotSet::SnapshotSet(const SnapshotSetNeeds& needs, std::vector<SnapshotInfo> found, RemovalFailed removal_failed)
    : SnapshotSetNeeds(needs), removal_failed_(std::move(removal_failed)), stored_(std::move(found)) {
  const bool has_kept = stored_.size() > 1 && raft.log().base().index < stored_.front().base.position.index;
  if (has_kept && saves_for_releases() && has_users_policy()) inherited_bytes_ = retention.applied_bytes() / 2;
}

bool SnapshotSet::has_users_policy() const {
  return node.options().snapshot_policy && node.policy().has_users_snapshot_policy;
}

const SnapshotInfo* SnapshotSet::at(Index index) const {
  const auto found = std::ranges::find(stored_, index, [](const auto& each) { return each.base.position.index; });
  return found == stored_.end() ? nullptr : &*found;
}

const SnapshotInfo* SnapshotSet::find(LogPosition position) const {
  const auto found =
      std::ranges::find_if(stored_, [&](const SnapshotInfo& each) { return each.base.position == position; });
  return found == stored_.end() ? nullptr : &*found;
}

const SnapshotInfo& SnapshotSet::best_to_send(Index first_useful) const {
  for (auto each = stored_.rbegin(); each != stored_.rend() && each->base.position.index >= first_useful; ++each) {
    if (!unreadable_.contains(each->base.position.index)) return *each;
  }
  return stored_.back();
}

void SnapshotSet::mark_unloadable(Index index) {
  if (!has(index)) return;
  unreadable_.insert(index);
  unloadable_.insert(index);
}

// After a restart no entry before a snapshot is read again, so the consumers' names must be durable before the snapshot
// is.
void SnapshotSet::save(Origin origin, LogBase base, FunctionSource::Read source, Completion<SnapshotInfo> done) {
  saving_ = origin;
  auto read = node.while_running(
      [this, names = holds.applied_entry(), owned = std::make_shared<FunctionSource::Read>(std::move(source))](
          std::size_t max_bytes, Completion<Bytes> piece) {
        holds.when_durable(names, [weak = std::weak_ptr(owned), max_bytes, piece = std::move(piece)]() mutable {
          if (const auto still = weak.lock()) (*still)(max_bytes, std::move(piece));
        });
      });
  store->save(std::move(base), std::make_unique<FunctionSource>(std::move(read)),
              node.completion([this, done = std::move(done)](Result<SnapshotInfo> saved) mutable {
                saving_.reset();
                node.wake();
                done(std::move(saved));
              }));
}

void SnapshotSet::add(const SnapshotInfo& info, Purpose purpose) {
  switch (purpose) {
    case Purpose::routine: kept_from_ = std::max(asked_for_, found_at_start_).next(); break;
    case Purpose::caller: kept_from_ = asked_for_.next(); break;
    case Purpose::release: kept_from_ = raft.log().base().index.next(); break;
  }
  kept_bytes_.reset();
  if (purpose == Purpose::routine && inherited_bytes_ > 0) {
    kept_from_ = Index(1);
    kept_bytes_ = std::exchange(inherited_bytes_, 0);
  }
  if (purpose != Purpose::release) asked_for_ = info.base.position.index;
  const auto index_of = [](const SnapshotInfo& each) { return each.base.position.index; };
  stored_.insert(std::ranges::upper_bound(stored_, index_of(info), {}, index_of), info);
}

void SnapshotSet::read(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done) {
  store->read(index, offset, max_bytes,
              node.completion([this, index, done = std::move(done)](Result<Bytes> bytes) mutable {
                if (!bytes) read_failed(index, bytes.error());
                done(std::move(bytes));
                node.wake();
              }));
}

// Only a damaged snapshot is dropped at once. Other errors may pass, and this node may need the snapshot at its next
// start.
void SnapshotSet::read_failed(Index index, const Error& why) {
  if (!has(index)) return;
  const bool is_damaged = why.code == ErrorCode::corrupt;
  if (is_damaged || unreadable_.insert(index).second) node.record(SnapshotFailed{why});
  if (is_damaged) drop(index);
}

void SnapshotSet::read_for_caller(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done) {
  if (state.differs()) return node.refuse(std::move(done), state.why_stopped());
  if (!node.runs()) return node.refuse(std::move(done), {ErrorCode::failed, "this node has failed"});
  if (!has(index))
    return node.refuse(std::move(done),
                       {ErrorCode::not_found, fmt::format("there is no snapshot at {}", index.value())});
  node.wake();
  served_[index] = node.now();
  const std::uint64_t reader = ++last_reader_;
  readers_.emplace(reader, std::move(done));
  read(index, offset, max_bytes, [this, reader, index, offset](Result<Bytes> bytes) {
    const SnapshotInfo* const info = at(index);
    if (info != nullptr && bytes && !bytes->empty()) piece_was_read(index, offset + bytes->size() >= info->bytes);
    node.completions().add<Bytes>(std::move(readers_.extract(reader).mapped()), std::move(bytes));
  });
}

void SnapshotSet::mark_awaited(Index index) {
  Awaited& awaited = awaited_[index];
  awaited = {node.now(), awaited.callers + 1};
}

void SnapshotSet::piece_was_read(Index index, bool is_last) {
  Awaited& awaited = awaited_[index];
  if (!is_last) {
    awaited.since = node.now();
  } else if (awaited.callers > 1) {
    --awaited.callers;
  } else {
    awaited_.erase(index);
  }
}

void SnapshotSet::end_all(const Error& why) {
  for (auto& [number, done] : std::exchange(readers_, {}))
    node.completions().add<Bytes>(std::move(done), std::unexpected(why));
}

// The node no longer uses this snapshot. It stays in the store until `remove_obsolete`.
void SnapshotSet::drop(Index index) {
  served_.erase(index);
  awaited_.erase(index);
  unreadable_.erase(index);
  unloadable_.erase(index);
  std::erase_if(stored_, [&](const SnapshotInfo& each) { return each.base.position.index == index; });
  if (!dropping_.contains(index)) obsolete_.insert(index);
}

// Keeps the newest two snapshots, and those that are in use unless space is short. The log keeps everything after the
// oldest that stays, so a peer that receives any of them can continue from the log.
void SnapshotSet::drop_old() {
  const bool is_short = !retention.keeps_for_others();
  while (!is_short && stored_.size() > kept_snapshots && !unreadable_.empty())
    drop(*unreadable_.begin());  // drop an unreadable snapshot rather than an older one that can be read
  std::vector<Index> useless;
  for (std::size_t i = 0; i + kept_snapshots < stored_.size(); ++i) {
    const Index index = stored_[i].base.position.index;
    if (is_short || !is_in_use(index)) useless.push_back(index);
  }
  for (const Index index : useless)
    drop(index);
  has_extra_ = stored_.size() > kept_snapshots && !is_on_demand_;
  if (stored_.size() >= kept_snapshots) compact_unheld();
}

// Also with snapshots on demand: the LogTrimmer waits while one is being saved, so a row of backups must compact the log.
void SnapshotSet::compact_unheld() {
  has_held_entries_ = !retention.compact(stored_.front().base, {kept_from_, most_kept_for_program()});
}

// A node that restarts often may never be due for a routine snapshot. Its log then keeps what the default policy would
// have kept at most. A user's policy decides for itself: see `inherited_bytes`.
std::uint64_t SnapshotSet::most_kept_for_program() const {
  constexpr std::uint64_t unlimited = std::numeric_limits<std::uint64_t>::max();
  if (has_users_policy()) return kept_bytes_.value_or(unlimited);
  return 2 * std::min(std::max(node.options().snapshot_log_bytes, stored_.back().bytes), unlimited / 2);
}

std::string SnapshotSet::log_holder() const {
  std::string holder = retention.holder();
  const bool is_extra = stored_.size() > (is_on_demand_ ? 0 : kept_snapshots);
  if (!holder.empty() || !is_extra || stored_.front().base.position.index != raft.log().base().index) return holder;
  return "a snapshot that is being read";
}

bool SnapshotSet::is_steady() const {
  return !saving_ && obsolete_.empty() && (!has_held_entries_ || stored_.size() < kept_snapshots);
}

// When the oldest snapshot goes without waiting for the next one, which a group that has become idle never takes.
std::optional<Instant> SnapshotSet::end_of_extra() const {
  if (!has_extra_ || stored_.size() <= kept_snapshots) return std::nullopt;
  const Index oldest = stored_.front().base.position.index;
  return std::max(last_read_of(oldest) + timeouts_after_a_read * raft.options().election_timeout,
                  awaited_until(oldest));
}

void SnapshotSet::compact_held() {
  if (const auto end = end_of_extra(); end && node.now() >= *end && newest() <= state.reported() && !state.is_broken())
    drop_old();
  if (has_held_entries_ && stored_.size() >= kept_snapshots && stored_.front().base.position.index <= state.reported())
    compact_unheld();
}

void SnapshotSet::mark_served(Index index, NodeId peer) {
  retention.note_receiver(peer, index);
  served_[index] = node.now();
  newest_sent_ = std::max(newest_sent_, index);
}

Instant SnapshotSet::last_read_of(Index index) const {
  const auto served = served_.find(index);
  return served == served_.end() ? Instant::min() : served->second;
}

Instant SnapshotSet::awaited_until(Index index) const {
  const auto awaited = awaited_.find(index);
  return awaited == awaited_.end() ? Instant::min() : awaited->second.since + patience_with_callers;
}

bool SnapshotSet::is_in_use(Index index) const {
  return node.now() < last_read_of(index) + timeouts_after_a_read * raft.options().election_timeout ||
         (is_on_demand_ && node.now() < awaited_until(index));
}

// Gives up everything before the stored snapshot with this base.
void SnapshotSet::compact_to(const LogBase& base) {
  while (stored_.front().base.position.index < base.position.index)
    drop(stored_.front().base.position.index);
  retention.give_up(base);
}

// An entry that cannot be read, or is skipped, is not needed any more once a snapshot contains it: a peer then gets the
// snapshot. Older snapshots cannot be continued without the entry.
bool SnapshotSet::compact_past(Index entry) {
  const auto useful = std::ranges::find_if(stored_, [&](const SnapshotInfo& each) {
    const Index index = each.base.position.index;
    return index >= entry && index <= state.reported() && !unreadable_.contains(index);
  });
  if (useful == stored_.end()) return false;
  compact_to(LogBase(useful->base));
  return true;
}

// Even a snapshot that is damaged or does not fit the log may be the last copy of its state. So it is removed only when
// the state up to `up_to` is known to exist elsewhere: in the state machine, or on a leader that offers it.
void SnapshotSet::remove_obsolete(Index up_to) {
  while (!obsolete_.empty() && *obsolete_.begin() <= up_to) {
    const Index oldest = *obsolete_.begin();
    obsolete_.erase(oldest);
    remove_from_store(oldest);
  }
}

void SnapshotSet::make_way_for(Index index) {
  if (obsolete_.erase(index) > 0) remove_from_store(index);
}

// A snapshot that stayed in the store would waste its space, and no other could be saved at its index.
void SnapshotSet::remove_from_store(Index index) {
  const bool is_first_try = dropping_.insert_or_assign(index, Instant::max()).second;
  store->drop(index, node.completion([this, index, is_first_try](const Result<void>& dropped) {
    node.wake();
    if (dropped || dropped.error().code == ErrorCode::not_found) {
      dropping_.erase(index);
      return;
    }
    dropping_[index] = node.now() + raft.options().election_timeout;
    if (!removal_failed_(index, dropped.error()) && is_first_try) node.record(SnapshotFailed{dropped.error()});
  }));
}

void SnapshotSet::retry_removal() {
  const auto due = std::ranges::find_if(dropping_, [this](const auto& each) { return each.second <= raft.now(); });
  if (due != dropping_.end()) remove_from_store(due->first);
}

std::optional<Instant> SnapshotSet::next_removal() const {
  std::optional<Instant> next = node.if_ahead(end_of_extra().value_or(Instant()));
  for (const auto& [index, due] : dropping_) {
    if (due != Instant::max()) next = earliest(next, due);
  }
  return next;
}

void SnapshotSet::check_invariants() const {
  Index before;
  for (const SnapshotInfo& each : stored_) {
    const Index index = each.base.position.index;
    KEEL_ASSERT(std::exchange(before, index) < index, "the snapshots are in order, with one for each index");
    KEEL_ASSERT(!obsolete_.contains(index) && !dropping_.contains(index), "a snapshot in use is not removed");
  }
  for (const Index index : unreadable_)
    KEEL_ASSERT(has(index), "`has_readable` counts only stored snapshots");
  for (const Index index : unloadable_)
    KEEL_ASSERT(has(index), "a snapshot that cannot be loaded is kept, because it is not known to be damaged");
}

}  // namespace keel
