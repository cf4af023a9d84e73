#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "keel/node/node.hpp"
#include "node/state/completion_queue.hpp"
#include "node/state/deadline_hold.hpp"
#include "node/state/events.hpp"
#include "node/state/node_policy.hpp"
#include "node/state/once.hpp"
#include "node/state/steady_state.hpp"
#include "node/state/turn_queue.hpp"

namespace keel {

// How much a job reads at a time when it goes through the log or a snapshot beside normal work.
inline constexpr std::size_t background_piece = 256u << 10;

// The earlier of two deadlines; one that is empty is never due.
[[nodiscard]] inline std::optional<Instant> earliest(std::optional<Instant> one, std::optional<Instant> other) {
  return !one || (other && *other < *one) ? other : one;
}

// The earliest deadline of these items.
[[nodiscard]] std::optional<Instant> earliest_in(const auto& items, auto deadline_of) {
  std::optional<Instant> next;
  for (const auto& item : items)
    next = earliest(next, std::invoke(deadline_of, item));
  return next;
}

[[nodiscard]] inline bool has_level_two(const Raft& raft) {
  return raft.configurations().current()->format_level >= format_with_directories;
}

// What every job of a node works with: Raft, time, events, completions, and whether the node still runs. It knows no
// job.
//
// A shared_ptr holds it, so that posted tasks and outstanding completions can outlive the Node and find out that it is
// gone.
class Runtime : public std::enable_shared_from_this<Runtime> {
 public:
  Runtime(NodeOptions options, Executor& executor, Raft raft);
  Runtime(const Runtime&) = delete;
  Runtime& operator=(const Runtime&) = delete;
  virtual ~Runtime() = default;

  [[nodiscard]] const NodeOptions& options() const { return options_; }
  [[nodiscard]] const NodePolicy& policy() const { return policy_; }
  [[nodiscard]] Executor& executor() const { return executor_; }
  // The jobs of a turn share one reading of the clock. Elsewhere this reads the clock.
  [[nodiscard]] Instant now() const { return time_of_jobs_ ? *time_of_jobs_ : executor_.now(); }
  // Returns `when` as a deadline, or nothing if it had passed when this turn began: then no further turn is needed.
  [[nodiscard]] std::optional<Instant> if_ahead(Instant when) const {
    return when > raft_.now() ? std::optional(when) : std::nullopt;
  }
  [[nodiscard]] Raft& raft() { return raft_; }
  [[nodiscard]] SteadyState& steady() { return steady_; }
  // For the deadlines of commands and reads.
  [[nodiscard]] DeadlineHold& deadline_hold() { return deadline_hold_; }
  [[nodiscard]] ClusterId cluster() const { return cluster_; }
  // This node may have led this term, or an earlier one, before it was restarted.
  [[nodiscard]] Term term_at_start() const { return term_at_start_; }
  [[nodiscard]] Index last_index_at_start() const { return last_index_at_start_; }

  // Events and results are delivered after the turn's work.
  [[nodiscard]] Events& events() { return events_; }
  [[nodiscard]] CompletionQueue& completions() { return completions_; }
  void record(NodeEvent what) {
    steady_.end();
    events_.record(std::move(what));
  }
  [[gnu::cold]] void reject(NodeId from, std::string_view type, RejectReason reason);
  template <class T>
  [[gnu::cold]] void refuse(Completion<T> done, Error why) {
    completions_.add<T>(std::move(done), std::unexpected(std::move(why)));
    wake();
  }
  // Errors for a caller who needs the leader, and for one who calls a node that has failed.
  [[nodiscard]] Error not_leader_error() const;
  [[nodiscard]] Error failed_error() const;
  // As NodeStatus::why_no_leader.
  [[nodiscard]] std::string why_no_leader() const;
  // Names the absent voters that this node's campaign waits for, because a log is in doubt. Empty if there are none.
  [[nodiscard]] std::string why_election_waits() const;
  // Adds that text to a `no_leader` error.
  [[nodiscard]] Error with_cause(Error error) const;
  // Records the latest refusal of or by a peer. `with_cause` reports it until that peer is accepted.
  void note_refusal(NodeId peer, const Error& why) { refusal_ = {peer, why.message}; }
  void forget_refusal(NodeId peer) {
    if (refusal_.first == peer) refusal_ = {};
  }

  // There is work to do: runs a turn soon, with all jobs.
  void wake() {
    steady_.end();
    request_turn();
  }
  // Calls Raft, or code that carries out its output. An exception means that an invariant is violated: it fails the
  // node, never the process.
  template <class Input>
  void guard(Input input) {
    steady_.end();
    guard_routine(std::move(input));
  }
  // Gives Raft one input. Its output is carried out when the turn's other inputs are in.
  template <class Input>
  void feed(Input input) {
    request_turn();
    guard(std::move(input));
  }
  // The inputs of a turn share one reading of the clock, also with other nodes of its TurnQueue. After this call, the next
  // input reads it again.
  void forget_time() {
    is_time_known_ = false;
    if (turns_ != nullptr) turns_->forget_time();
  }
  // A function that calls `call` only while the node runs, and keeps the node alive meanwhile.
  template <class Call>
  [[nodiscard]] auto while_running(Call call) {
    return routine_while_running([this, call = std::move(call)]<class... Arguments>(Arguments&&... arguments) mutable {
      steady_.end();
      call(std::forward<Arguments>(arguments)...);
    });
  }

