// How a restored or recovered cluster keeps its fencing tokens above those of all earlier ones.
#pragma once

#include "keel/base/ids.hpp"

namespace keel {

// A new cluster's indexes and terms begin above its source's, at a position that rises with the clock
// (docs/guide/backup-and-recovery.md). So it needs none of these options unless a clock was wrong. All
// its members need the same options; otherwise they refuse each other.
//
// Errors of the functions that take them: `invalid` if `keep_position` is set together with another option; `too_large`
// for an index near 2^53 or a term near 2^37, which a node that joins would not accept.
struct FencingOptions {
  // The highest index that is known to be used, such as the highest token that a resource has seen.
  Index above = {};
  // Continues with the source's own index and term, so tokens of the old cluster are given out again. For a state
  // machine that can load a snapshot only at the index at which it was taken.
  bool keep_position = false;
  // Like `above`, but the highest term. Needed only for a state machine without snapshots, whose indexes do not rise.
  Term above_term = {};
};

}  // namespace keel
