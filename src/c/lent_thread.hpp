// Threads that the program lends to the library: keel_thread.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string_view>
#include <thread>
#include <type_traits>
#include <utility>

#include "keel/keel.h"
#include "keel/port/executor.hpp"

namespace keel::c {

// An Executor whose thread is whichever calls `run`. Every call is safe from any thread. The exceptions of tasks are
// dropped, because closing waits for this thread.
class LentThread final : public Executor {
 public:
  // Runs tasks until `stop` was called, no Loan exists, and no posted task is left. Throws a Refusal the second time.
  void run();
  void stop();
  [[nodiscard]] bool is_running_here() const;
  // Whether a task waits for the thread.
  [[nodiscard]] bool has_due_task() const;

  // Runs `function` soon. The future has its result or its exception.
  template <class Function>
  static auto begin_on(Executor& executor, Function function) {
    std::packaged_task<std::invoke_result_t<Function&>()> task(std::move(function));
    auto future = task.get_future();
    executor.post(std::move(task));
    return future;
  }

  void post(Task task) override;
  TimerId at(Instant when, Task task) override;
  void cancel(TimerId timer) override;
  [[nodiscard]] Instant now() const override;
  [[nodiscard]] WallTime wall_now() const override;

 private:
  friend class Loan;
  // Waits for the next task; empty at the end.
  Task next();

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Task> posted_;
  std::map<std::pair<Instant, TimerId>, Task> timers_;
  std::uint64_t last_timer_ = 0;
  std::thread::id runner_;
  bool is_stopped_ = false;
  bool is_lent_ = false;
};

// The sole use of a keel_thread, which keeps it running.
class Loan {
 public:
  // Throws a Refusal that names `option` if the thread is in use or stopped.
  Loan(keel_thread& thread, std::string_view option);
  // Waits until the tasks that were posted have run, and drops the timers.
  ~Loan();
  Loan(const Loan&) = delete;
  Loan& operator=(const Loan&) = delete;

  [[nodiscard]] LentThread& thread() const { return *thread_; }

 private:
  const std::shared_ptr<LentThread> thread_;
};

// Whether a result has arrived, or does within `patience`.
template <class T>
[[nodiscard]] bool arrives(const std::future<T>& future, Duration patience = {}) {
  return future.wait_for(patience) == std::future_status::ready;
}

}  // namespace keel::c
