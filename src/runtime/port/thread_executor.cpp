#include "runtime/port/thread_executor.hpp"

#include <chrono>

#include "runtime/port/thread.hpp"

namespace keel {

ThreadExecutor::ThreadExecutor(std::function<void(Task&)> run)
    : thread_(start_thread([this, run = std::move(run)] {
        while (Task task = next())
          run(task);
      })) {}

ThreadExecutor::~ThreadExecutor() {
  {
    const std::scoped_lock lock(mutex_);
    is_ending_ = true;
    changed_.notify_one();
  }
  thread_.join();
  const auto posted = std::exchange(posted_, {});  // their destructors may call this object
  const auto timers = std::exchange(timers_, {});
}

void ThreadExecutor::post(Task task) {
  const std::scoped_lock lock(mutex_);
  if (is_ending_ || !task) return;
  posted_.push_back(std::move(task));
  changed_.notify_one();
}

TimerId ThreadExecutor::at(Instant when, Task task) {
  const std::scoped_lock lock(mutex_);
  const TimerId timer(++last_timer_);
  if (is_ending_ || !task) return timer;
  timers_.emplace(std::pair(when, timer), std::move(task));
  times_.emplace(timer, when);
  changed_.notify_one();
  return timer;
}

void ThreadExecutor::cancel(TimerId timer) {
  decltype(timers_)::node_type cancelled;  // destroyed unlocked
  const std::scoped_lock lock(mutex_);
  if (const auto time = times_.extract(timer)) cancelled = timers_.extract({time.mapped(), timer});
}

Instant ThreadExecutor::now() const { return Instant(std::chrono::steady_clock::now().time_since_epoch()); }

WallTime ThreadExecutor::wall_now() const {
  return WallTime(std::chrono::duration_cast<WallTime::duration>(std::chrono::system_clock::now().time_since_epoch()));
}

bool ThreadExecutor::has_due_task() {
  const std::scoped_lock lock(mutex_);
  return !posted_.empty() || (!timers_.empty() && timers_.begin()->first.first <= now());
}

Task ThreadExecutor::next() {
  std::unique_lock lock(mutex_);
  while (!is_ending_) {
    const bool is_due = !timers_.empty() && timers_.begin()->first.first <= now();
    had_timer_ = is_due && (posted_.empty() || !had_timer_);
    if (had_timer_) {
      auto timer = timers_.extract(timers_.begin());
      times_.erase(timer.key().second);
      return std::move(timer.mapped());
    }
    if (!posted_.empty()) {
      Task task = std::move(posted_.front());
      posted_.pop_front();
      return task;
    }
    if (timers_.empty()) {
      changed_.wait(lock);
    } else {
      changed_.wait_for(lock, std::min<Duration>(timers_.begin()->first.first - now(), std::chrono::hours(1)));
    }
  }
  return {};
}

}  // namespace keel
