#pragma once

#include <utility>

namespace keel {

// While this object exists, its thread runs a simulation. The nodes there check their invariants after each turn.
class SimulatedThread {
 public:
  SimulatedThread() = default;
  ~SimulatedThread() { is_current_ = was_current_; }
  SimulatedThread(const SimulatedThread&) = delete;
  SimulatedThread& operator=(const SimulatedThread&) = delete;

  [[nodiscard]] static bool is_current() { return is_current_; }

 private:
  static inline thread_local bool is_current_ = false;
  const bool was_current_ = std::exchange(is_current_, true);
};

}  // namespace keel
