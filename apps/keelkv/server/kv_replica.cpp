#include "keelkv/server/kv_replica.hpp"

#include <utility>

#include "keelkv/server/user_edit.hpp"
#include "node/node_internals.hpp"

namespace keelkv {

void LeaderWaitQueue::wait(Instant ends, Call call) {
  calls_.push_back({ends, std::move(call)});
  if (calls_.size() == 1) await_end();
}

// The waiting calls run in a later task, because the node is still inside the turn that has found the leader. New calls
// queue after them.
void LeaderWaitQueue::leader_known() {
  if (calls_.empty()) return;
  executor_.cancel(timer_);
  timer_ = executor_.at(executor_.now(), [this] {
    timer_ = {};
    for (Waiting& each : std::exchange(calls_, {}))
      each.call(true);
  });
}

void LeaderWaitQueue::await_end() {
  timer_ = executor_.at(calls_.front().ends, [this] {
    timer_ = {};
    end_late();
  });
}

void LeaderWaitQueue::end_late() {
  while (!calls_.empty() && calls_.front().ends <= executor_.now()) {
    Call late = std::move(calls_.front().call);
    calls_.pop_front();
    late(false);
  }
  if (!calls_.empty() && timer_ == TimerId()) await_end();
}

namespace {

std::unexpected<Error> no_leader(const Node& node) { return fail(ErrorCode::no_leader, node.status().why_no_leader); }

}  // namespace

NodeReplica::NodeReplica(Node& node, Guard& guard, AccessEditor& editor, Executor& executor)
    : node_(node), guard_(guard), editor_(editor), executor_(executor), line_(executor) {
  saves_.last = executor.wall_now();
  node.add_observer(*this);
  editor.set_policy(complete_user_change, default_user);
}

void NodeReplica::submit(ByteView command, std::shared_ptr<ReplyTarget> target, SubmitDeadlines deadlines,
                         Completion<Applied> done) {
  const Instant deadline = deadlines.for_result;
  if (!must_wait()) {
    // A write that was authorized by this leader's access list must not reach a later leader.
    const Raft& raft = node_.raft();
    const auto term = raft.role() == RoleName::leader ? std::optional(raft.term()) : std::nullopt;
    return node_.submit(command, {.context = std::move(target), .expected_term = term, .deadline = deadline},
                        std::move(done));
  }
  line_.wait(deadlines.for_leader,
             [this, bytes = std::vector(command.begin(), command.end()), target = std::move(target), deadline,
              done = std::move(done)](bool leader_known) mutable {
               if (!leader_known) return done(no_leader(node_));
               node_.submit(bytes, {.context = std::move(target), .deadline = deadline}, std::move(done));
             });
}

bool NodeReplica::may_read_again(ErrorCode code, Term began, Instant deadline) const {
  const bool is_election = code == ErrorCode::leadership_lost ||
                           (code == ErrorCode::no_leader && (must_wait() || node_.raft().term() != began));
  return is_election && may_find_leader_ && executor_.now() < deadline;
}

// Only a read that waits for a leader is repeated. Another one would fail again at once, in a busy loop.
void NodeReplica::read(const ReadOptions& options, Completion<Index> done) {
  const bool needs_leader = options.level == ReadLevel::linearizable || options.level == ReadLevel::lease;
  if (!needs_leader || !options.deadline) return node_.read(options, std::move(done));
  read_once(options, [this, options, term = node_.raft().term(), done = std::move(done)](Result<Index> result) mutable {
    if (!result && may_read_again(result.error().code, term, *options.deadline)) return read(options, std::move(done));
    done(std::move(result));
  });
}

void NodeReplica::read_once(const ReadOptions& options, Completion<Index> done) {
  if (!must_wait()) return node_.read(options, std::move(done));
  line_.wait(*options.deadline, [this, options, done = std::move(done)](bool leader_known) mutable {
    if (!leader_known) return done(no_leader(node_));
    node_.read(options, std::move(done));
  });
}

// The waiting command has not been submitted, so every error is mapped to a code whose outcome is `not_appended`.
void NodeReplica::confirm_list(Instant deadline, Completion<Index> done) {
  read_once({.deadline = deadline},
            [this, deadline, term = node_.raft().term(), done = std::move(done)](Result<Index> result) mutable {
              if (result) {
                confirmed_term_ = term;
                return done(std::move(result));
              }
              const ErrorCode code = result.error().code;
              if (may_read_again(code, term, deadline)) return confirm_list(deadline, std::move(done));
              if (code == ErrorCode::failed) result.error() = node_.status().not_ready.value_or(result.error());
              if (outcome_of(result.error().code) != Outcome::not_appended) result.error().code = ErrorCode::no_leader;
              done(std::move(result));
            });
}

void NodeReplica::defer_commit_notices(bool defers) { NodeInternals::defer_commit_notices(node_, defers); }

keel::DeadlineHold& NodeReplica::deadline_hold() { return NodeInternals::deadline_hold(node_); }

std::uint32_t NodeReplica::format_level() const {
  const Configurations& known = node_.raft().configurations();
  return known.current_index() <= node_.raft().commit() ? known.current()->format_level : 1;
}

ListState NodeReplica::list_state() const {
  if (has_incomplete_list(node_)) return ListState::incomplete;
  if (must_wait()) return ListState::leaderless;
  const Raft& raft = node_.raft();
  if (raft.role() == RoleName::leader) return ListState::leads;
  // Asks Raft, as forwarding does. Events, and so the Guard's list, follow only at the end of the node's next turn.
  const bool has_users = !raft.configurations().current()->access.users.empty();
  return confirmed_term_ == raft.term() && !has_users ? ListState::follows : ListState::unconfirmed;
}

void NodeReplica::on_event(const Event& event) {
  if (std::holds_alternative<SnapshotSaved>(event.what)) {
    saves_ = {.count = saves_.count + 1, .last = executor_.wall_now()};
  } else if (std::holds_alternative<SnapshotFailed>(event.what)) {
    saves_.last_failed = true;
  } else if (std::holds_alternative<NodeFailed>(event.what) || std::holds_alternative<NodeStopped>(event.what) ||
             std::holds_alternative<LeftCluster>(event.what)) {
    may_find_leader_ = false;
    line_.leader_known();  // releases the waiting calls, which then get the node's own error
  } else if (leader() != nobody) {
    may_find_leader_ = true;
    line_.leader_known();
  }
}

}  // namespace keelkv
