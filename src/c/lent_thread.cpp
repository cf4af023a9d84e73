#include "c/lent_thread.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "c/arguments.hpp"
#include "c/callbacks.hpp"

struct keel_thread {
  std::shared_ptr<keel::c::LentThread> thread = std::make_shared<keel::c::LentThread>();
};

namespace keel::c {

void LentThread::run() {
  {
    const std::scoped_lock lock(mutex_);
    if (runner_ != std::thread::id()) refuse(ErrorCode::invalid, "keel_thread_run was called for this handle before");
    runner_ = std::this_thread::get_id();
  }
  while (Task task = next())
    keel_error_free(guarded(std::move(task)));
}

Task LentThread::next() {
  std::unique_lock lock(mutex_);
  while (true) {
    const Duration until_timer = timers_.empty() ? Duration::max() : timers_.begin()->first.first - now();
    if (until_timer <= Duration()) return std::move(timers_.extract(timers_.begin()).mapped());
    if (!posted_.empty()) break;
    if (is_stopped_ && !is_lent_) return {};
    if (timers_.empty()) {
      changed_.wait(lock);
    } else {
      changed_.wait_for(lock, std::min<Duration>(until_timer, std::chrono::hours(1)));
    }
  }
  Task task = std::move(posted_.front());
  posted_.pop_front();
  return task;
}

void LentThread::stop() {
  const std::scoped_lock lock(mutex_);
  is_stopped_ = true;
  changed_.notify_one();
}

bool LentThread::has_due_task() const {
  const std::scoped_lock lock(mutex_);
  return !posted_.empty() || (!timers_.empty() && timers_.begin()->first.first <= now());
}

bool LentThread::is_running_here() const {
  const std::scoped_lock lock(mutex_);
  return runner_ == std::this_thread::get_id();
}

void LentThread::post(Task task) {
  if (!task) return;
  {
    const std::scoped_lock lock(mutex_);
    posted_.push_back(std::move(task));
  }
  changed_.notify_one();
}

TimerId LentThread::at(Instant when, Task task) {
  const std::scoped_lock lock(mutex_);
  const TimerId timer(++last_timer_);
  if (task) timers_.emplace(std::pair(when, timer), std::move(task));
  changed_.notify_one();
  return timer;
}

void LentThread::cancel(TimerId timer) {
  decltype(timers_)::node_type cancelled;  // destroyed unlocked
  const std::scoped_lock lock(mutex_);
  const auto found = std::ranges::find(timers_, timer, [](const auto& each) { return each.first.second; });
  if (found != timers_.end()) cancelled = timers_.extract(found);
}

Instant LentThread::now() const { return Instant(std::chrono::steady_clock::now().time_since_epoch()); }

WallTime LentThread::wall_now() const {
  return WallTime(std::chrono::duration_cast<WallTime::duration>(std::chrono::system_clock::now().time_since_epoch()));
}

Loan::Loan(keel_thread& thread, std::string_view option) : thread_(thread.thread) {
  const std::scoped_lock lock(thread_->mutex_);
  if (thread_->is_stopped_ || std::exchange(thread_->is_lent_, true))
    refuse(ErrorCode::invalid, fmt::format("the thread in {} is in use or stopped: give each option its own", option));
}

Loan::~Loan() {
  decltype(thread_->timers_) dropped;  // destroyed unlocked
  std::unique_lock lock(thread_->mutex_);
  dropped.swap(thread_->timers_);
  lock.unlock();
  keel_error_free(guarded([this] { LentThread::begin_on(*thread_, [] {}).wait(); }));
  lock.lock();
  thread_->is_lent_ = false;
  thread_->changed_.notify_one();
}

extern "C" keel_error* keel_thread_open(keel_thread** thread) {
  return guarded([&] {
    keel_thread*& output = cleared(thread, "thread");
    output = std::make_unique<keel_thread>().release();
  });
}

extern "C" keel_error* keel_thread_run(keel_thread* thread) {
  return guarded([&] {
    check_may_block();
    required(thread, "thread").thread->run();
  });
}

extern "C" void keel_thread_stop(keel_thread* thread) {
  if (thread != nullptr) std::shared_ptr(thread->thread)->stop();  // the thread may free the handle when it ends
}

extern "C" void keel_thread_free(keel_thread* thread) { delete thread; }

}  // namespace keel::c
