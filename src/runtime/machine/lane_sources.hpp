// Snapshots that cross a Lane, in both directions.
#pragma once

#include <functional>
#include <memory>

#include "keel/port/state_machine.hpp"
#include "runtime/machine/lane.hpp"

namespace keel {

// Returns a source for the node. `take` creates the underlying source on the worker, after the earlier calls; that
// source is also read and destroyed on the worker. If `take` fails, the first read fails.
[[nodiscard]] std::unique_ptr<SnapshotSource> source_on_worker(
    std::shared_ptr<Lane> lane, const Executor& worker,
    std::move_only_function<Result<std::unique_ptr<SnapshotSource>>()> take);

// Returns a source for the worker, which reads `source` on the node's executor, where its owner keeps it. A machine
// restores itself in the completions of its reads; `failed` gets their exceptions.
[[nodiscard]] std::unique_ptr<SnapshotSource> source_on_node(std::shared_ptr<Lane> lane,
                                                             std::weak_ptr<SnapshotSource> source,
                                                             std::function<void(Error)> failed);

}  // namespace keel
