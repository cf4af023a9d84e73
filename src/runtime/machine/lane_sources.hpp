// Snapshots that cross a Lane, in both directions.
#pragma once

#include <exception>
#include <functional>
#include <memory>
#include <string>

#include "keel/port/state_machine.hpp"
#include "runtime/machine/lane.hpp"

namespace keel {

// Calls a machine on its own thread, where no node catches an exception: that becomes the error `failed`.
template <class Call>
Result<void> catching(Call&& call) {
  try {
    call();
    return {};
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::failed, std::string("the state machine threw: ") + thrown.what());
  } catch (...) {
    return fail(ErrorCode::failed, "the state machine threw an unknown exception");
  }
}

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
