#pragma once

#include <cstdint>

namespace keel {

// What a server may do while its data directory is empty. It cannot tell whether its cluster is new or its disk is
// missing, so it asks all other servers that its options name. It founds a cluster only if they are all empty too, and
// no other member calls it for two and a half election timeouts, and at least a second. If a cluster has a leader, it
// joins. Otherwise it waits, after `open` has returned, and says for whom.
//
// A keel::Node cannot ask: see NodeOptions::start.
enum class Start : std::uint8_t {
  join_or_found,  // whichever of the two the answers allow, so the options suit every start
  new_cluster,    // it may only found
  existing,       // it may only join, and keeps the others from founding
};

}  // namespace keel
