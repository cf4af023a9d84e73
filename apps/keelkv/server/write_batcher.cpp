#include "keelkv/server/write_batcher.hpp"

#include <utility>

namespace keelkv {

void WriteBatcher::wait(Task resume) {
  waiting_.push_back(std::move(resume));
  if (state_ == State::in_flight && waiting_.size() == most_writes) timer_.after({}, [this] { release(); });
}

void WriteBatcher::submitted(bool is_batched) {
  ++writes_;
  if (!is_batched || is_holding() || longest_wait_ == Duration()) return;
  ++clients_;
  if (std::exchange(state_, State::filling) == State::idle) executor_.post([this] { end_filling(); });
}

void WriteBatcher::end_filling() {
  state_ = State::idle;
  if (std::exchange(clients_, 0) < least_clients || writes_ == 0 || writes_ > most_writes) return;
  state_ = State::in_flight;
  unanswered_ = writes_;
  timer_.after(longest_wait_, [this] { release(); });
  on_change_(true);
}

// The posted task runs after the replies have been sent.
void WriteBatcher::answered() {
  --writes_;
  if (state_ != State::in_flight || --unanswered_ > 0) return;
  state_ = State::collecting;
  timer_.cancel();
  executor_.post([this] { collect(waiting_.size(), 0, executor_.now() + longest_wait_); });
}

// The event loop reads a socket up to two turns after its bytes have arrived.
void WriteBatcher::collect(std::size_t waiting_before, unsigned quiet_turns, Instant until) {
  constexpr unsigned most_quiet_turns = 2;
  quiet_turns = waiting_.size() == waiting_before ? quiet_turns + 1 : 1;
  if (quiet_turns > most_quiet_turns || waiting_.size() >= most_writes || executor_.now() >= until) return release();
  executor_.post([this, waiting = waiting_.size(), quiet_turns, until] { collect(waiting, quiet_turns, until); });
}

void WriteBatcher::release() {
  state_ = State::idle;
  on_change_(false);
  for (Task& resume : std::exchange(waiting_, {}))
    resume();
}

}  // namespace keelkv
