#pragma once

#include "keel/replica/fencing.hpp"
#include "keel/replica/survivor_info.hpp"

namespace keel {

// The options with which this survivor is recovered. `above` says that another cluster was recovered since. Without
// snapshots its indexes did not rise, but its terms are at least one step ahead.
[[nodiscard]] FencingOptions fencing_for_recovery(const SurvivorInfo& survivor, FencingOptions options);

}  // namespace keel
