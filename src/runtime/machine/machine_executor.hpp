#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "keel/port/executor.hpp"

namespace keel {

// The executor that a state machine gets, from its node or from a ThreadedMachine. An exception in a task, a timer or a
// watch fails the machine. Its other tasks must not run then: they would acknowledge or store a batch without the failed
// step. A shared_ptr holds this object. The functions that it adds to Executor are safe from any thread.
class MachineExecutor final : public Executor, public std::enable_shared_from_this<MachineExecutor> {
 public:
  // `failed` is called on `thread`.
  MachineExecutor(Executor& thread, std::function<void(const Error&)> failed)
      : thread_(thread), failed_(std::move(failed)) {}
  // Null if `executor` is of another kind.
  [[nodiscard]] static std::shared_ptr<MachineExecutor> from(Executor* executor);

  // For Keel's own tasks, which must run after a failure too: post them to `unguarded`, and let them call `guard`.
  [[nodiscard]] Executor& unguarded() const { return thread_; }
  void guard(Task task);

  // Acts as if a task had thrown: no task runs that is added before the next `resume`. Call it on the thread.
  void fail_machine(const Error& why);
  [[nodiscard]] bool has_failed() const { return generation_ % 2 != 0; }
  void resume();
  // Drops the tasks that were added so far. Returns false if there have never been any.
  bool drop_pending();

  // From `close` on no task begins and no failure is reported. After `reopen`, new tasks run again.
  void close() { is_closed_ = true; }
  [[nodiscard]] bool is_closed() const { return is_closed_; }
  void reopen();
  // No task runs on another thread while the result owns its mutex. `try_hold` does not wait for that.
  [[nodiscard]] auto hold() { return std::unique_lock(running_); }
  [[nodiscard]] auto try_hold() { return std::unique_lock(running_, std::try_to_lock); }

  void post(Task task) override { thread_.post(guarded(std::move(task))); }
  TimerId at(Instant when, Task task) override { return thread_.at(when, guarded(std::move(task))); }
  void cancel(TimerId timer) override;
  [[nodiscard]] Instant now() const override { return thread_.now(); }
  [[nodiscard]] WallTime wall_now() const override { return thread_.wall_now(); }
  [[nodiscard]] bool is_here() const override { return thread_.is_here(); }
  [[nodiscard]] std::unique_ptr<DescriptorWatch> watch(int descriptor) override;

 private:
  class Watch;
  [[nodiscard]] Task guarded(Task task);

  Executor& thread_;
  const std::function<void(const Error&)> failed_;
  std::recursive_mutex running_;               // recursive, because a task may stop its own node
  std::atomic<std::uint64_t> generation_ = 0;  // a task runs only in its own generation; odd after a failure
  std::atomic<bool> is_closed_ = false;
  std::atomic<bool> was_used_ = false;
};

}  // namespace keel
