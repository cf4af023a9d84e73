#pragma once

#include <deque>
#include <functional>

#include "keel/port/executor.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The calls that wait until this node knows a leader, so that clients see an election as a delay and not as an error.
// They continue in their order, which is that of each client's commands.
class LeaderLine {
 public:
  // Called once: with true when there is a leader, with false when `ends` has passed first.
  using Call = std::move_only_function<void(bool leader_known)>;

  explicit LeaderLine(Executor& executor) : executor_(executor) {}
  ~LeaderLine() { executor_.cancel(timer_); }
  LeaderLine(const LeaderLine&) = delete;
  LeaderLine& operator=(const LeaderLine&) = delete;

  [[nodiscard]] bool empty() const { return calls_.empty(); }
  void wait(Instant ends, Call call);
  void leader_known();  // schedules all waiting calls

 private:
  struct Waiting {
    Instant ends;
    Call call;
  };
  void await_end();
  void end_late();

  Executor& executor_;
  std::deque<Waiting> calls_;
  // Fires at the deadline of the first call, which is the earliest because all calls have the same timeout. After
  // `leader_known`, the timer runs all calls instead.
  TimerId timer_;
};

}  // namespace keelkv
