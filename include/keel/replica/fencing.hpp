// How a restored or recovered cluster keeps its fencing tokens above those of the old one.
#pragma once

#include <cstdint>

#include "keel/base/error.hpp"
#include "keel/raft/entry.hpp"

namespace keel {

// A new cluster continues this many entries and terms after its source. At 100,000 commands per second, the old cluster
// needs 15 months to get there.
inline constexpr std::uint64_t fencing_index_step = 4'000'000'000'000;
inline constexpr std::uint64_t fencing_term_step = 60'000'000;

// Where a new cluster's indexes and terms begin. All its members need the same options; otherwise they refuse each
// other.
struct FencingOptions {
  // Needed if another cluster was restored or recovered since the source was saved, such as from the same backup:
  // nothing in the source shows that. Any index of the latest such cluster, for example a token that it gave out.
  Index above = {};
  // Continues with the source's own index and term, so tokens of the old cluster are given out again. For a state
  // machine that can load a snapshot only at the index at which it was taken.
  bool keep_position = false;
  // Like `above`, but any term of the latest such cluster. Needed if that cluster was recovered without snapshots: its
  // indexes did not rise, so they do not show how far its terms did.
  Term above_term = {};
};

// The position after which a cluster continues that is made from data up to `source`: one step ahead, or as many as it
// takes to be at least half a step ahead of `above`. Errors: `invalid` if both options are set; `too_large` after 69
// steps in all, because a node that joins accepts only indexes below 2^48 and terms below 2^32.
[[nodiscard]] Result<LogPosition> fenced_position(LogPosition source, const FencingOptions& options = {});

}  // namespace keel