  // These four are `wake`, `guard`, `feed` and `while_running` for routine work, which keeps the node steady.
  virtual void request_turn() = 0;
  template <class Input>
  void guard_routine(Input input);
  template <class Input>
  void feed_routine(Input input) {
    request_turn();
    guard_routine(std::move(input));
  }
  template <class Call>
  [[nodiscard]] auto routine_while_running(Call call) {
    return [weak = weak_from_this(), call = std::move(call)]<class... Arguments>(Arguments&&... arguments) mutable {
      const auto self = weak.lock();
      if (self != nullptr && self->runs()) call(std::forward<Arguments>(arguments)...);
    };
  }

  // `feed_routine` for a step of a command on its way to the commit: its proposal, an append, a peer's reply, or a
  // finished write. These give no job any work until there is something to apply, so a steady node may end its turn early.
  template <class Input>
  void feed_replication(Input input) {
    request_short_turn();
    guard_routine(std::move(input));
  }

  // Call this before input that comes for many nodes in a row: see TurnQueue::run_newest.
  virtual void before_input() {}

  // Wraps `call` as a completion for the pilot's parts: it runs at most once, and only while the node runs.
  template <class Call>
  [[nodiscard]] auto completion(Call call) {
    return while_running(once(std::move(call)));
  }
  [[nodiscard]] std::weak_ptr<const void> alive() const { return weak_from_this(); }

  [[nodiscard]] NodeState state() const { return state_; }
  [[nodiscard]] bool runs() const { return state_ == NodeState::running; }
  [[nodiscard]] const Error* failure() const { return failure_.get(); }  // or null
  // Stops all work permanently. Commands that may be in a log end with the code `waiting`.
  [[gnu::cold]] void fail_node(const Error& why, ErrorCode waiting);
  // Fails the node because the log cannot be used any more. A leader first names a successor.
  void fail_storage(const Error& why);
  // Every error of a write, even a full disk, has the same result: the node fails.
  void store_failed(const Error& error);

  // From now on `turns` runs this node's turns, in place of a task for each.
  void share_turns(TurnQueue& turns) { turns_ = &turns; }

 protected:
  // Null unless the turns are shared.
  [[nodiscard]] TurnQueue* turns() const { return turns_; }
  // The next input takes the time that other nodes have read meanwhile, if any have.
  void forget_own_time() { is_time_known_ = false; }
  void set_state(NodeState state) { state_ = state; }
  // `now` returns this time until the next call. Empty: it reads the clock.
  void set_time_of_jobs(std::optional<Instant> time) { time_of_jobs_ = time; }

 private:
  // Raft's time does not change within a turn. It is updated before the turn's first input; otherwise a message that
  // arrives after a long silence would seem to have arrived before it.
  void update_time() {
    if (!std::exchange(is_time_known_, true)) raft_.advance(turns_ == nullptr ? executor_.now() : turns_->now());
  }
  virtual void request_short_turn() { request_turn(); }
  [[nodiscard]] virtual bool is_turn_due() const { return true; }
  virtual void end_work(const Error& why, ErrorCode waiting) = 0;
  virtual void hand_over_at_once() = 0;

  // Every turn uses the members up to `cluster_`, and prefetch.cpp relies on that order.
  NodeState state_ = NodeState::running;
  bool is_time_known_ = false;  // Raft has been given the time of this turn
  TurnQueue* turns_ = nullptr;
  SteadyState steady_;
  std::optional<Instant> time_of_jobs_;
  Executor& executor_;
  CompletionQueue completions_;
  Events events_;
  Raft raft_;
  const ClusterId cluster_;
  DeadlineHold deadline_hold_;
  const Term term_at_start_;
  const Index last_index_at_start_;
  std::unique_ptr<const Error> failure_;
  std::pair<NodeId, std::string> refusal_;
  const NodeOptions options_;
  const NodePolicy policy_ = policy_of(options_);
};

template <class Input>
void Runtime::guard_routine(Input input) {
  if (!runs()) return;
  const bool knew_time = is_time_known_;
  try {
    update_time();
    input();
    if (!knew_time && !is_turn_due()) forget_own_time();  // the next input may come much later
  } catch (const std::exception& e) {
    fail_node({ErrorCode::failed, std::string("internal invariant violated: ") + e.what()}, ErrorCode::failed);
  } catch (...) {
    fail_node({ErrorCode::failed, "internal invariant violated: unknown exception"}, ErrorCode::failed);
  }
}

}  // namespace keel
