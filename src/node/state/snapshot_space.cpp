#include "node/state/snapshot_space.hpp"

#include <algorithm>
#include <utility>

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

}  // namespace keel
