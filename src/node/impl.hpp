#pragma once

#include <cstdint>
#include <utility>

#include "node/jobs.hpp"
#include "node/state/turn_queue.hpp"

namespace keel {

// Runs a node's turns: all input that the event loop has delivered goes to Raft first; then Raft's output is carried
// out once, each job runs, and callers and observers get their results.
struct Node::Impl final : Runtime, private TurnQueue::Member {
 public:
  Impl(NodeOptions options, Pilot pilot, Executor& executor, Raft raft, FoundAtStart found);

  [[nodiscard]] Jobs& jobs() { return jobs_; }
  void request_turn() override;
  // From now on `turns` runs this node's turns, in place of a task for each.
  void share_turns(TurnQueue& turns) { turns_ = &turns; }
  void before_input() override;
  void begin();
  void stop();
  [[nodiscard]] bool sleep(Task woken, std::optional<Index> missing);
  [[nodiscard]] NodeStatus status();

 private:
  void take_turn(bool follows_input) override;
  void request_short_turn() override;
  void pump();
  [[nodiscard]] bool run_short_turn();
  void run_turn();
  void do_work();
  void run_jobs();
  void arm_timer();
  void cancel_timer() { executor().cancel(std::exchange(timer_, TimerId())); }
  [[nodiscard]] bool is_turn_due() const override { return pump_posted_ || in_turn_; }
  void end_work(const Error& why, ErrorCode waiting) override;
  void hand_over_at_once() override { jobs_.hand_over.hand_over_at_once(); }

  bool pump_posted_ = false;
  bool in_turn_ = false;
  bool has_only_confirmations_ = false;  // nothing else has asked for a turn since the last one
  TurnQueue* turns_ = nullptr;
  TimerId timer_;
  Instant timer_at_{};
  Task woken_;  // set while the node sleeps
  Jobs jobs_;
  LogStats stats_at_stop_;
  std::uint64_t caught_at_stop_ = 0;  // exceptions that the pilot's parts threw during `stop`
};

}  // namespace keel
