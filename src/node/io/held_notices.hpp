#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "keel/raft/message.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel {

// Leaves a busy leader's commit notices to its next append.
//
// Callers that submit again when they are answered cause an append, a reply and a notice for each follower. The notice
// delays their answers and wakes the follower, although the next append says the same a moment later. So once appends
// have closely followed nearly all notices, notices wait here. To Raft that is a delayed or lost message.
//
// Unlike Raft::defer_commit_notices, this changes neither heartbeats nor the commit index in appends.
class HeldNotices {
 public:
  // An append follows closely if it comes within this time, plus the time to answer and submit its entries.
  static constexpr Duration close_gap = std::chrono::microseconds(500);
  static constexpr Duration gap_per_entry = std::chrono::microseconds(5);
  // Each such append earns one credit, up to twice the least that lets notices wait. Any other costs `miss_cost`.
  static constexpr int least_credit = 16;
  static constexpr int miss_cost = 6;
  static constexpr Duration longest_hold = std::chrono::milliseconds(2);

  // `send` gets each notice that no append has replaced.
  HeldNotices(Executor& executor, std::function<void(Message&&)> send) : send_(std::move(send)), timer_(executor) {}

  // Call this for each message of a leader, and send the message unless it is held. Followers wait for the commit of
  // the entries up to `prompt_until`.
  [[nodiscard]] bool holds(const Message& message, Index prompt_until, Instant now);
  // Sends all notices that are held.
  void release();

 private:
  void note_append(NodeId to, const AppendRequest& append, Instant now);
  void drop_up_to(NodeId to, Index commit);
  void arm_timer();

  const std::function<void(Message&&)> send_;
  std::vector<Message> held_;  // at most one for each peer
  Instant held_since_;
  std::optional<Instant> first_notice_;  // since the last append
  int credit_ = 0;
  Index announced_;  // the commit index in the last append
  ScopedTimer timer_;
};

}  // namespace keel
