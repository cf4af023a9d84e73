#pragma once

#include "keel/raft/options.hpp"
#include "keel/raft/roles.hpp"

namespace keel {

// Call before CheckQuorum. If a postponed heartbeat is late, the time by which it was postponed does not count as silence
// of the peers. So a leader survives a stall of its own that is as long as it would survive at the usual interval.
void excuse_postponement(Leader& leader, const RaftOptions& options, Instant now);

}  // namespace keel
