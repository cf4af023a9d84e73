#pragma once

#include <cstddef>
#include <map>

#include "keel/raft/message.hpp"

namespace keel {

// The append requests, or their remainders, whose first entry has no data here or follows such an entry. A request
// beyond the limits is dropped, and the leader sends it again.
class HeldAppends {
 public:
  struct Held {
    Message message;
    std::size_t bytes = 0;
    [[nodiscard]] const Entries& entries() const { return std::get<AppendRequest>(message.body).entries; }
  };

  // Holds a request. A repeated request replaces the earlier one only if it is larger.
  void hold(Message message);
  // Drops the requests whose sender does not lead any more.
  void drop_before(Term term);
  void clear();
  [[nodiscard]] bool holds(LogPosition position) const;
  [[nodiscard]] bool empty() const { return held_.empty(); }
  // The held requests, by the index before their first entry.
  [[nodiscard]] const std::map<Index, Held>& all() const { return held_; }

  // The next three functions require that a request is held.
  [[nodiscard]] Index first_previous() const { return held_.begin()->first; }
  [[nodiscard]] const Entry& first_entry() const { return held_.begin()->second.entries().front(); }
  [[nodiscard]] Message take_first() { return take(held_.begin()); }

  // The limits match how much a leader sends without an acknowledgement.
  static constexpr std::size_t max_held = 64;
  static constexpr std::size_t max_held_bytes = 32u << 20;

 private:
  Message take(std::map<Index, Held>::iterator at);

  std::map<Index, Held> held_;
  std::size_t held_bytes_ = 0;
};

}  // namespace keel
