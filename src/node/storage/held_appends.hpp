#pragma once

#include <cstddef>
#include <map>

#include "keel/raft/message.hpp"

namespace keel {

// The append requests, or the rests of them, whose first entry has no data here or follows such an entry. What does not fit is
// dropped, and the leader sends it again.
class HeldAppends {
 public:
  struct Held {
    Message message;
    std::size_t bytes = 0;
    [[nodiscard]] const Entries& entries() const { return std::get<AppendRequest>(message.body).entries; }
  };

  // A repeated request replaces the one before, unless it has less.
  void hold(Message message);
  // Drops those whose sender does not lead any more.
  void drop_before(Term term);
  void clear();
  [[nodiscard]] bool holds(LogPosition position) const;
  [[nodiscard]] bool empty() const { return held_.empty(); }
  // By the index before their first entry.
  [[nodiscard]] const std::map<Index, Held>& all() const { return held_; }

  // These require a request.
  [[nodiscard]] Index first_previous() const { return held_.begin()->first; }
  [[nodiscard]] const Entry& first_entry() const { return held_.begin()->second.entries().front(); }
  [[nodiscard]] Message take_first() { return take(held_.begin()); }

  // As much as a leader sends ahead.
  static constexpr std::size_t max_held = 64;
  static constexpr std::size_t max_held_bytes = 32u << 20;

 private:
  Message take(std::map<Index, Held>::iterator at);

  std::map<Index, Held> held_;
  std::size_t held_bytes_ = 0;
};

}  // namespace keel
