#pragma once

#include <deque>

#include "keel/port/executor.hpp"
#include "keel/sim/random.hpp"

namespace keel::sim {

// Stands for a thread beside a process's event loop: it runs its tasks in order, as tasks of that loop, so it pauses
// and ends with the process. It can be slow, and can hang. The loop's tasks must be dropped before this object is
// destroyed.
class SimThread final : public Executor {
 public:
  // Each task waits up to `latency` before it runs.
  SimThread(Executor& loop, Duration latency, Random random) : loop_(loop), latency_(latency), random_(random) {}

  void post(Task task) override;
  TimerId at(Instant when, Task task) override;
  void cancel(TimerId timer) override { loop_.cancel(timer); }
  [[nodiscard]] Instant now() const override { return loop_.now(); }
  [[nodiscard]] WallTime wall_now() const override { return loop_.wall_now(); }

  // The task that is running takes this much longer, which delays the next ones.
  void spend(Duration time) { busy_until_ = std::max(busy_until_, now()) + time; }
  // While `on`, no task runs.
  void hang(bool on);

 private:
  void schedule();
  void run_first();

  Executor& loop_;
  const Duration latency_;
  Random random_;
  std::deque<Task> tasks_;
  Instant busy_until_;
  bool is_scheduled_ = false;  // a call of `run_first` is pending or running
  bool is_hung_ = false;
};

}  // namespace keel::sim
