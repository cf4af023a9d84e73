#pragma once

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <ranges>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "keel/raft/ring.hpp"
#include "runtime/machine/session_numbers.hpp"

namespace keel {

// The caller's part of a session: numbers its commands, and says which of them to send next. A Replica and a Client both
// use it. `Call` is the owner's record of a command.
//
// A leader appends a command only after all that come before it (AppendOrder), so commands are sent in runs that begin
// with the oldest. The first attempt that fails ends the run. The next run begins when no attempt is left in flight, and
// with a few commands, so waiting for a leader costs the same however many commands wait.
//
//   sent 1 2 3 4 5     3 is refused, and so 4 and 5 are     1 and 2 are answered     the next run sends 3 4 5 6
//
// A command that was sent and has ended leaves a gap, which costs a round trip: the run stops there until the floor can
// pass it. So a command gets its number only at its first attempt, and the owner names it by a ticket. The numbers do
// not start again in a renewed session, because its first command raises the floor.
template <class Call>
class SessionOrder {
 public:
  using Ticket = std::uint64_t;  // counts the commands from 1
  // The commands in flight at the beginning of a run, unless the last run got further. Each answer allows one more.
  static constexpr std::size_t few = 16;

  Ticket add(Call call) {
    slots_.push_back({.call = std::move(call), .ticket = ++last_ticket_, .state = State::unsent});
    ++size_;
    return last_ticket_;
  }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] Ticket last_ticket() const { return last_ticket_; }
  [[nodiscard]] bool has_sent() const { return in_flight_ > 0; }
  [[nodiscard]] bool has_unsent() const { return size_ > in_flight_; }
  [[nodiscard]] bool is_oldest(Ticket ticket) const { return !empty() && slots_.front().ticket == ticket; }
  // False for a command that is in flight, or has ended.
  [[nodiscard]] bool is_unsent(Ticket ticket) const {
    const std::size_t place = place_of(ticket);
    return place < slots_.size() && slots_[place].ticket == ticket && slots_[place].state == State::unsent;
  }
  // The commands that are not in flight, oldest first.
  [[nodiscard]] std::vector<Ticket> unsent() const {
    std::vector<Ticket> tickets;
    for (std::size_t place = 0; place < slots_.size(); ++place) {
      if (slots_[place].state == State::unsent) tickets.push_back(slots_[place].ticket);
    }
    return tickets;
  }
  // The oldest of them that has this ticket or a later one.
  [[nodiscard]] std::optional<Ticket> first_unsent(Ticket from) const {
    for (std::size_t place = place_of(from); place < slots_.size(); ++place) {
      if (slots_[place].state == State::unsent) return slots_[place].ticket;
    }
    return std::nullopt;
  }
  [[nodiscard]] Call& at(Ticket ticket) { return slots_[place_of(ticket)].call; }

  // The command that may be sent now.
  [[nodiscard]] std::optional<Ticket> next() {
    if (!has_unsent()) return std::nullopt;
    if (in_flight_ == 0) {
      is_run_over_ = false;
      return cursor_ = slots_.front().ticket;
    }
    if (is_run_over_ || (in_flight_ >= window_ && !is_stuck())) return std::nullopt;
    if (is_stuck()) cursor_ = std::max(cursor_, offered_);
    std::size_t place = place_of(cursor_);
    for (; place < slots_.size() && slots_[place].state != State::unsent; ++place)
      cursor_ = slots_[place].ticket + 1;
    if (place == slots_.size()) return std::nullopt;
    const std::uint64_t number = slots_[place].number != 0 ? slots_[place].number : next_number_;
    if (number - floor() > max_session_window || (number != last_sent_ + 1 && !is_stuck())) return std::nullopt;
    return cursor_ = slots_[place].ticket;
  }
  // Notes an attempt of the `next` command, and returns its SubmitOptions::sequence.
  std::uint64_t send(Ticket ticket) {
    Slot& slot = slots_[place_of(ticket)];
    KEEL_ASSERT(ticket == cursor_ && slot.state == State::unsent, "commands are sent in the order that `next` gives");
    slot.state = State::sent;
    if (slot.number == 0) slot.number = next_number_++;
    last_sent_ = slot.number;
    ++in_flight_;
    offered_ = std::max(offered_, ++cursor_);
    return session_sequence(slot.number, floor());
  }
  // The attempt has failed for this reason, and the command is to be sent again.
  void repeat(Ticket ticket, ErrorCode why) {
    Slot& slot = slots_[place_of(ticket)];
    KEEL_ASSERT(slot.ticket == ticket && slot.state == State::sent, "each attempt ends once");
    slot.state = State::unsent;
    --in_flight_;
    if (!std::exchange(is_run_over_, true)) window_ = std::max<std::uint64_t>(few, slot.number - floor());
    if (!is_oldest(ticket)) return;
    refusals_ = why == ErrorCode::overloaded ? refusals_ + 1 : 0;
    if (std::has_single_bit(refusals_)) offered_ = 0;
  }
  // Removes a command that has its answer, or is given up. The floor passes it once the commands before it have ended.
  Call end(Ticket ticket, bool is_answered) {
    Slot& slot = slots_[place_of(ticket)];
    KEEL_ASSERT(slot.ticket == ticket && slot.state != State::ended, "each command ends once");
    if (is_answered) ++window_;
    if (is_answered && is_oldest(ticket)) {
      is_run_over_ = is_run_over_ || is_stuck();  // such a run has left commands out
      refusals_ = 0;
    }
    if (std::exchange(slot.state, State::ended) == State::sent) --in_flight_;
    --size_;
    Call call = std::move(slot.call);
    remove_ended();
    return call;
  }

