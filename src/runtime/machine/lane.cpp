#include "runtime/machine/lane.hpp"

#include <utility>

#include "runtime/port/machine_thread.hpp"

namespace keel {

void Lane::add(Item item) {
  const std::scoped_lock lock(mutex_);
  if (is_closed_) return;
  calls_.push_back(std::move(item));
  schedule();
}

void Lane::add_urgent(Item item) {
  const std::scoped_lock lock(mutex_);
  if (is_closed_) return;
  urgent_.push_back(std::move(item));
  schedule();
}

// Both executors get their tasks under the lock, because they may be destroyed as soon as `halt` has returned.
void Lane::schedule() {
  if (is_scheduled_ || is_halted_ || (urgent_.empty() && (calls_.empty() || is_held_))) return;
  is_scheduled_ = true;
  worker_.post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->run_one();
  });
}

void Lane::run_one() {
  std::unique_lock lock(mutex_);
  if (is_halted_) return;
  const bool is_call = urgent_.empty();
  std::deque<Item>& queue = is_call ? calls_ : urgent_;
  Item item = std::move(queue.front());
  queue.pop_front();
  if (item.changes_hold) is_held_ = is_call;
  running_on_ = std::this_thread::get_id();
  lock.unlock();
  {
    const MachineThread mark;
    std::exchange(item.task, nullptr)();
  }
  ++tasks_finished_;
  lock.lock();
  running_on_ = {};
  is_scheduled_ = false;
  idle_.notify_all();
  schedule();
}

void Lane::answer(Task task) {
  const std::scoped_lock lock(mutex_);
  if (is_closed_) return;
  answers_.push_back(std::move(task));
  if (is_halted_) return;
  node_.post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->answer_one();
  });
}

void Lane::answer_one() {
  std::unique_lock lock(mutex_);
  if (is_halted_) return;
  Task task = std::move(answers_.front());
  answers_.pop_front();
  lock.unlock();
  task();
}

void Lane::halt() {
  std::unique_lock lock(mutex_);
  is_halted_ = true;
  idle_.wait(lock, [this] { return running_on_ == std::thread::id() || running_on_ == std::this_thread::get_id(); });
}

void Lane::close() {
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  const auto calls = std::exchange(calls_, {});
  const auto urgent = std::exchange(urgent_, {});
  const auto answers = std::exchange(answers_, {});
  lock.unlock();  // their destructors may add tasks
}

}  // namespace keel
