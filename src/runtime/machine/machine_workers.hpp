#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include "keel/port/machine_traits.hpp"

namespace keel {

// A part of a state machine that runs the application's code on another thread. The part owns this object.
struct detail::MachineWorker {
  // Lets the part begin no further call, and returns whether its last call has returned. Never waits.
  std::function<bool()> try_halt;
  const StateMachine* threaded = nullptr;  // the part, if it is a ThreadedMachine
  // Whoever changes the state inside a ThreadedMachine without passing through it sets this. The ThreadedMachine then
  // gives no quick digest until its next batch or restore.
  std::atomic<bool> is_digest_outdated = false;
};

// Visits the workers that still exist until `test` returns true. Outer parts come first: a part inside a
// ThreadedMachine belongs to that machine's thread until it has halted.
template <class Test>
bool any_worker(const MachineTraits& traits, Test test) {
  // A copy, because the callers of the queries that a halt drops may stop the node.
  return std::ranges::any_of(std::vector(traits.parts.workers), [&](const std::weak_ptr<detail::MachineWorker>& weak) {
    const auto worker = weak.lock();
    return worker != nullptr && test(*worker);
  });
}

}  // namespace keel
