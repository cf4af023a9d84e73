#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <utility>

#include "keel/wire/envelope.hpp"
#include "runtime/machine/session_numbers.hpp"

namespace keel {

// Keeps the order of each session's commands, by what the leader appends.
//
// A command is early unless each number from its floor up to its own was appended in this term. An entry is committed
// only with all entries before it, and a session's table executes no number twice, and none below a floor that it has
// seen. So when a command is executed, each lower number was executed already or never will be.
//
//   appended 5 6     8 with floor 5 is early     8 with floor 8 is not: its caller has given up 7
//
// What the table has from earlier terms is not needed, because a caller repeats its commands from its floor. So a new
// leader need not wait until it has applied its log, and the rule changes nothing that is replicated: it holds at every
// format level, for the commands that ask for it.
class AppendOrder {
 public:
  [[nodiscard]] bool is_early(Term term, const Envelope& envelope) const {
    const SessionSequence sequence(envelope.sequence);
    if (envelope.session == 0 || !sequence.is_ordered() || sequence.number() == sequence.floor()) return false;
    const auto found = next_.find(envelope.session);
    return term != term_ || found == next_.end() || sequence.number() > found->second.number;
  }
  // Whether the command that an early one waits for was refused for lack of space.
  [[nodiscard]] bool waits_for_space(Term term, const Envelope& envelope) const {
    const auto found = next_.find(envelope.session);
    return term == term_ && found != next_.end() && found->second.lacks_space;
  }

  void refused_for_space(Term term, const Envelope& envelope) {
    if (envelope.session != 0 && !is_early(term, envelope)) next_of(term, envelope.session).lacks_space = true;
  }
  void appended(Term term, EntryKind kind, const Envelope& envelope) {
    if (envelope.session == 0) return;
    const SessionSequence sequence(envelope.sequence);
    if (kind == EntryKind::session) {
      next_.erase(envelope.session);
    } else if (sequence.is_ordered()) {
      Next& next = next_of(term, envelope.session);
      next = {.number = std::max(next.number, sequence.number() + 1)};
    }
  }

 private:
  struct Next {
    std::uint64_t number = 0;  // one above the highest that was appended
    bool lacks_space = false;
  };
  // Forgetting is safe, and costs each busy session one round trip.
  static constexpr std::size_t max_sessions = 1u << 16;

  Next& next_of(Term term, std::uint64_t session) {
    if (std::exchange(term_, term) != term || next_.size() > max_sessions) next_.clear();
    return next_[session];
  }

  Term term_;
  std::unordered_map<std::uint64_t, Next> next_;  // by session
};

}  // namespace keel
