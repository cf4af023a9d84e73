#pragma once

#include <utility>

namespace keel {

// While this object exists, its thread runs a simulation. The nodes there check their invariants after each turn.
class SimulatedThread {
 public:
  SimulatedThread() = default;
  ~SimulatedThread() { current = was_current_; }
  SimulatedThread(const SimulatedThread&) = delete;
  SimulatedThread& operator=(const SimulatedThread&) = delete;

  [[nodiscard]] static bool is_current() { return current; }

 private:
  static inline thread_local bool current = false;
  const bool was_current_ = std::exchange(current, true);
};

}  // namespace keel
