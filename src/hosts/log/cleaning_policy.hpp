#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "hosts/log/stored_group.hpp"
#include "runtime/port/disk_space.hpp"

namespace keel::shared {

// Decides when a shared log is worth cleaning, and whether the cleaner's copies fit. `left` is always the number of
// bytes by which the log can still grow.
class CleaningPolicy {
 public:
  explicit CleaningPolicy(std::uint64_t segment_bytes) : segment_(segment_bytes) {}

  struct Contents {
    std::uint64_t bytes = 0;
    std::uint64_t live = 0;
    Index oldest_end;  // of the stretch that would be cleaned
    Index end;         // of the log
  };
  [[nodiscard]] bool wants_cleaning(std::uint64_t left, Pressure pressure, const Contents& log);
  struct Copies {
    std::uint64_t bytes = 0;
    std::uint64_t gaps = 0;   // the sum of `gap_before` for all chunks
    std::uint64_t large = 0;  // the number of large chunks
  };
  // The bytes that a large chunk may leave empty at the end of a segment, because the chunk goes into the next
  // segment.
  [[nodiscard]] std::uint64_t gap_before(std::uint64_t chunk_bytes) const {
    return is_large_chunk(chunk_bytes, segment_) ? std::min(chunk_bytes, segment_) : 0;
  }
  // Whether the cleaner has space for these copies. If not, `wants_cleaning` is false until there may be enough space.
  [[nodiscard]] bool allows_copying(std::uint64_t left, const Copies& copies);

  void find_large_chunks(GroupId id, const StoredGroup& group);
  // Calls `find_large_chunks` if the change may have added or dropped a large chunk.
  void follow_large_chunks(const Change& change, const StoredGroup& group);
  [[nodiscard]] std::uint64_t largest_chunk() const { return largest_chunk_; }
  [[nodiscard]] std::uint64_t large_bytes() const { return large_bytes_; }

  void note_freed(std::uint64_t bytes) {
    freed_ += bytes;
    needed_to_copy_ -= std::min(needed_to_copy_, 3 * bytes);  // with the gaps that these bytes may have caused
  }

 private:
  struct LargeChunks {
    std::uint64_t largest = 0;
    std::uint64_t bytes = 0;
  };

  const std::uint64_t segment_;
  std::map<GroupId, LargeChunks> large_;  // only the groups that have large chunks
  std::uint64_t largest_chunk_ = 0;       // the maximum over `large_`
  std::uint64_t large_bytes_ = 0;
  std::uint64_t needed_to_copy_ = 0;
  std::uint64_t freed_ = segment_;  // bytes that the groups have freed since the last pass began; unknown at the start
  Index pass_ends_;                 // where the cleaner's pass through the whole log ends, on a full disk
};

}  // namespace keel::shared
