#include "keelkv/server/write_admission.hpp"

#include <algorithm>
#include <utility>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

void WriteWindow::did_not_fit(std::size_t bytes) {
  writes_.was_full = writes_.was_full || !writes_.fits(1);
  bytes_.was_full = bytes_.was_full || !bytes_.fits(bytes);
}

void WriteWindow::submitted(std::uint64_t write, std::size_t bytes, Instant now, std::uint64_t steps) {
  if (!timed_) {
    timed_ = {.write = write, .since = now, .alone = writes_.used == 0};
    for (Measure* const measure : {&bytes_, &writes_}) {
      measure->peak = 0;
      measure->was_full = false;
    }
  }
  bytes_.add(bytes);
  writes_.add(1);
  if (steps > 0) steps_by_write_[write] += steps;
  steps_ += steps;
}

void WriteWindow::answered(std::uint64_t write, std::size_t bytes, Instant now, bool succeeded, std::size_t writes) {
  bytes_.used -= bytes;
  writes_.used -= writes;
  if (const auto found = steps_by_write_.find(write); found != steps_by_write_.end()) {
    steps_ -= found->second;
    steps_by_write_.erase(found);
  }
  if (!timed_ || timed_->write != write) return;
  const Timed timed = *std::exchange(timed_, std::nullopt);
  if (!succeeded) return;
  const Duration took = now - timed.since;
  // The baseline latency falls immediately and rises slowly: a single slow write means little.
  if (timed.alone) alone_takes_ = std::min(took, (3 * alone_takes_ + took) / 4);
  for (Measure* const measure : {&bytes_, &writes_})
    measure->adapt(took > alone_takes_ + longest_wait);
}

void WriteWindow::Measure::add(std::size_t more) {
  used += more;
  peak = std::max(peak, used);
}

void WriteWindow::Measure::adapt(bool waited_too_long) {
  if (waited_too_long) {
    allowed = std::min(allowed, peak) / 2;
  } else if (was_full) {
    allowed *= 2;
  } else if (peak < allowed / 4) {
    allowed /= 2;
  }
  allowed = std::min(std::max(allowed, least), most);
}

WriteAdmissionQueue::WriteAdmissionQueue(KvServer& server, WriteWindow window) : server_(server), window_(window) {}

WriteAdmissionQueue::~WriteAdmissionQueue() {
  if (timer_) server_.executor().cancel(*timer_);
}

bool WriteAdmissionQueue::admits(KvConnection& connection, std::size_t bytes, std::uint64_t steps) {
  const std::size_t weight = bytes + steps / WriteTurn::steps_per_byte;
  WriteTurn& turn = connection.write_turn;
  const bool is_next = line_.empty() || line_.begin()->first == turn.place;
  if (is_next) turn.may_pass = std::max(WriteTurn::bytes, weight);
  const bool fits = window_.fits(bytes) && window_.fits_steps(steps) && (is_next || passed_ < most_passed);
  if (fits && turn.may_pass >= weight) {
    turn.may_pass -= weight;
    passed_ = is_next ? 0 : passed_ + weight;
    leave(turn);
    return true;
  }
  if (!fits) window_.did_not_fit(bytes);
  if (turn.place != 0) return false;
  turn.place = ++last_place_;
  turn.ends = server_.deadline();
  line_.emplace(turn.place, &connection);
  await_end();
  return false;
}

void WriteAdmissionQueue::submitted(std::uint64_t write, std::size_t bytes, std::uint64_t steps, Instant now) {
  window_.submitted(write, bytes, now, steps);
}

void WriteAdmissionQueue::answered(std::uint64_t write, std::size_t bytes, bool succeeded, std::size_t writes) {
  window_.answered(write, bytes, server_.executor().now(), succeeded, writes);
  call_next();
}

void WriteAdmissionQueue::leave(WriteTurn& turn) {
  if (turn.place == 0) return;
  const auto waiting = line_.extract(std::exchange(turn.place, 0));  // this may be the last reference to the connection
  call_next();
}

void WriteAdmissionQueue::call_next() {
  if (!line_.empty() && !server_.stopping()) server_.touched(*line_.begin()->second);
}

// One timer is enough, because the first in line has waited longest.
void WriteAdmissionQueue::await_end() {
  if (timer_ || line_.empty()) return;
  const Instant ends = server_.replica().deadline_hold().end_of(line_.begin()->second->write_turn.ends);
  timer_ = server_.executor().at(ends, [this] {
    timer_.reset();
    refuse_late();
    await_end();
  });
}

void WriteAdmissionQueue::refuse_late() {
  const Instant expired = server_.replica().deadline_hold().expired_at(server_.executor().now());
  while (!line_.empty() && line_.begin()->second->write_turn.ends <= expired) {
    const boost::intrusive_ptr late = line_.begin()->second;
    leave(late->write_turn);
    late->refuse_late_write();
  }
}

}  // namespace keelkv
