// LogGauge shows half of the free space, so each of its bytes covers one byte in the log and one in a machine's files.
#include "server/multi/space/disk_budget.hpp"

#include <algorithm>

namespace keel::multi {

// As much again as the two copies take must stay free for the groups' further writes.
bool DiskBudget::Claim::try_set(std::uint64_t bytes, std::uint64_t stored) {
  const std::uint64_t shown = budget_.gauge_.free_bytes();
  const std::uint64_t reserve = shared::SpaceBudget::min_free_bytes(budget_.segment_);
  const std::uint64_t free = shown - std::min(shown, reserve) + (stored / 2);
  if (bytes > free / 2) return false;
  std::uint64_t all = budget_.claimed_;
  do {
    if (all - bytes_ > free - (2 * bytes)) return false;
  } while (!budget_.claimed_.compare_exchange_weak(all, all - bytes_ + bytes));
  bytes_ = bytes;
  return true;
}

// A load pauses with less than four free segments.
bool DiskBudget::Claim::try_set_to_replace(std::uint64_t bytes, std::uint64_t stored) {
  if (try_set(bytes, stored)) return true;
  const std::uint64_t room = budget_.gauge_.room_for_snapshots() + stored;
  if (bytes > (room - std::min(room, 4 * budget_.segment_)) / 2) return false;
  std::uint64_t all = budget_.claimed_;
  const bool fits = 2 * (all - bytes_ + bytes) <= room - (4 * budget_.segment_);
  if (!fits || !budget_.claimed_.compare_exchange_strong(all, all - bytes_ + bytes)) return false;
  bytes_ = bytes;
  return true;
}

// The gauge also counts up to three segments that the log has allocated already, and that no machine can use.
std::uint64_t DiskBudget::kept_for_machines() const { return (claimed_ / 2) + (2 * segment_); }

}  // namespace keel::multi
