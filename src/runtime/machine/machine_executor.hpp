#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "keel/port/executor.hpp"

namespace keel {

// The executor that a ThreadedMachine with its own thread gives to the inner machine. Once one of the machine's tasks
// has thrown, the others must not run: they would store a batch without the failed step, or continue a restore beside
// the next one. Safe from any thread.
class MachineExecutor final : public Executor {
 public:
  explicit MachineExecutor(Executor& thread) : thread_(thread) {}

  // No task or timer runs that was added before the next `resume`.
  void drop_tasks() { generation_ |= 1u; }
  void resume() {
    if (std::uint64_t now = generation_; now % 2 != 0) generation_.compare_exchange_strong(now, now + 1);
  }

  void post(Task task) override { thread_.post(unless_dropped(std::move(task))); }
  TimerId at(Instant when, Task task) override { return thread_.at(when, unless_dropped(std::move(task))); }
  void cancel(TimerId timer) override { thread_.cancel(timer); }
  [[nodiscard]] Instant now() const override { return thread_.now(); }
  [[nodiscard]] WallTime wall_now() const override { return thread_.wall_now(); }

 private:
  Task unless_dropped(Task task) {
    return [this, added_in = generation_.load(), task = std::move(task)]() mutable {
      if (task && added_in % 2 == 0 && added_in == generation_) task();
    };
  }

  Executor& thread_;
  std::atomic<std::uint64_t> generation_ = 0;  // odd while tasks are dropped
};

}  // namespace keel
