#pragma once

#include <deque>

#include "sim/operator/sim_platform.hpp"

namespace keel::sim {

// Another thread of a simulated process. Its tasks run in order, but a little late, and now and then much later than
// the host's.
class LaggingLoop final : public Executor {
 public:
  explicit LaggingLoop(Computer& computer)
      : inner_(computer.surroundings.timeline, computer.clock, ++computer.surroundings.last_owner),
        random_(computer.random.next()) {}
  ~LaggingLoop() override { drop(); }
  LaggingLoop(const LaggingLoop&) = delete;
  LaggingLoop& operator=(const LaggingLoop&) = delete;

  void post(Task task) override {
    tasks_.push_back(std::move(task));
    if (std::exchange(is_due_, true)) return;
    const Duration most = std::chrono::microseconds(random_.chance(0.01) ? 500 : 20);
    inner_.at(now() + random_.between(Duration(), most), [this] { run_round(); });
  }
  TimerId at(Instant when, Task task) override { return inner_.at(when, std::move(task)); }
  void cancel(TimerId timer) override { inner_.cancel(timer); }
  [[nodiscard]] Instant now() const override { return inner_.now(); }
  [[nodiscard]] WallTime wall_now() const override { return inner_.wall_now(); }

  SimExecutor& timers() { return inner_; }
  void run_round() {
    is_due_ = false;
    for (Task& task : std::exchange(tasks_, {}))
      std::exchange(task, nullptr)();
  }
  void drop() {
    while (!tasks_.empty())
      (void)std::exchange(tasks_, {});
    inner_.drop();
  }

 private:
  SimExecutor inner_;
  Random random_;
  std::deque<Task> tasks_;
  bool is_due_ = false;
};

}  // namespace keel::sim
