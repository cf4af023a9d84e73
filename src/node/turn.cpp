#include "node/impl.hpp"

namespace keel {

void Node::Impl::wake() {
  if (pump_posted_ || in_turn_ || state() == NodeState::stopped) return;
  pump_posted_ = true;
  executor().post([this, weak = alive()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    pump_posted_ = false;
    pump();
  });
}

// Commands submitted from inside completions are handled in a second turn at once. They are sent together with the
// commit notices of the first: one write per peer instead of two.
void Node::Impl::pump() {
  if (state() == NodeState::stopped) return;
  run_turn();
  if (runs() && raft().has_output()) run_turn();
  guard([this] { jobs_.outbox.flush(); });
  forget_time();
  if (!completions().empty() || !events().empty() || (runs() && jobs_.have_more())) wake();
  arm_timer();
  if (woken_ && !raft().is_asleep()) std::exchange(woken_, nullptr)();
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
  cancel_timer();
  wake();
  return true;
}

void Node::Impl::run_turn() {
  in_turn_ = true;
  guard([this] { do_work(); });
  in_turn_ = false;
  jobs_.end_turn();
  events().deliver();
  completions().run();
  guard([this] { jobs_.restorer.restore_if_due(); });
}

void Node::Impl::do_work() {
  forget_time();
  update_time();  // time may have passed since the turn's first input
  jobs_.outbox.release();
  jobs_.messenger.send_queued();
  if (!runs()) return;
  if (raft().is_asleep() && !jobs_.are_idle()) raft().wake();
  jobs_.reader.ask_raft();
  do {
    jobs_.output.carry_out();
    if (runs()) jobs_.run_between_batches();
    if (runs()) jobs_.machine_history.tell_machine();
    if (runs()) jobs_.machine_feed.apply();
  } while (runs() && raft().has_output());
  jobs_.run();
  if (runs() && raft().is_asleep() && jobs_.progress.is_hung()) raft().wake();  // the peers must learn of the hang
}

// Arms a single timer for the earliest deadline. A timer that is already armed for an earlier time is kept: its turn
// finds nothing to do, and arms the next timer.
void Node::Impl::arm_timer() {
  if (!runs()) return;
  const std::optional<Instant> next = earliest(raft().next_deadline(), jobs_.next_deadline());
  if (!next || (timer_ != TimerId() && timer_at_ <= *next)) return;
  cancel_timer();
  timer_at_ = *next;
  timer_ = executor().at(*next, while_running([this] {
    timer_ = TimerId();
    pump();
  }));
}

}  // namespace keel
