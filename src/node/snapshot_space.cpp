// The way out of a full log or a full disk: see SnapshotSpace.
#include "node/snapshot_space.hpp"

#include <limits>
#include <utility>

#include "node/impl.hpp"

namespace keel {

void SnapshotSpace::save_begins(Instant now, std::uint64_t log_free_bytes) {
  save_began_ = now;
  free_bytes_before_save_ = log_free_bytes;
}

// The log's free bytes are half of the space that it has left.
void SnapshotSpace::set_aside(std::uint64_t bytes) {
  if (!allowance_) allowance_ = free_bytes_before_save_ - std::min(free_bytes_before_save_, bytes / 2);
}

void SnapshotSpace::saved(Instant settled) {
  is_log_full_ = false;
  needs_reserve_ = false;
  is_deletion_waiting_ = false;
  allowance_.reset();
  settles_at_ = settled;
}

bool SnapshotSpace::did_not_fit(bool is_own) {
  if (is_own && (!allowance_ || std::exchange(is_deletion_waiting_, false))) allowance_ = free_bytes_before_save_;
  wants_room_ = true;
  return std::exchange(needs_reserve_, true);
}

std::optional<SnapshotSpace::Check> SnapshotSpace::next_read(Index snapshot) {
  if (std::exchange(is_reading_, true)) return std::nullopt;
  if (check_.snapshot != snapshot) check_ = {snapshot};
  return check_;
}

void SnapshotSpace::read_ended(std::uint64_t bytes) {
  is_reading_ = false;
  check_.offset += bytes;
}

void SnapshotSpace::end_making_room(Instant resume, Instant settled) {
  wants_room_ = false;
  is_log_full_ = false;
  check_ = {};
  resume_at_ = resume;
  settles_at_ = settled;
}

std::optional<Instant> SnapshotSpace::next_deadline(Instant now) const {
  if (wants_room_) return is_reading_ ? std::nullopt : std::optional(now);
  return resume_at_ > now ? std::optional(resume_at_) : std::nullopt;
}

// Runs once per turn, before the node decides whether to take a snapshot.
void Node::Impl::tend_space() {
  SnapshotSpace& space = snapshots.space;
  if (!may_make_room()) return;
  if (free_bytes() < options.min_free_bytes) space.log_refused(executor.now());
  const bool has_more_to_save = applier.position() > snapshots.newest() && executor.now() >= snapshots.next_try;
  if (space.is_log_full() && !has_more_to_save) space.want_room();
  if (space.wants_room()) make_room();
}

bool Node::Impl::may_make_room() const {
  return !snapshots.saving && !snapshots.arriving && !snapshots.installing && !machine_broken;
}

// The older snapshot and the log after it are the only other copy of the newest one's state on this disk.
void Node::Impl::make_room() {
  if (snapshots.stored.empty()) return end_making_room(false);
  const LogBase newest = snapshots.stored.back().base;
  const Index index = newest.position.index;
  const bool frees_space = snapshots.stored.size() > 1 || raft.log().base().index < index;
  if (!frees_space || snapshots.unloadable.contains(index) || !raft.log().has(newest.position))
    return end_making_room(false);
  // After a restart no leader may be able to say what is committed. A snapshot has only committed entries.
  if (index > raft.commit()) (void)raft.install(newest);
  const auto check = snapshots.space.next_read(index);
  if (!check) return;
  read_snapshot(index, check->offset, Scrub::piece, [this, newest, index](const Result<Bytes>& bytes) {
    snapshots.space.read_ended(bytes ? bytes->size() : 0);
    if (bytes && !bytes->empty()) return;
    const bool replaces_older = bytes && snapshots.newest() == index && index <= reported_applied;
    end_making_room(replaces_older);
    if (!replaces_older) return;
    snapshots.unreadable.erase(index);
    feed([&] { compact_to(newest); });
  });
}

void Node::Impl::end_making_room(bool has_freed) {
  const Instant now = executor.now();
  // The stores need a moment to remove files.
  snapshots.space.end_making_room(has_freed ? now + raft.options().heartbeat_interval : now, space_settles_at());
}

Instant Node::Impl::space_settles_at() const { return executor.now() + raft.options().election_timeout / 2; }

// A log that refuses commands needs the snapshot more than the reserve.
void Node::Impl::prepare_space_for_save() {
  snapshots.space.save_begins(executor.now(), free_bytes());
  std::uint64_t reserve = std::numeric_limits<std::uint64_t>::max();
  if (snapshots.space.needs_reserve()) {
    const bool takes_commands = !disk_full && free_bytes_for_commands() >= options.min_free_bytes;
    reserve = takes_commands ? options.min_free_bytes : options.min_free_bytes / 4;
  }
  pilot.snapshots->limit_reserve(reserve);
}

// The state has grown by about the applied entries at most. Older snapshots can make way. If the snapshot is too large in
// any case, the log keeps its allowance: it may serve for long, while the operator adds space.
void Node::Impl::set_space_aside() {
  const LogStats log = pilot.log.stats();
  if (!log.disk_limits) return;
  const std::uint64_t newest = snapshots.stored.empty() ? 0 : snapshots.stored.back().bytes;
  std::uint64_t older = 0;
  for (std::size_t i = 0; i + 1 < snapshots.stored.size(); ++i)
    older += snapshots.stored[i].bytes;
  const auto beyond_older = [older](std::uint64_t bytes) { return bytes - std::min(bytes, older); };
  snapshots.space.set_aside(beyond_older(newest) > log.left ? 0 : beyond_older(newest + snapshots.log_bytes));
}

bool Node::Impl::frees_space(EntryKind kind, ByteView command) {
  return is_for_machine(kind) && kind != EntryKind::session &&
         call_machine<bool>([&] { return pilot.machine.frees_space(command); }).value_or(false);
}

// Only committed entries can be compacted, so the commit index must get through. Returns whether the request, which has no
// entries afterwards, raises it.
bool Node::Impl::refuse_entries(AppendRequest& append) {
  snapshots.space.log_refused(executor.now());
  if (std::ranges::any_of(append.entries,
                          [this](const Entry& each) { return frees_space(each.kind, each.payload.bytes()); }))
    snapshots.space.deletion_refused();
  append.entries.clear();
  return raft.log().has(append.previous) && std::min(append.commit, append.previous.index) > raft.commit();
}

// Returns when to try again. Attempts that fail early cost little, and notice soon that there is space again.
Instant Node::Impl::snapshot_did_not_fit(const Error& why, bool is_own) {
  const Instant now = executor.now();
  wake();
  if (!snapshots.space.did_not_fit(is_own)) return now;
  const Duration timeout = raft.options().election_timeout;
  if (now >= snapshots.next_space_report) {
    snapshots.next_space_report = now + 10 * timeout;
    events.record(SnapshotFailed{why});
  }
  snapshots.end_callers(why, completions);
  return now + std::clamp(4 * snapshots.space.time_saving(now), timeout, 10 * timeout);
}

}  // namespace keel
