// Among a thousand busy nodes, each has left the processor's cache since its last turn, and waiting for one line after
// the other takes longer than the turn's instructions. These functions ask at once for all that a step of a command
// uses. They change nothing, and a part that they miss only costs time.
#pragma once

#include "node/jobs.hpp"

namespace keel {

void prefetch_for_replication(const Runtime& node, const Jobs& jobs);
void prefetch_for_command(const Jobs& jobs);
void prefetch_for_applying(const Jobs& jobs);
// Raft's memory on the heap. This reads the Raft itself, so it follows `prefetch_for_replication`.
void prefetch_lists(const Raft& raft);

}  // namespace keel
