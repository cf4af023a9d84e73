#pragma once

#include <cstddef>
#include <ranges>
#include <vector>

#include "hosts/log/shared_format.hpp"

namespace keel::shared {

// The runs of one group, in the order of their entries. They do not overlap.
//
// With many busy groups each command is a run, so the runs lie side by side in chunks: an append seldom allocates. The
// chunks keep an insertion in the middle cheap, which the cleaner's copies need.
class RunIndex {
 public:
  // The run must come after all others.
  void append(const PlacedRun& run) {
    if (chunks_.empty() || chunks_.back().size() >= usual_chunk) add_chunk();
    chunks_.back().push_back(run);
  }
  void prefetch_end() const {
    if (!chunks_.empty()) __builtin_prefetch(&chunks_.back().back() + 1, 1);
  }
  // The run must overlap no other.
  void insert(const PlacedRun& run);
  // Removes the runs that overlap `range`, and returns them.
  [[nodiscard]] std::vector<PlacedRun> extract(IndexRange range);

  // Null if no run has this entry. The result is valid until the next change.
  [[nodiscard]] const PlacedRun* find(Index entry) const;
  [[nodiscard]] auto all() const { return std::views::join(chunks_); }

 private:
  using Chunk = std::vector<PlacedRun>;
  static constexpr std::size_t usual_chunk = 32;

  void add_chunk();
  // The position of the first chunk that has `entry` or a later one.
  [[nodiscard]] std::size_t chunk_reaching(Index entry) const;

  std::vector<Chunk> chunks_;  // none is empty
};

}  // namespace keel::shared
