#include "stores/storage/shared/space_budget.hpp"

#include <limits>

#include "stores/storage/wal/segment_parity.hpp"

namespace keel::shared {
namespace {

std::uint64_t without(std::uint64_t bytes, std::uint64_t taken) { return bytes - std::min(bytes, taken); }

}  // namespace

// Only the log's `free_bytes`, which is half of its space, leaves out the write in progress. A log that has failed
// claims to have space, so that a write comes and gets the error.
std::uint64_t SpaceBudget::left_in(const LogStats& log, std::uint64_t waiting_bytes) const {
  if (log.free_bytes == std::numeric_limits<std::uint64_t>::max()) return log.free_bytes;
  return without(std::min(log.left, (2 * log.free_bytes) + (segment_ / 2)), waiting_bytes);
}

// On average half a batch of the cleaner stays empty at the end of each segment. Two steps cover that.
std::uint64_t SpaceBudget::step() const {
  const std::uint64_t batch = std::min<std::uint64_t>(segment_ / 8, 512u << 10);
  return segment_ + (live_ / segment_ * batch / 4) + (large_bytes_ / 8);
}

void SpaceBudget::follow_large_carriers(const Change& change, const StoredGroup& group) {
  const auto has_large = [this](const PlacedRun& run) { return is_large(run.place.bytes, segment_); };
  const bool drops_entries = change.erases || change.reset_to || change.truncate_from || change.compact_to;
  if (std::ranges::any_of(change.runs, has_large) || (drops_entries && large_.contains(change.group)))
    find_large_carriers(change.group, group);
}

void SpaceBudget::find_large_carriers(GroupId id, const StoredGroup& group) {
  const bool had_any = large_.erase(id) > 0;
  for (const PlacedRun& run : group.runs()) {
    if (!is_large(run.place.bytes, segment_)) continue;
    LargeCarriers& own = large_[id];
    own = {std::max<std::uint64_t>(own.largest, run.place.bytes), own.bytes + run.place.bytes};
  }
  if (!had_any && !large_.contains(id)) return;
  largest_carrier_ = large_bytes_ = 0;
  for (const auto& [other, carriers] : large_) {
    largest_carrier_ = std::max(largest_carrier_, carriers.largest);
    large_bytes_ += carriers.bytes;
  }
}

// The last four steps of space together count as `min_free_bytes`. Any further space counts half, because a large batch
// may leave half a segment empty.
std::uint64_t SpaceBudget::free_bytes(std::uint64_t left) const {
  left = without(left, largest_carrier_);
  const std::uint64_t steps = 4 * step();
  const std::uint64_t for_flush = flush_space_ + without(live_, live_at_flush_space_);
  left = std::max(std::min(left, steps / 8 * 3), without(left, for_flush));  // votes go on
  left = std::max(std::min(left, steps / 8 * 5), without(left, working_space_));
  return (min_free_bytes(segment_) * (std::min(left, steps) * 1024 / steps) / 1024) + (without(left, steps) / 2);
}

// Up to two segments of `left` are allocated already, so the cleaner's part alone would leave nothing for a flush.
std::uint64_t SpaceBudget::room_for_snapshots(std::uint64_t left, std::uint64_t own_claim) const {
  const std::uint64_t for_cleaner = (2 * step()) - (segment_ / 2) + largest_carrier_ + gap_before(largest_carrier_);
  const std::uint64_t for_flush = flush_space_ == 0 ? 0 : flush_space_ + segment_;
  return without(left, for_cleaner + for_flush + claimed_ - own_claim);
}

std::uint64_t SpaceBudget::room_to_grow(std::uint64_t left) const {
  return without(left, (4 * step()) + largest_carrier_ + flush_space_ + working_space_) / 8 * 7;
}

// The reserve is smaller for a young log, which has small files and little to copy.
std::uint64_t SpaceBudget::spare_bytes(std::uint64_t left) const {
  return without(left, std::min(segment_ * 3 / 4, (256u << 10) + (live_ / 4)));
}

// Cleaning when a third of the log is garbage writes each byte three times at most. A disk that is filling up cannot
// afford so much garbage. A disk so full that commands are refused gets a pass through the whole log, but only for what
// the groups have freed: each pass leaves a little garbage of its own, and would otherwise start the next.
bool SpaceBudget::wants_cleaning(std::uint64_t left, const Contents& log) {
  if (left < needed_to_copy_) return false;
  const std::uint64_t garbage = without(log.bytes, live_);
  const bool is_filling = left < log.bytes + (4 * segment_);
  if (garbage >= segment_ + (live_ / (is_filling ? 8 : 2))) return true;
  if (garbage < segment_ / 4 || free_bytes(left) >= 2 * min_free_bytes(segment_)) return false;
  if (freed_ >= segment_ / 2) {
    freed_ = 0;
    pass_ends_ = log.end;
  }
  return log.oldest_end <= pass_ends_;
}

bool SpaceBudget::allows_copying(std::uint64_t left, const Copies& copies) {
  // `left` includes the end of each segment, which has the trailer, and stays empty where the next batch does not fit.
  constexpr std::uint64_t trailer = parity_bytes + trailer_bytes;
  const std::uint64_t packed = (copies.bytes + segment_ - 1) / segment_;
  const std::uint64_t usual_gaps = packed * std::min(copies.bytes, segment_ / 8);
  // Gaps need further segments, with gaps of their own. Eight carriers of 28 KiB need eight segments of 64 KiB, not
  // four, because two of them and a trailer do not fit into one.
  const std::uint64_t least_filling = std::max<std::uint64_t>(without(segment_, trailer + largest_carrier_), 1);
  const std::uint64_t ends = std::max(packed, std::min(copies.large, (copies.bytes / least_filling) + 1));
  const std::uint64_t gaps = std::min(usual_gaps + copies.gaps, std::max(usual_gaps, ends * largest_carrier_));
  const std::uint64_t needed = copies.bytes + gaps + ((ends + 1) * trailer) + (segment_ / 16);
  needed_to_copy_ = left < needed ? needed : 0;
  return left >= needed;
}

}  // namespace keel::shared
