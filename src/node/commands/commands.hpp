#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "keel/raft/ring.hpp"
#include "node/state/completion_queue.hpp"
#include "node/state/deadlines.hpp"

namespace keel {

// The commands that this node has appended for its own callers while it was the leader. Each waits until an applied
// entry decides its outcome.
//
// A command at index i of term t can never apply once an entry of another term is applied at i, or an entry of a later
// term at a lower index: terms never decrease within a log, so no log with that entry can contain the command after it.
// For example, a command at index 7 of term 2 is discarded when an entry of term 3 is applied at index 5. Every new
// leader first commits an entry of its own term, so the outcome is known soon. Truncation alone proves nothing (C-16b),
// and neither does losing leadership: the command keeps waiting.
class Commands {
 public:
  struct Waiting {
    LogPosition position;
    Completion<Applied> done;  // empty once the command is answered; it is removed later
    Context context;
    std::optional<Instant> deadline;
  };

  void add(Waiting&& command);
  [[nodiscard]] std::size_t size() const { return live_; }

  // The context of the command at `position` if it is waiting; otherwise null.
  [[nodiscard]] Context context_at(LogPosition position);

  // Called for every applied entry, in order. `reply` is null for entries that have none.
  void applied(LogPosition position, Reply* reply, CompletionQueue& completions);

  void expire(Instant now, CompletionQueue& completions);
  [[nodiscard]] std::optional<Instant> next_deadline() const { return deadlines_.next(); }

  // Ends all commands: those after `last_issued`, which are in no log, with `unsent`, and the others with `unknown`.
  void end_all(LogPosition last_issued, const Error& unsent, const Error& unknown, CompletionQueue& completions);

  // Number of items held, including answered commands. For tests that look for leaks.
  [[nodiscard]] std::size_t items_held() const { return waiting_.size() + displaced_.size() + deadlines_.size(); }

 private:
  Waiting* find(LogPosition position);
  void complete(Waiting& command, LogPosition position, Reply* reply, CompletionQueue& completions);
  void release(Waiting& command);
  void remove_answered();

  Ring<Waiting> waiting_;                    // ascending by index and by term
  std::multimap<Index, Waiting> displaced_;  // commands at whose index this node has appended a newer one
  Deadlines<LogPosition> deadlines_;
  std::size_t live_ = 0;  // commands that are not answered yet
  Term applied_term_;
  bool has_had_context_ = false;
};

}  // namespace keel
