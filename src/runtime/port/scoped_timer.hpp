#pragma once

#include <utility>

#include "keel/port/executor.hpp"

namespace keel {

// At most one timer of an executor. Destroying this object cancels the timer, so its task may refer to the object's
// owner.
class ScopedTimer {
 public:
  explicit ScopedTimer(Executor& executor) : executor_(executor) {}
  ~ScopedTimer() { cancel(); }
  ScopedTimer(const ScopedTimer&) = delete;
  ScopedTimer& operator=(const ScopedTimer&) = delete;

  // `at` and `after` replace a timer that is set. The task may set the timer again, or destroy it.
  void at(Instant when, auto task) {
    cancel();
    id_ = executor_.at(when, [this, task = std::move(task)]() mutable {
      id_ = TimerId();
      task();
    });
  }
  void after(Duration pause, auto task) { at(executor_.now() + pause, std::move(task)); }

  void cancel() {
    if (is_set()) executor_.cancel(std::exchange(id_, TimerId()));
  }
  // False once the task has begun.
  [[nodiscard]] bool is_set() const { return id_ != TimerId(); }

 private:
  Executor& executor_;
  TimerId id_;
};

}  // namespace keel
