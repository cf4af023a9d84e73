#pragma once

#include <cstdint>
#include <memory>

#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"
#include "keel/port/completion.hpp"

namespace keel {

// Identifies a timer, to cancel it.
using TimerId = Number<struct TimerTag>;

// Tells when a file descriptor is readable. Use and destroy it on its executor; no task runs after its destruction.
class DescriptorWatch {
 public:
  virtual ~DescriptorWatch() = default;
  // Runs `task` once, when the descriptor is readable or may be; soon, if it already is. One task waits at a time.
  virtual void when_readable(Task task) = 0;
};

// Threading, time and the event loop in one interface. Everything that belongs to one Node runs on one Executor, one
// task at a time, in the order in which the tasks were posted. No task runs from inside `post` or `at`.
class Executor {
 public:
  virtual ~Executor() = default;

  // Runs `task` soon, after everything posted before it. The only call that is safe from any thread.
  virtual void post(Task task) = 0;

  // Runs `task` once `now()` has reached `when` (soon, if it already has). Returns a handle, never 0.
  virtual TimerId at(Instant when, Task task) = 0;
  // After it returns, the task will not run. 0 and handles of tasks that have already run are ignored.
  virtual void cancel(TimerId timer) = 0;

  // The time of this turn of the loop. It never goes back, and may stand still while a task runs.
  [[nodiscard]] virtual Instant now() const = 0;
  [[nodiscard]] virtual WallTime wall_now() const = 0;

  // Whether the caller may use objects that live on this executor: it is on the executor's thread, or no thread runs
  // the executor. A Node checks this at each call. An executor that cannot tell returns true, which disables the check.
  [[nodiscard]] virtual bool is_here() const { return true; }

  // Optional: null if this executor cannot watch the descriptor. If it can, a PosixDisk needs no thread for most
  // writes.
  [[nodiscard]] virtual std::unique_ptr<DescriptorWatch> watch(int /*descriptor*/) { return nullptr; }
};

}  // namespace keel
