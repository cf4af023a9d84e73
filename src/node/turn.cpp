#include "node/impl.hpp"

namespace keel {
namespace {

void prefetch(const void* begin, std::size_t bytes) {
  constexpr std::size_t cache_line = 64;
#pragma GCC unroll 32
  for (std::size_t offset = 0; offset < bytes; offset += cache_line)
    __builtin_prefetch(static_cast<const char*>(begin) + offset);
}

}  // namespace

// Among a thousand busy nodes, each has left the processor's cache since its last turn. So it is loaded while the other
// node has its turn.
void Node::Impl::before_input() {
  if (turns_ == nullptr || in_turn_ || !turns_->would_run_newest(this)) return;
  prefetch(this, sizeof *this);
  turns_->run_newest(this);
}

void Node::Impl::request_turn() {
  has_only_confirmations_ = false;
  request_short_turn();
}

void Node::Impl::request_short_turn() {
  if (pump_posted_ || in_turn_ || state() == NodeState::stopped) return;
  pump_posted_ = true;
  if (turns_ != nullptr) return turns_->add(*this);
  executor().post([this, weak = alive()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    take_turn(false);
  });
}

// A TurnQueue does not keep the node alive meanwhile, because a host destroys no node from inside a callback.
void Node::Impl::take_turn(bool follows_input) {
  pump_posted_ = false;
  if (!follows_input) forget_time();  // time may have passed since the turn's first input
  pump();
}

// Commands submitted from inside completions are handled in a second turn at once. They are sent together with the
// commit notices of the first: one write per peer instead of two.
void Node::Impl::pump() {
  if (state() == NodeState::stopped) return;
  const bool is_short = run_short_turn();
  has_only_confirmations_ = true;
  if (!is_short) run_turn();
  if (runs() && raft().has_output()) {
    forget_time();
    run_turn();
  }
  guard_routine([this] { jobs_.outbox.flush(); });
  forget_time();
  if (is_short && steady().holds()) return;
  if (!completions().empty() || !events().empty() || (runs() && jobs_.have_more())) request_turn();
  if (!steady().holds() && steady().may_begin() && runs() && jobs_.are_steady())
    steady().begin(jobs_.deadline_of_skipped());
  arm_timer();
  if (woken_ && !raft().is_asleep()) std::exchange(woken_, nullptr)();
}

// Half of the turns of a busy node only release an acknowledgement, or note one that commits nothing. The timer is due no
// later than any deadline. Returns false if the turn has other work.
bool Node::Impl::run_short_turn() {
  if (!has_only_confirmations_ || !steady().holds() || timer_ == TimerId()) return false;
  bool is_over = false;
  in_turn_ = true;
  guard_routine([&] {
    jobs_.outbox.release();
    is_over = has_only_confirmations_ && steady().holds() && runs() && raft().now() < timer_at_ &&
              jobs_.wait_for_raft() && raft().skip_empty_output();
  });
  in_turn_ = false;
  if (is_over) jobs_.end_short_turn();
  return is_over;
}

// Sleeping cancels the timer. The next turn arms a new one only if a job has a deadline.
bool Node::Impl::sleep(Task woken, std::optional<Index> missing) {
  if (!runs() || in_turn_ || woken_ || !jobs_.are_idle()) return false;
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

void Node::Impl::run_turn() {
  in_turn_ = true;
  guard_routine([this] { do_work(); });
  set_time_of_jobs(std::nullopt);
  in_turn_ = false;
  jobs_.end_turn();
  events().deliver();
  completions().run();
  if (!steady().holds()) guard_routine([this] { jobs_.restorer.restore_if_due(); });
}

void Node::Impl::do_work() {
  if (steady().holds() && raft().now() >= steady().deadline().value_or(Instant::max())) steady().end();
  jobs_.outbox.release();
  jobs_.messenger.send_queued();
  if (!runs()) return;
  if (raft().is_asleep() && !jobs_.are_idle()) raft().wake();
  jobs_.reader.ask_raft();
  do {
    jobs_.output.carry_out();
    if (runs() && !steady().holds()) jobs_.run_between_batches();
    if (runs() && !steady().holds()) jobs_.machine_history.tell_machine();
    if (runs()) jobs_.machine_feed.apply();
  } while (runs() && raft().has_output());
  run_jobs();
  if (runs() && raft().is_asleep() && jobs_.progress.is_hung()) raft().wake();  // the peers must learn of the hang
}

// Applying may have taken long. The jobs of a steady turn need no exact time: they only look for expired calls.
void Node::Impl::run_jobs() {
  if (steady().holds() && !jobs_.stay_steady()) steady().end();
  set_time_of_jobs(steady().holds() ? raft().now() : executor().now());
  jobs_.run();
  set_time_of_jobs(std::nullopt);
}

// Arms a single timer for the earliest deadline. A timer that is already armed for an earlier time is kept: its turn
// finds nothing to do, and arms the next timer.
void Node::Impl::arm_timer() {
  if (!runs()) return;
  const std::optional<Instant> next = earliest(raft().next_deadline(), jobs_.next_deadline());
  if (!next || (timer_ != TimerId() && timer_at_ <= *next)) return;
  cancel_timer();
  timer_at_ = *next;
  timer_ = executor().at(*next, routine_while_running([this] {
    timer_ = TimerId();
    forget_time();
    pump();
  }));
}

}  // namespace keel
