#include "keelkv/server/leader_line.hpp"

#include <utility>

namespace keelkv {

void LeaderLine::wait(Instant ends, Call call) {
  calls_.push_back({ends, std::move(call)});
  if (calls_.size() == 1) await_end();
}

// The waiting calls run in a later task, because the node is still inside the turn that has found the leader. New calls
// queue after them.
void LeaderLine::leader_known() {
  if (calls_.empty()) return;
  executor_.cancel(timer_);
  timer_ = executor_.at(executor_.now(), [this] {
    timer_ = {};
    for (Waiting& each : std::exchange(calls_, {}))
      each.call(true);
  });
}

void LeaderLine::await_end() {
  timer_ = executor_.at(calls_.front().ends, [this] {
    timer_ = {};
    end_late();
  });
}

void LeaderLine::end_late() {
  while (!calls_.empty() && calls_.front().ends <= executor_.now()) {
    Call late = std::move(calls_.front().call);
    calls_.pop_front();
    late(false);
  }
  if (!calls_.empty() && timer_ == TimerId()) await_end();
}

}  // namespace keelkv
