#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>

#include "keel/port/log_store.hpp"
#include "stores/storage/shared/stored_group.hpp"

namespace keel::shared {

// Divides the space that a shared log has left, so that each way to free space works after the uses above it in this
// table have stopped:
//
//   segments left  are needed by
//   4              commands
//   2.75           commands on followers, whose leaders may have more space
//                  (the bytes of `set_working_space` lie here)
//   2.4 and 2.3    the splits of ranges, and sessions
//   2.25           commands that free space
//   2              commands that free space, on followers
//   1.5            snapshots
//   the rest       the cleaner, votes, and the removal of groups
//
// Commands and snapshots also leave the bytes of `set_flush_space`.
//
// The steps are so wide because space comes back in whole segments. They grow a little with the live data, whose copies
// may fill their segments less well than the originals, so that the cleaner loses space on its way to the garbage.
class SpaceBudget {
 public:
  explicit SpaceBudget(std::uint64_t segment_bytes) : segment_(segment_bytes) {}

  // The value for NodeOptions::min_free_bytes. A node applies the first five limits of the class's table at fractions
  // of this value: see SharedSpace.
  [[nodiscard]] static std::uint64_t min_free_bytes(std::uint64_t segment_bytes) { return segment_bytes / 2; }

  // The bytes that the write-ahead log can still take after `waiting_bytes`. Pass the result to the functions that have
  // a parameter `left`.
  [[nodiscard]] std::uint64_t left_in(const LogStats& log, std::uint64_t waiting_bytes) const;
  [[nodiscard]] std::uint64_t free_bytes(std::uint64_t left) const;
  [[nodiscard]] std::uint64_t room_for_snapshots(std::uint64_t left, std::uint64_t own_claim) const;
  [[nodiscard]] std::uint64_t room_to_grow(std::uint64_t left) const;
  // The free bytes above the reserve that are needed for `room_to_grow` to reach `bytes`.
  [[nodiscard]] static std::uint64_t free_bytes_to_grow(std::uint64_t bytes) { return bytes / 7 * 4; }
  // When no spare bytes are left, the groups must not even vote. What is left then is for starts, removals and the
  // cleaner.
  [[nodiscard]] std::uint64_t spare_bytes(std::uint64_t left) const;

  struct Contents {
    std::uint64_t bytes = 0;
    Index oldest_end;  // of the stretch that would be cleaned
    Index end;         // of the log
  };
  [[nodiscard]] bool wants_cleaning(std::uint64_t left, const Contents& log);
  struct Copies {
    std::uint64_t bytes = 0;
    std::uint64_t gaps = 0;   // the sum of `gap_before` for all carriers
    std::uint64_t large = 0;  // the number of large carriers
  };
  // The bytes that a large carrier may leave empty at the end of a segment, because the carrier goes into the next
  // segment.
  [[nodiscard]] std::uint64_t gap_before(std::uint64_t carrier_bytes) const {
    return is_large(carrier_bytes, segment_) ? std::min(carrier_bytes, segment_) : 0;
  }
  // Whether the cleaner has space for these copies. If not, `wants_cleaning` is false until there may be enough space.
  [[nodiscard]] bool allows_copying(std::uint64_t left, const Copies& copies);

  // A carrier cannot be divided, so the space for a copy of the largest one is kept too, as long as a group needs it.
  [[nodiscard]] static bool is_large(std::uint64_t bytes, std::uint64_t segment_bytes) {
    return bytes > segment_bytes / 4;
  }
  void find_large_carriers(GroupId id, const StoredGroup& group);
  // Calls `find_large_carriers` if the change may have added or dropped a large carrier.
  void follow_large_carriers(const Change& change, const StoredGroup& group);

  // Commands that free no space stop this much earlier, which leaves space for temporary snapshots and for other files.
  void set_working_space(std::uint64_t bytes) { working_space_ = bytes; }
  // What a database on the same disk needs for its next flush, without which the log cannot shrink. Until the next call,
  // all that the log gains counts too.
  void set_flush_space(std::uint64_t bytes) {
    flush_space_ = bytes;
    live_at_flush_space_ = live_;
  }
  void set_live_bytes(std::uint64_t bytes) { live_ = bytes; }
  void note_freed(std::uint64_t bytes) {
    freed_ += bytes;
    needed_to_copy_ -= std::min(needed_to_copy_, 3 * bytes);  // with the gaps that these bytes may have caused
  }
  // A save claims the space that its snapshot is expected to need, so that other snapshots cannot take that space.
  void claim(std::uint64_t bytes) { claimed_ += bytes; }
  void release(std::uint64_t bytes) { claimed_ -= bytes; }

 private:
  struct LargeCarriers {
    std::uint64_t largest = 0;
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] std::uint64_t step() const;

  const std::uint64_t segment_;
  std::uint64_t live_ = 0;
  std::map<GroupId, LargeCarriers> large_;  // only the groups that have large carriers
  std::uint64_t largest_carrier_ = 0;       // the maximum over `large_`
  std::uint64_t large_bytes_ = 0;
  std::uint64_t claimed_ = 0;
  std::uint64_t working_space_ = 0;
  std::uint64_t flush_space_ = 0;
  std::uint64_t live_at_flush_space_ = ~std::uint64_t{0};
  std::uint64_t needed_to_copy_ = 0;
  std::uint64_t freed_ = segment_;  // bytes that the groups have freed since the last pass began; unknown at the start
  Index pass_ends_;                 // where the cleaner's pass through the whole log ends, on a full disk
};

// The free space of a shared log. Any thread may use the gauge.
class LogGauge {
 public:
  // The log calls this when its free space changes.
  void set(std::uint64_t free_bytes) { free_bytes_ = free_bytes; }
  void set_room_for_snapshots(std::uint64_t bytes) { room_ = bytes; }
  // Reserves space for entries that are on their way to the log. Release the space after they have arrived.
  void reserve(std::uint64_t bytes) { reserved_ += bytes; }
  void release(std::uint64_t bytes) { reserved_ -= bytes; }

  [[nodiscard]] std::uint64_t reserved() const { return reserved_; }
  // As SpaceBudget::room_for_snapshots, which includes the working space.
  [[nodiscard]] std::uint64_t room_for_snapshots() const { return room_; }
  // The free bytes that are not reserved.
  [[nodiscard]] std::uint64_t free_bytes() const {
    const std::uint64_t reserved = reserved_;  // read first, so that a write which arrives now counts at least once
    const std::uint64_t free = free_bytes_;
    return free - std::min(free, reserved);
  }

 private:
  std::atomic<std::uint64_t> free_bytes_ = 0;
  std::atomic<std::uint64_t> reserved_ = 0;
  std::atomic<std::uint64_t> room_ = 0;
};

}  // namespace keel::shared
