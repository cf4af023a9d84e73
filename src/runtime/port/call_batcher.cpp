#include "runtime/port/call_batcher.hpp"

#include <algorithm>
#include <utility>

namespace keel {

// The posted task. If it is destroyed without having run, the executor is closed.
class CallBatcher::Visit {
 public:
  explicit Visit(std::weak_ptr<CallBatcher> batcher) : batcher_(std::move(batcher)) {}
  Visit(Visit&&) noexcept = default;
  Visit& operator=(Visit&&) = delete;
  ~Visit() {
    const auto batcher = batcher_.lock();
    if (batcher == nullptr) return;
    std::vector<Task> dropped;  // destroyed unlocked: destructors may add tasks
    const std::scoped_lock lock(batcher->mutex_);
    dropped.swap(batcher->queued_);
    batcher->is_posted_ = false;
  }

  void operator()() {
    if (const auto batcher = std::exchange(batcher_, {}).lock()) batcher->visit();
  }

 private:
  std::weak_ptr<CallBatcher> batcher_;
};

void CallBatcher::add(Task task, std::size_t commands) {
  std::unique_lock lock(mutex_);
  queued_.push_back(std::move(task));
  run_ = 0;
  note_arrival(commands, lock);
}

void CallBatcher::note_arrival(std::size_t commands, std::unique_lock<std::mutex>& lock) {
  has_newcomer_ = has_newcomer_ || (was_complete_ && commands > away_);
  away_ -= std::min(away_, commands);
  queued_commands_ += commands;
  has_moved_ = true;
  is_urgent_ = is_urgent_ || commands == 0;
  if (is_urgent_ || !is_waiting_ || is_complete()) post_visit(std::move(lock));
}

void CallBatcher::answered() {
  std::unique_lock lock(mutex_);
  in_flight_ -= std::min<std::size_t>(in_flight_, 1);
  has_moved_ = true;
  // Waiting begins before the first caller is back, so that it does not wake the executor.
  if (++away_ == 2 && !is_waiting_) post_visit(std::move(lock));
}

void CallBatcher::close() {
  distrust_ends_ = Instant::max();
  executor_.cancel(std::exchange(timer_, TimerId()));
  post_visit(std::unique_lock(mutex_));
}

void CallBatcher::post_visit(std::unique_lock<std::mutex> lock) {
  if (std::exchange(is_posted_, true)) return;
  lock.unlock();
  executor_.post(Visit(weak_from_this()));
}

void CallBatcher::visit() {
  {
    const std::scoped_lock lock(mutex_);
    is_posted_ = false;
    if (keeps_waiting()) return;
    was_complete_ = is_waiting_ && is_complete();
    for (Task& task : queued_)
      due_.push_back(std::move(task));
    queued_.clear();
    in_flight_ += std::exchange(queued_commands_, 0);
    if (!was_complete_) away_ = 0;  // those that a full batch leaves behind are no newcomers
    is_waiting_ = is_urgent_ = has_newcomer_ = false;
  }
  if (timer_ != TimerId()) executor_.cancel(std::exchange(timer_, TimerId()));
  run_due();
  if (after_batch_) after_batch_();
}

bool CallBatcher::keeps_waiting() {
  if (has_newcomer_) {
    distrust(executor_.now());
    return false;
  }
  if (is_complete()) {
    if (was_complete_) distrust_ /= 2;
    return false;
  }
  const Instant now = executor_.now();
  if (is_urgent_ || now < distrust_ends_) return false;
  if (timer_ != TimerId()) return true;
  if (!std::exchange(is_waiting_, true)) {
    const std::size_t batch = std::clamp(in_flight_ + away_ + queued_commands_, commands_per_wait, full_batch);
    wait_ends_ = now + longest_wait * static_cast<int>(batch / commands_per_wait);
  } else if ((!has_moved_ && in_flight_ == 0) || now >= wait_ends_) {
    distrust(now);
    return false;
  }
  has_moved_ = false;
  timer_ = executor_.at(now + longest_gap, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->timer_ = TimerId();
    self->post_visit(std::unique_lock(self->mutex_));
  });
  return true;
}

void CallBatcher::distrust(Instant now) {
  distrust_ends_ = std::max(distrust_ends_, now + distrust_);  // keeps the Instant::max() that `close` sets
  distrust_ = std::min(2 * distrust_ + longest_gap, longest_distrust);
}

void CallBatcher::run_due() {
  try {
    while (!due_.empty()) {
      Task task = std::move(due_.front());
      due_.pop_front();
      task();
    }
  } catch (...) {
    add_urgent([] {});  // for the tasks after the one that has thrown
    throw;
  }
}

}  // namespace keel
