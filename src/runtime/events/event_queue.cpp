#include "keel/port/event_queue.hpp"

#include <algorithm>
#include <utility>

#include "core/base/timeout.hpp"

namespace keel {

EventQueue::EventQueue(EventMask wanted, std::size_t capacity)
    : wanted_(wanted), capacity_(std::max<std::size_t>(capacity, 1)) {}

// NodeStopped is queued even if the queue is full, because readers must learn that no more events follow.
void EventQueue::on_event(const Event& event) {
  const std::lock_guard lock(mutex_);
  const bool is_end = std::holds_alternative<NodeStopped>(event.what);
  if (waiting_.size() >= capacity_ && !is_end) {
    ++missed_;
    return;
  }
  waiting_.push_back({event, std::exchange(missed_, 0)});
  ended_ = is_end;
  is_end ? changed_.notify_all() : changed_.notify_one();
}

std::optional<QueuedEvent> EventQueue::take(Duration timeout) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, bounded_timeout(timeout), [this] { return !waiting_.empty() || ended_; });
  if (waiting_.empty()) return std::nullopt;
  QueuedEvent next = std::move(waiting_.front());
  waiting_.pop_front();
  return next;
}

}  // namespace keel
