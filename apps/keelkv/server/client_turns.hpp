#pragma once

#include <deque>
#include <optional>
#include <utility>

#include "keel/port/executor.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// Limits how long the requests of all clients together hold the event loop. After `longest_turn`, and the request that
// has begun by then, timers and peers are served. Clients that found no time left continue in the order in which they
// asked.
class ClientTurns {
 public:
  static constexpr Duration longest_turn = std::chrono::milliseconds(5);

  // The executor must not run tasks after this object is destroyed.
  explicit ClientTurns(Executor& executor) : executor_(executor) {}

  // Whether a request may begin now. Starts a turn if there is none.
  [[nodiscard]] bool has_time() {
    if (ends_) return executor_.now() < *ends_;
    ends_ = executor_.now() + length_;
    executor_.post([this] { next_turn(); });
    return true;
  }
  // Call `wait` only after `has_time` returned false. `resume` runs in a later turn.
  void wait(Task resume) { waiting_.push_back(std::move(resume)); }
  // For tests that must not depend on the speed of the machine.
  void set_length(Duration length) { length_ = length; }

 private:
  void next_turn() {
    ends_.reset();
    while (!waiting_.empty() && (!ends_ || has_time())) {
      Task resume = std::move(waiting_.front());
      waiting_.pop_front();
      resume();
    }
  }

  Executor& executor_;
  Duration length_ = longest_turn;
  std::optional<Instant> ends_;  // the end of the current turn; while it is set, `next_turn` is posted
  std::deque<Task> waiting_;
};

}  // namespace keelkv
