// The first start of a recovered cluster.
//
// The old entries must be applied with their own indexes: replies and session ids depend on them. But new ones need
// much higher indexes, and a log has no gaps. So a node without a network applies the old entries and takes a snapshot.
// A copy of that gets the higher index, and replaces the log:
//
//   recovered    snapshot at 70, entries 71 to 90
//   replayed     snapshots at 70 and 91, entries 71 to 91
//   continued    snapshot at 36000000000090, no entries
//
// No command is accepted in between, so after a crash the next start can do it all again.
#pragma once

#include <vector>

#include "keel/replica/options.hpp"
#include "server/group/machine_runner.hpp"
#include "server/group/platform.hpp"

namespace keel {

// The contents of the file `next-index`.
[[nodiscard]] std::vector<std::byte> encode_next_index(Index index);

// Replays the log of a directory with that file, and runs the platform's loop meanwhile: the state machine may
// complete its calls there. The next node of `machine` continues where the replay has ended.
[[nodiscard]] Result<void> replay_recovered_log(const ReplicaOptions& options, const ReplicaSettings& settings,
                                                MachineRunner& machine, Platform& platform, EventLog& log);

}  // namespace keel
