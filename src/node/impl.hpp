#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "node/jobs.hpp"
#include "node/state/turn_queue.hpp"
#include "node/turn_kind.hpp"

namespace keel {

// Runs a node's turns: all input that the event loop has delivered goes to Raft first; then Raft's output is carried
// out once, each job runs, and callers and observers get their results.
//
// A host has thousands of nodes, so a job keeps what it seldom needs behind a pointer or in a SmallMap.
struct Node::Impl final : Runtime, private TurnQueue::Member {
 public:
  enum class Input : std::uint8_t { heartbeat, other_message, finished_write };

  Impl(NodeOptions options, Pilot pilot, Executor& executor, Raft raft, FoundAtStart found);

  [[nodiscard]] Jobs& jobs() { return jobs_; }
  void request_turn() override;
  void before_input() override {
    if (turns() != nullptr) before_input_among(*turns(), Input::finished_write);
  }
  // `turns` must be this node's. A caller who has it saves a wait for the node's memory.
  void before_input_among(TurnQueue& turns, Input input);
  void before_command();
  void begin();
  void stop();
  [[nodiscard]] bool sleep(Task woken, std::optional<Index> missing);
  [[nodiscard]] NodeStatus status();
  // As in NodeInternals.
  void watch_readiness(std::function<void(bool)> watcher) { readiness_watcher_ = std::move(watcher); }
  bool report_readiness();

 private:
  // How far a turn has come.
  enum class Work : std::uint8_t { none, output, jobs };

  void take_turn(bool follows_input) override;
  void request_short_turn() override;
  void prefetch();
  void pump();
  Work run_turn();
  [[nodiscard]] TurnKind turn_kind();
  Work do_work();
  Work replicate();
  void plan_next_turn();
  void apply_and_run_jobs();
  void run_jobs();
  void arm_timer(std::optional<Instant> of_jobs);
  [[nodiscard]] bool is_timer_outdated();
  void cancel_timer() { executor().cancel(std::exchange(timer_, TimerId())); }
  [[nodiscard]] bool is_turn_due() const override { return pump_posted_ || in_turn_; }
  void end_work(const Error& why, ErrorCode waiting) override;
  void hand_over_at_once() override { jobs_.hand_over.hand_over_at_once(); }

  bool pump_posted_ = false;
  bool sleeps_with_state_ = true;  // the leader must hear when that changes
  bool sleeps_lagging_ = false;
  bool in_turn_ = false;
  bool checks_invariants_ = false;
  bool is_report_due_ = false;  // a steady turn must report the readiness too
  bool is_timer_for_raft_ = false;
  TurnInput input_ = TurnInput::other;
  Instant jobs_rest_until_ = Instant::min();  // see Jobs::rest_until; no later than the timer
  TimerId timer_;
  Instant timer_at_{};
  Task woken_;  // set while the node sleeps
  Jobs jobs_;
  std::function<void(bool)> readiness_watcher_;
  std::unique_ptr<LogStats> stats_at_stop_;
  std::uint64_t caught_at_stop_ = 0;  // exceptions that the pilot's parts threw during `stop`
};

}  // namespace keel
