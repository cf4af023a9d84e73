#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "keel/port/executor.hpp"

namespace keel {

// An Executor that is one thread, without sockets. Every call is safe from any thread.
class ThreadExecutor final : public Executor {
 public:
  // `run` calls each task on the thread, and must catch what it throws. Throws std::system_error if no thread is
  // available.
  explicit ThreadExecutor(std::function<void(Task&)> run);
  // Waits for the task that runs, and destroys the others.
  ~ThreadExecutor() override;
  ThreadExecutor(const ThreadExecutor&) = delete;
  ThreadExecutor& operator=(const ThreadExecutor&) = delete;

  void post(Task task) override;
  TimerId at(Instant when, Task task) override;
  void cancel(TimerId timer) override;
  [[nodiscard]] Instant now() const override;
  [[nodiscard]] WallTime wall_now() const override;
  // Whether a task waits for the thread.
  [[nodiscard]] bool has_due_task();

 private:
  // Waits for the next task; empty at the end.
  Task next();

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Task> posted_;
  std::map<std::pair<Instant, TimerId>, Task> timers_;
  std::map<TimerId, Instant> times_;
  std::uint64_t last_timer_ = 0;
  bool had_timer_ = false;  // timers and posted tasks take turns, so that neither starves the other
  bool is_ending_ = false;
  std::thread thread_;
};

}  // namespace keel
