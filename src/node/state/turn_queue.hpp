#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "keel/port/executor.hpp"
#include "node/state/output_buffer.hpp"

namespace keel {

// Runs the turns of many nodes that share an executor, with one task for all that are due.
//
// With hundreds of busy nodes, a node has left the processor's cache by the time that task runs. So whoever delivers
// input to one node after the other calls `run_newest` in between, which takes the last node's turn at once. A node that
// gets several inputs in a row still has one turn for them.
class TurnQueue {
 public:
  class Member {
   public:
    // `follows_input`: the member has had input a moment ago.
    virtual void take_turn(bool follows_input) = 0;

   protected:
    ~Member() = default;
  };

  // The queue must outlive its members.
  explicit TurnQueue(Executor& executor) : executor_(executor) {}
  TurnQueue(const TurnQueue&) = delete;
  TurnQueue& operator=(const TurnQueue&) = delete;

  // `member` must not be in the queue. It leaves the queue before its turn.
  void add(Member& member);
  void remove(const Member& member);
  // Takes the turn of the member that has had the last input, unless that is `next`, which gets the next input. Call
  // this only where users' callbacks may run. Inside a turn it does nothing.
  void run_newest(const Member* next = nullptr) {
    if (would_run_newest(next)) take_newest_turn();
  }
  [[nodiscard]] bool would_run_newest(const Member* next) const {
    return newest_ != nullptr && newest_ != next && !is_in_turn_;
  }

  // The time for the members' inputs. They share one reading of the clock until `forget_time`, and at most until the
  // turns that are due have ended.
  [[nodiscard]] Instant now() {
    if (!is_posted_ && !is_in_turn_) return executor_.now();
    if (!now_) now_ = executor_.now();
    return *now_;
  }
  // Call this after work that may have taken long.
  void forget_time() { now_.reset(); }

  // The members take Raft's output into this one object, which so stays in the processor's cache.
  [[nodiscard]] OutputBuffer& output_buffer() { return output_buffer_; }

 private:
  void post();
  void run_all();
  void take_newest_turn();
  void take_turn(Member& member, bool follows_input);

  Executor& executor_;
  std::vector<Member*> due_;      // null for a member that was removed
  std::vector<Member*> running_;  // likewise
  // The last of `due_`, unless that member has added itself for more work. It then waits for the others.
  Member* newest_ = nullptr;
  std::optional<Instant> now_;
  OutputBuffer output_buffer_{OutputBuffer::Users::many};
  bool is_posted_ = false;
  bool is_in_turn_ = false;
  const std::shared_ptr<TurnQueue*> self_ = std::make_shared<TurnQueue*>(this);  // posted tasks may outlive the queue
};

}  // namespace keel
