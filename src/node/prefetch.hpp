// Among a thousand busy nodes, each has left the processor's cache since its last turn, and waiting for one line after
// the other takes longer than the turn's instructions. These functions ask at once for all that a step of a command
// uses. They change nothing, and a part that they miss only costs time: about ten times as much as a part that they
// fetch in vain.
#pragma once

#include "node/jobs.hpp"

namespace keel {

// What every turn uses. The next four functions add to this one.
void prefetch_for_replication(Runtime& node, const Jobs& jobs);
void prefetch_for_appending(const Jobs& jobs);
void prefetch_for_command(const Jobs& jobs);
void prefetch_for_applying(const Jobs& jobs);
// A heartbeat, on the leader or on a follower: the jobs that a steady turn runs, and the node's fitness.
void prefetch_for_heartbeat(const Jobs& jobs);
// What a host looks at in each tick.
void prefetch_for_tick(Runtime& node, const Jobs& jobs);

}  // namespace keel
