#include "keelkv/server/write_line.hpp"

#include <algorithm>
#include <utility>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

WriteLine::WriteLine(KvServer& server, WriteWindow window) : server_(server), window_(window) {}

WriteLine::~WriteLine() {
  if (timer_) server_.executor().cancel(*timer_);
}

bool WriteLine::admits(KvConnection& connection, std::size_t bytes, std::uint64_t steps) {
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

void WriteLine::submitted(std::uint64_t write, std::size_t bytes, std::uint64_t steps, Instant now) {
  window_.submitted(write, bytes, now, steps);
}

void WriteLine::answered(std::uint64_t write, std::size_t bytes, bool succeeded) {
  window_.answered(write, bytes, server_.executor().now(), succeeded);
  call_next();
}

void WriteLine::leave(WriteTurn& turn) {
  if (turn.place == 0) return;
  const auto waiting = line_.extract(std::exchange(turn.place, 0));  // this may be the last reference to the connection
  call_next();
}

void WriteLine::call_next() {
  if (!line_.empty() && !server_.stopping()) server_.touched(*line_.begin()->second);
}

// One timer is enough, because the first in line has waited longest.
void WriteLine::await_end() {
  if (timer_ || line_.empty()) return;
  timer_ = server_.executor().at(line_.begin()->second->write_turn.ends, [this] {
    timer_.reset();
    refuse_late();
    await_end();
  });
}

void WriteLine::refuse_late() {
  const Instant now = server_.executor().now();
  while (!line_.empty() && line_.begin()->second->write_turn.ends <= now) {
    const boost::intrusive_ptr late = line_.begin()->second;
    leave(late->write_turn);
    late->refuse_late_write();
  }
}

}  // namespace keelkv
