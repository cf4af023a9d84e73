// The numbers of a session's commands.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "core/raft/bytes.hpp"
#include "keel/port/session_machine.hpp"

namespace keel {

// A caller that wants its order kept numbers its commands from here. Release 0.6 takes these for ordinary numbers, so
// the request for order needs no format level.
inline constexpr std::uint64_t first_ordered_number = std::uint64_t{1} << 47;

// A full disk refuses a new session sooner than a command that frees space. So a caller whose session is refused offers
// its commands without one, and with this sequence. The leader accepts such a command only while it refuses ordinary ones.
inline constexpr std::uint64_t only_to_free_space = UINT64_MAX;

// The parts of an Envelope::sequence.
class SessionSequence {
 public:
  explicit constexpr SessionSequence(std::uint64_t sequence)
      : number_(sequence >> 16), distance_(sequence & max_session_window) {}

  [[nodiscard]] constexpr bool is_valid() const { return number_ > distance_; }
  [[nodiscard]] constexpr bool is_ordered() const { return number_ >= first_ordered_number; }
  [[nodiscard]] constexpr std::uint64_t number() const { return number_; }
  // The lowest number for which the caller still waits. No lower one is executed after this command.
  [[nodiscard]] constexpr std::uint64_t floor() const { return number_ - distance_; }

 private:
  std::uint64_t number_;
  std::uint64_t distance_;
};

// Which of a session's numbers were executed, from its floor on. Commands that come in order need only two numbers.
// Those of release 0.6 may leave gaps, and the numbers after a gap take a bit each.
//
//   floor 5, executed 5 6 9     `next_` is 7, and `ahead_` has 9
class ExecutedNumbers {
 public:
  [[nodiscard]] std::uint64_t floor() const { return floor_; }
  // Whether `add` can take this number.
  [[nodiscard]] bool is_in_window(std::uint64_t number) const {
    return number >= floor_ && number - floor_ <= max_session_window;
  }
  // The next two take only numbers in the window.
  [[nodiscard]] bool contains(std::uint64_t number) const { return number < next_ || is_ahead(number); }
  void add(std::uint64_t number);
  // Does nothing unless `floor` is higher.
  void raise_floor(std::uint64_t floor);

  // All but the floor: u64 the lowest number that was not executed, u16 count, and for each executed number above it
  // u16 the distance. Invalid bytes make `in` fail.
  void save(ByteWriter& out) const;
  void load(ByteReader& in);

 private:
  static constexpr std::size_t window = max_session_window + 1;

  [[nodiscard]] bool is_ahead(std::uint64_t number) const { return ahead_ != nullptr && (*ahead_)[number % window]; }
  void advance_to(std::uint64_t number);

  std::uint64_t floor_ = 1;
  std::uint64_t next_ = 1;                      // all from the floor up to here were executed, and this one was not
  std::unique_ptr<std::bitset<window>> ahead_;  // by number modulo the window; null if there is no gap
  std::uint16_t count_ahead_ = 0;
};

}  // namespace keel
