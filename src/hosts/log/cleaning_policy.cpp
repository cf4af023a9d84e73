#include "hosts/log/cleaning_policy.hpp"

#include "stores/storage/wal/segment_parity.hpp"

namespace keel::shared {

void CleaningPolicy::follow_large_chunks(const Change& change, const StoredGroup& group) {
  const auto has_large = [this](const PlacedRun& run) { return is_large_chunk(run.place.bytes, segment_); };
  const bool drops_entries = change.erases || change.reset_to || change.truncate_from || change.compact_to;
  if (std::ranges::any_of(change.runs, has_large) || (drops_entries && large_.contains(change.group)))
    find_large_chunks(change.group, group);
}

void CleaningPolicy::find_large_chunks(GroupId id, const StoredGroup& group) {
  const bool had_any = large_.erase(id) > 0;
  for (const PlacedRun& run : group.runs()) {
    if (!is_large_chunk(run.place.bytes, segment_)) continue;
    LargeChunks& own = large_[id];
    own = {std::max<std::uint64_t>(own.largest, run.place.bytes), own.bytes + run.place.bytes};
  }
  if (!had_any && !large_.contains(id)) return;
  largest_chunk_ = large_bytes_ = 0;
  for (const auto& [other, chunks] : large_) {
    largest_chunk_ = std::max(largest_chunk_, chunks.largest);
    large_bytes_ += chunks.bytes;
  }
}

// Cleaning when a third of the log is garbage writes each byte three times at most. A disk that is filling up cannot
// afford so much garbage. A disk so full that commands are refused gets a pass through the whole log, but only for what
// the groups have freed: each pass leaves a little garbage of its own, and would otherwise start the next.
bool CleaningPolicy::wants_cleaning(std::uint64_t left, Pressure pressure, const Contents& log) {
  if (left < needed_to_copy_) return false;
  const std::uint64_t garbage = above(log.bytes, log.live);
  const bool is_filling = left < log.bytes + (4 * segment_);
  if (garbage >= segment_ + (log.live / (is_filling ? 8 : 2))) return true;
  if (garbage < segment_ / 4 || pressure < Pressure::critical) return false;
  if (freed_ >= segment_ / 2) {
    freed_ = 0;
    pass_ends_ = log.end;
  }
  return log.oldest_end <= pass_ends_;
}

bool CleaningPolicy::allows_copying(std::uint64_t left, const Copies& copies) {
  // `left` includes the end of each segment, which has the trailer, and stays empty where the next batch does not fit.
  constexpr std::uint64_t trailer = parity_bytes + trailer_bytes;
  const std::uint64_t packed = (copies.bytes + segment_ - 1) / segment_;
  const std::uint64_t usual_gaps = packed * std::min(copies.bytes, segment_ / 8);
  // Gaps need further segments, with gaps of their own. Eight chunks of 28 KiB need eight segments of 64 KiB, not
  // four, because two of them and a trailer do not fit into one.
  const std::uint64_t least_filling = std::max<std::uint64_t>(above(segment_, trailer + largest_chunk_), 1);
  const std::uint64_t ends = std::max(packed, std::min(copies.large, (copies.bytes / least_filling) + 1));
  const std::uint64_t gaps = std::min(usual_gaps + copies.gaps, std::max(usual_gaps, ends * largest_chunk_));
  const std::uint64_t needed = copies.bytes + gaps + ((ends + 1) * trailer) + (segment_ / 16);
  needed_to_copy_ = left < needed ? needed : 0;
  return left >= needed;
}

}  // namespace keel::shared
