#include "hosts/ranges/range_upkeep.hpp"

#include <algorithm>
#include <chrono>

#include "core/base/try.hpp"

namespace keel::multi {
namespace {

constexpr int runs_between_passes = 10;
// The scrub is so much faster while it finds mostly erased keys, whose space it then helps to free.
constexpr int steps_among_erased_keys = 8;

}  // namespace

// A compaction would only run into the damage. One also begins with a flush, which must find space.
Result<ErasedKeys::Progress> RangeUpkeep::run(bool may_compact) {
  RangeDatabase& database = table_->database();
  scrub();
  KEEL_TRY(repair_.run());
  table_->erased().weigh(database);
  if (!may_compact || repair_.has_damage() || !database.has_space_to_flush()) return ErasedKeys::Progress::nothing_due;
  auto progress = table_->erased().compact_next(database);
  if (!progress) return table_->fail_with(std::move(progress).error());
  return progress;
}

void RangeUpkeep::scrub() {
  runs_to_next_pass_ = std::max(runs_to_next_pass_ - 1, 0);
  for (int step = 0; scrub_bytes_ > 0 && runs_to_next_pass_ == 0 && step < steps_among_erased_keys; ++step) {
    const RangeDatabase::Scrubbed scrubbed = table_->database().scrub(scrub_bytes_);
    if (scrubbed.ends_pass) runs_to_next_pass_ = runs_between_passes;
    if (!table_->erased().note(scrubbed)) return;
  }
}

// A backlog gets a quarter of the time, and a steady stream of deletions a tenth.
Duration RangeUpkeep::pause_after(ErasedKeys::Progress progress, Duration taken) {
  constexpr Duration shortest = std::chrono::seconds(5);
  constexpr Duration longest = std::chrono::seconds(60);
  if (progress == ErasedKeys::Progress::more_due) return std::min(3 * taken, longest);
  return std::clamp(9 * taken, shortest, longest);
}

}  // namespace keel::multi
