// Runs a node's turns. turn_kind.hpp decides how much each one does.
#include "core/base/assert.hpp"
#include "node/impl.hpp"
#include "node/prefetch.hpp"
#include "runtime/port/simulated_thread.hpp"

namespace keel {

inline void Node::Impl::prefetch() {
  __builtin_prefetch(&pump_posted_);
  __builtin_prefetch(&woken_);
  __builtin_prefetch(&jobs_);
  prefetch_for_replication(*this, jobs_);
}

// The node is loaded into the processor's cache while the other node has its turn.
void Node::Impl::before_input_among(TurnQueue& turns, Input input) {
  if (!turns.would_run_newest(this)) return;
  prefetch();
  if (input == Input::heartbeat) prefetch_for_heartbeat(jobs_);
  if (input == Input::other_message && raft().role() == RoleName::follower) prefetch_for_appending(jobs_);
  if (!in_turn_) turns.run_newest(this);
}

void Node::Impl::before_command() {
  if (turns() == nullptr || is_turn_due()) return;
  prefetch();
  prefetch_for_command(jobs_);
}

void Node::Impl::request_turn() {
  input_ = TurnInput::other;
  request_short_turn();
}

void Node::Impl::request_short_turn() {
  if (pump_posted_ || in_turn_ || state() == NodeState::stopped) return;
  pump_posted_ = true;
  if (turns() != nullptr) return turns()->add(*this);
  executor().post([this, weak = alive()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    take_turn(false);
  });
}

// A TurnQueue does not keep the node alive meanwhile, because a host destroys no node from inside a callback.
void Node::Impl::take_turn(bool follows_input) {
  pump_posted_ = false;
  if (!follows_input) forget_own_time();  // time may have passed since the turn's first input
  pump();
}

// Commands submitted from inside completions are handled in a second turn at once. They are sent together with the
// commit notices of the first: one write per peer instead of two.
void Node::Impl::pump() {
  if (state() == NodeState::stopped) return;
  Work work = run_turn();
  if (work == Work::jobs && runs() && raft().has_output()) {
    forget_time();
    work = run_turn();
  }
  guard_routine([this] { jobs_.outbox.flush(); });
  if (work == Work::jobs || !steady().holds() || is_timer_outdated()) return plan_next_turn();
  forget_own_time();
  if (work == Work::output) arm_timer(jobs_.submitter.next_deadline());
}

// Sets the facts that `turn_kind` reads.
inline void Node::Impl::plan_next_turn() {
  forget_time();  // the state machine or a caller may have taken long
  if (!completions().empty() || !events().empty() || (runs() && jobs_.have_more())) request_turn();
  if (!steady().holds() && steady().may_begin() && runs() && jobs_.are_steady())
    steady().begin(jobs_.deadline_of_skipped());
  if (runs()) arm_timer(jobs_.next_deadline());
  if (steady().holds() && timer_ != TimerId()) jobs_rest_until_ = std::min(timer_at_, jobs_.rest_until());
  if (woken_ && !raft().is_asleep()) std::exchange(woken_, nullptr)();
}

// Sleeping cancels the timer. The next turn arms a new one only if a job has a deadline. A node without its state
// sleeps only as one that cannot catch up for now.
bool Node::Impl::sleep(Task woken, std::optional<Index> missing) {
  if (!runs() || in_turn_ || woken_ || !jobs_.are_idle(missing.has_value())) return false;
  sleeps_lagging_ = missing.has_value();
  sleeps_with_state_ = jobs_.restorer.has_state();
  if (!sleeps_with_state_ && !missing) return false;
  guard([&] { missing ? raft().sleep_while_lagging() : raft().sleep(); });
  if (!raft().is_asleep()) return false;
  woken_ = std::move(woken);
  if (missing) jobs_.catch_up = {};
  jobs_.catch_up.leader_committed(missing.value_or(raft().commit()), true, now());
  jobs_.output.release_memory();
  jobs_.applier.release_memory();
  completions().release_memory();
  events().release_memory();
  steady().release_memory();
  jobs_.outbox.release_memory();
  cancel_timer();
  wake();
  return true;
}

Node::Impl::Work Node::Impl::run_turn() {
  Work work = Work::jobs;
  in_turn_ = true;
  guard_routine([&] { work = do_work(); });
  if (checks_invariants_) [[unlikely]]
    guard_routine([this] { jobs_.check_invariants(); });
  set_time_of_jobs(std::nullopt);
  in_turn_ = false;
  if (work != Work::jobs) return work;
  jobs_rest_until_ = Instant::min();
  jobs_.end_turn();
  if ((!steady().holds() || is_report_due_) && readiness_watcher_) report_readiness();
  events().deliver();
  completions().run();
  if (!steady().holds()) {
    guard_routine([this] { jobs_.restorer.restore_if_due(); });
    checks_invariants_ = checks_invariants_ || SimulatedThread::is_current();
  }
  return work;
}

inline TurnKind Node::Impl::turn_kind() {
  return kind_of_turn({.input = input_,
                       .is_steady = steady().holds() && runs(),
                       .now = raft().now(),
                       .jobs_rest_until = jobs_rest_until_,
                       .steady_until = steady().deadline()});
}

Node::Impl::Work Node::Impl::do_work() {
  jobs_.outbox.release();
  const TurnKind kind = turn_kind();
  if (kind == TurnKind::replication) return replicate();
  input_ = TurnInput::replication;
  if (kind == TurnKind::full && steady().holds()) {
    KEEL_ASSERT(jobs_rest_until_ <= steady().deadline().value_or(Instant::max()), "no job rests past its deadline");
    steady().end();
  }
  jobs_.messenger.send_queued();
  if (!runs()) return Work::jobs;
  if (raft().is_asleep() && (!jobs_.are_idle(sleeps_lagging_) || jobs_.restorer.has_state() != sleeps_with_state_))
    raft().wake();
  jobs_.reader.ask_raft();
  jobs_.output.carry_out();
  apply_and_run_jobs();
  return Work::jobs;
}

// The turn grows if Raft's output gives the jobs work, such as entries to apply.
inline Node::Impl::Work Node::Impl::replicate() {
  const bool has_output = !raft().skip_empty_output();
  if (has_output) jobs_.output.carry_out();
  if ((has_output && turn_kind() != TurnKind::replication) || !jobs_.stay_at_rest()) {
    apply_and_run_jobs();
    return Work::jobs;
  }
  set_time_of_jobs(raft().now());
  jobs_.end_short_turn(has_output);
  return has_output ? Work::output : Work::none;
}

void Node::Impl::apply_and_run_jobs() {
  if (turns() != nullptr && jobs_.applier.has_more()) prefetch_for_applying(jobs_);
  while (true) {
    if (runs() && !steady().holds()) jobs_.run_between_batches();
    if (runs() && !steady().holds()) jobs_.machine_history.tell_machine();
    if (runs()) jobs_.machine_feed.apply();
    if (!runs() || !raft().has_output()) break;
    jobs_.output.carry_out();
  }
  run_jobs();
  // The peers must learn that the machine hangs or has failed.
  if (runs() && raft().is_asleep() && (jobs_.progress.is_hung() || jobs_.state.is_broken())) raft().wake();
}

// Applying may have taken long. The jobs of a steady turn need no exact time: they only look for expired calls.
void Node::Impl::run_jobs() {
  if (steady().holds() && !jobs_.stay_steady()) steady().end();
  set_time_of_jobs(steady().holds() ? raft().now() : executor().now());
  jobs_.run();
  set_time_of_jobs(std::nullopt);
}

// Whether the timer would soon wake a host's node in vain. Among thousands of nodes such a turn waits long for memory, so
// it is cheaper to move the timer while the node is in the processor's cache.
inline bool Node::Impl::is_timer_outdated() {
  if (turns() == nullptr || !is_timer_for_raft_ || timer_ == TimerId()) return false;
  const RaftOptions& times = raft().options();
  return timer_at_ < raft().now() + (times.election_timeout / 2) &&
         raft().next_deadline() > timer_at_ + (times.heartbeat_interval / 4);
}

// Arms a single timer for the earliest deadline. A timer that is already armed for an earlier time is usually kept: its
// turn finds nothing to do, and arms the next timer.
void Node::Impl::arm_timer(std::optional<Instant> of_jobs) {
  if (!runs()) return;
  const std::optional<Instant> next = earliest(raft().next_deadline(), of_jobs);
  if (!next || (timer_ != TimerId() && timer_at_ <= *next && !is_timer_outdated())) return;
  cancel_timer();
  is_timer_for_raft_ = next != of_jobs;
  timer_at_ = *next;
  jobs_rest_until_ = std::min(jobs_rest_until_, *next);
  timer_ = executor().at(*next, routine_while_running([this] {
    if (turns() != nullptr) {
      prefetch();
      prefetch_for_heartbeat(jobs_);
    }
    timer_ = TimerId();
    input_ = TurnInput::other;
    is_report_due_ = true;
    forget_time();
    pump();
  }));
}

}  // namespace keel
