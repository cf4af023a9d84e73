#include "hosts/log/run_index.hpp"

#include <algorithm>
#include <utility>

namespace keel::shared {
namespace {

Index first_of_run(const PlacedRun& run) { return run.entries.first; }
Index last_of_run(const PlacedRun& run) { return run.entries.last; }

}  // namespace

// The first chunk grows with its runs, because most idle groups have only a few.
void RunIndex::add_chunk() {
  chunks_.emplace_back();
  if (chunks_.size() > 1) chunks_.back().reserve(usual_chunk);
}

std::size_t RunIndex::chunk_reaching(Index entry) const {
  const auto last = [](const Chunk& chunk) { return last_of_run(chunk.back()); };
  return std::ranges::lower_bound(chunks_, entry, {}, last) - chunks_.begin();
}

void RunIndex::insert(const PlacedRun& run) {
  const std::size_t at = chunk_reaching(run.entries.first);
  if (at == chunks_.size()) return append(run);
  Chunk& chunk = chunks_[at];
  chunk.insert(std::ranges::lower_bound(chunk, run.entries.first, {}, last_of_run), run);
  if (chunk.size() < 2 * usual_chunk) return;
  Chunk upper(chunk.begin() + usual_chunk, chunk.end());
  chunk.resize(usual_chunk);
  chunks_.insert(chunks_.begin() + static_cast<std::ptrdiff_t>(at) + 1, std::move(upper));
}

std::vector<PlacedRun> RunIndex::extract(IndexRange range) {
  std::vector<PlacedRun> taken;
  if (range.empty()) return taken;
  const auto first = chunks_.begin() + static_cast<std::ptrdiff_t>(chunk_reaching(range.first));
  auto end = first;
  for (; end != chunks_.end() && first_of_run(end->front()) <= range.last; ++end) {
    const auto from = std::ranges::lower_bound(*end, range.first, {}, last_of_run);
    const auto until = std::ranges::upper_bound(*end, range.last, {}, first_of_run);
    taken.insert(taken.end(), from, until);
    end->erase(from, until);
  }
  chunks_.erase(std::remove_if(first, end, [](const Chunk& chunk) { return chunk.empty(); }), end);
  return taken;
}

const PlacedRun* RunIndex::find(Index entry) const {
  const std::size_t at = chunk_reaching(entry);
  if (at == chunks_.size()) return nullptr;
  const PlacedRun& run = *std::ranges::lower_bound(chunks_[at], entry, {}, last_of_run);
  return run.entries.first <= entry ? &run : nullptr;
}

}  // namespace keel::shared
