// Snapshots that cross a Lane, in both directions.
#pragma once

#include <functional>
#include <memory>

#include "keel/port/state_machine.hpp"
#include "runtime/machine/lane.hpp"

namespace keel {

// For the node: a source that `take` makes on the worker, after the calls before. It is read and destroyed there. If `take` fails,
// the first read does.
[[nodiscard]] std::unique_ptr<SnapshotSource> source_on_worker(
    std::shared_ptr<Lane> lane, const Executor& worker,
    std::move_only_function<Result<std::unique_ptr<SnapshotSource>>()> take);

// For the worker: reads `source` on the node's executor, where its owner keeps it. A machine restores itself in the completions of
// its reads; `failed` gets what those throw.
[[nodiscard]] std::unique_ptr<SnapshotSource> source_on_node(std::shared_ptr<Lane> lane,
                                                             std::weak_ptr<SnapshotSource> source,
                                                             std::function<void(Error)> failed);

}  // namespace keel
