#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "keel/port/session_machine.hpp"

namespace keel {

// The client's part of a session: which of its commands wait for a reply.
class SessionNumbers {
 public:
  // The next command's number; nullopt if the oldest unanswered command is more than `max_session_window` back.
  [[nodiscard]] std::optional<std::uint64_t> begin() {
    if (!waiting_.empty() && next_ - *waiting_.begin() > max_session_window) return std::nullopt;
    return *waiting_.insert(waiting_.end(), next_++);
  }
  void end(std::uint64_t number) { waiting_.erase(number); }
  // SubmitOptions::sequence for a command that waits.
  [[nodiscard]] std::uint64_t sequence_of(std::uint64_t number) const {
    return session_sequence(number, *waiting_.begin());
  }

 private:
  std::uint64_t next_ = 1;
  std::set<std::uint64_t> waiting_;
};

}  // namespace keel