 private:
  enum class State : std::uint8_t { ended, unsent, sent };
  struct Slot {
    Call call = {};
    Ticket ticket = 0;
    std::uint64_t number = 0;  // 0 before the first attempt
    State state = State::ended;
  };

  // Only while a command is in flight.
  [[nodiscard]] std::uint64_t floor() const { return slots_.front().number; }
  // The oldest command may lack disk space, and a later one may free some. Only the leader knows that, and it lets such
  // a command pass. So each run then has the oldest command and those that the leader has not seen yet. All are offered
  // again whenever the number of refusals has doubled.
  [[nodiscard]] bool is_stuck() const { return refusals_ >= 2; }

  // The first slot with this ticket or a later one. Tickets are consecutive unless ended slots were removed.
  [[nodiscard]] std::size_t place_of(Ticket ticket) const {
    const std::size_t guess = slots_.empty() ? 0 : ticket - slots_.front().ticket;
    if (guess < slots_.size() && slots_[guess].ticket == ticket) return guess;
    const auto places = std::views::iota(std::size_t{0}, slots_.size());
    const auto is_before = [&](std::size_t place) { return slots_[place].ticket < ticket; };
    return static_cast<std::size_t>(std::ranges::partition_point(places, is_before) - places.begin());
  }
  // Ended commands must not pile up behind one with a long timeout.
  void remove_ended() {
    while (!slots_.empty() && slots_.front().state == State::ended)
      slots_.pop_front();
    if (slots_.size() <= (2 * size_) + few) return;
    for (std::size_t left = slots_.size(); left > 0; --left) {
      Slot slot = std::move(slots_.front());
      slots_.pop_front();
      if (slot.state != State::ended) slots_.push_back(std::move(slot));
    }
  }

  Ring<Slot> slots_;      // by ticket; the first has not ended
  std::size_t size_ = 0;  // the commands that have not ended
  std::size_t in_flight_ = 0;
  Ticket last_ticket_ = 0;
  std::uint64_t next_number_ = first_ordered_number;

  // The run.
  Ticket cursor_ = 0;            // it continues here
  std::uint64_t last_sent_ = 0;  // a number
  std::uint64_t window_ = max_session_window + 1;
  bool is_run_over_ = false;

  std::uint64_t refusals_ = 0;  // of the oldest commands in a row, as `overloaded`
  Ticket offered_ = 0;          // the leader has seen the commands before this one
};

// The id in the reply to an entry that has opened a session.
[[nodiscard]] inline std::uint64_t session_id_in(std::string_view reply) {
  std::uint64_t id = 0;
  std::from_chars(reply.data(), reply.data() + reply.size(), id);
  return id;
}

// The error of a command that was not applied, because a later one has passed it.
[[nodiscard]] inline Error passed_by_deletion_error() {
  return {ErrorCode::overloaded,
          "the disks had no space for this command, and a later one that frees space has passed it; submit it again"};
}

// What the caller is told of a command whose last attempt has failed. `is_uncertain`: an earlier attempt may have been
// applied.
[[nodiscard]] inline Error final_session_error(Error last, bool is_uncertain) {
  // Only a leader raises the floor above a command whose caller still waits.
  if (!is_uncertain) return last.code == ErrorCode::exists ? passed_by_deletion_error() : last;
  if (outcome_of(last.code) == Outcome::unknown && last.code != ErrorCode::not_found && last.code != ErrorCode::exists)
    return last;
  return {ErrorCode::leadership_lost, "an earlier attempt may have been applied; " + last.message};
}

}  // namespace keel
