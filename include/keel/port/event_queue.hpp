#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>

#include "keel/base/time.hpp"
#include "keel/port/observer.hpp"

namespace keel {

// An event taken from an EventQueue.
struct QueuedEvent {
  Event event;
  // Events before this one that found the queue full and were dropped. If there are any, ask for the whole state again:
  // `Replica::status`.
  std::uint64_t missed = 0;
};

// Hands the events of a node to another thread, which may be slow: the node never waits for it.
//
//   EventQueue events(bit_of<LeaderChanged>());
//   auto replica = Replica::open({…, .observer = &events}, machine);
//   while (auto next = events.take(std::chrono::hours(1))) print(describe(next->event));
//
// An event is some hundred bytes large, plus the text of its error.
class EventQueue final : public Observer {
 public:
  // `wanted`: which events of the protocol to keep; those of the node always are. At most `capacity` events wait.
  explicit EventQueue(EventMask wanted = all_events, std::size_t capacity = 4096);

  // From any thread. Waits for an event, at most for `timeout`. Returns nothing after that, and at once when the node
  // has stopped and its last event, NodeStopped, was taken.
  [[nodiscard]] std::optional<QueuedEvent> take(Duration timeout = {});

  [[nodiscard]] EventMask wants() const override { return wanted_; }
  void on_event(const Event& event) override;

 private:
  const EventMask wanted_;
  const std::size_t capacity_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<QueuedEvent> waiting_;
  std::uint64_t missed_ = 0;  // since the last one in the queue
  bool ended_ = false;
};

}  // namespace keel
