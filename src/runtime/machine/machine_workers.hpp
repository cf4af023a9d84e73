#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <vector>

namespace keel {

// The parts of a state machine that run the application's code on other threads. `use_node_executor(nullptr)` waits for
// them, so a loop that must not wait calls it only after `try_halt` has returned true.
class MachineWorkers {
 public:
  // Lets a part begin no further call, and returns whether its last call has returned. Never waits. The part owns it.
  using TryHalt = std::function<bool()>;

  // Outer parts come first: a part inside a ThreadedMachine belongs to that machine's thread until it has halted.
  void add(std::weak_ptr<TryHalt> part) { parts_.push_back(std::move(part)); }

  [[nodiscard]] bool try_halt() const {
    // A copy, because the callers of the queries that are dropped may stop the node.
    return std::ranges::all_of(std::vector(parts_), [](const std::weak_ptr<TryHalt>& weak) {
      const auto part = weak.lock();
      return part == nullptr || (*part)();
    });
  }

 private:
  std::vector<std::weak_ptr<TryHalt>> parts_;
};

}  // namespace keel
