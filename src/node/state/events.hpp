#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "keel/node/node.hpp"

namespace keel {

// Numbers the events, keeps the latest errors, and notifies the observers after a turn's work.
class Events {
 public:
  explicit Events(const Executor& executor) : executor_(executor) {}

  void add(Observer& observer);
  void remove(Observer& observer);
  // The kinds that an observer wants, and those that are counted or kept here.
  [[nodiscard]] EventMask wanted() const;

  void record(NodeEvent what);
  // Delivers the events recorded so far. Events that observers cause meanwhile are delivered in the next turn.
  void deliver() {
    if (!pending_.empty() || next_ < delivering_.size()) deliver_pending();
  }
  // Delivers everything, including what a `deliver` further up the stack has not reached yet.
  void deliver_all();
  void release_memory() {
    pending_.shrink_to_fit();
    if (depth_ > 0 || next_ < delivering_.size()) return;
    delivering_ = std::vector<Event>();
    next_ = 0;
  }
  [[nodiscard]] bool empty() const { return pending_.empty(); }

  [[nodiscard]] std::uint64_t last_number() const { return last_number_; }
  [[nodiscard]] const std::vector<Event>& errors() const { return errors_; }
  [[nodiscard]] const std::array<std::uint64_t, reject_reasons>& rejected() const { return rejected_; }
  [[nodiscard]] std::uint64_t caught() const { return caught_; }

  static constexpr std::size_t errors_kept = 64;

 private:
  struct Subscriber {
    Observer* observer;  // null: removed during a delivery
    EventMask mask;
    std::uint64_t since;  // the last event before the observer was added; it gets only later events
  };
  void deliver_pending();
  void notify(const Event& event);

  const Executor& executor_;
  std::vector<Subscriber> subscribers_;
  std::vector<Event> pending_;
  std::vector<Event> delivering_;
  std::size_t next_ = 0;  // index into `delivering_`
  unsigned depth_ = 0;    // of nested calls of `deliver`
  std::vector<Event> errors_;
  std::array<std::uint64_t, reject_reasons> rejected_{};
  std::uint64_t last_number_ = 0;
  std::uint64_t caught_ = 0;
};

}  // namespace keel
