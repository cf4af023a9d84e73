#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "hosts/formats/range_format.hpp"

namespace keel::multi {

// Decides when the keys that commands have erased are worth a compaction. A database compacts by itself only as further
// writes arrive, and until then such keys keep their space and slow down scans.
//
// Each range has a tally: the span from its lowest to its highest erased key, and a weight, which is the bytes that those
// keys still take, plus a fixed amount for each tombstone. A tally is due when its weight is a quarter of what the span
// takes in all. So the compactions rewrite about three bytes for each that they free, and end when the erasing ends.
//
// Any thread may call `note` and `forget`, which do not block. Use the others from one thread.
class ErasedKeys {
 public:
  enum class Progress : std::uint8_t { nothing_due, more_due, done };

  // Call this after the database has got the changes.
  void note(GroupId group, const RangeDatabase::Changes& changes);
  void forget(GroupId group);
  // The tallies are lost in a restart, so the scrub reports what it meets. Returns whether that was much.
  bool note(const RangeDatabase::Scrubbed& scrubbed);

  // Finds out how much space the keys take that were erased since the last call.
  void weigh(const RangeDatabase& database);
  // Compacts the lowest span that is due, with its close neighbours. `done` also follows a compaction that has found no
  // space, which stays due.
  [[nodiscard]] Result<Progress> compact_next(RangeDatabase& database);

 private:
  using Span = RangeDatabase::Span;

  struct Tally {
    Span span = {};
    std::uint64_t weight = 0;
    std::uint64_t stored = ~std::uint64_t{0};  // the bytes of the whole span, once `weigh` has seen it
    std::uint64_t count = 0;
    std::uint64_t unsampled = 0;  // erased keys since the last sample
    bool is_weighed = false;
  };
  // One erased key or span, which stands for so many.
  struct Sample {
    GroupId group;
    Span span;
    std::uint64_t count;
  };

  [[nodiscard]] std::vector<std::pair<GroupId, Span>> due(std::uint64_t database_bytes) const;

  mutable std::mutex mutex_;          // never held while the database is called
  std::map<GroupId, Tally> tallies_;  // that of the scrub has no group
  std::vector<Sample> samples_;
};

}  // namespace keel::multi
