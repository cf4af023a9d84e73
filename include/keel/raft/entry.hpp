#pragma once

#include <cstdint>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"

namespace keel {

// What an entry contains. Raft itself only interprets `genesis` and `configuration`; it stores, replicates and delivers
// all other kinds, known or not. The values are part of the disk and wire formats.
enum class EntryKind : std::uint8_t {
  genesis = 1,     // index 1 of every log: cluster name, first members, constants (`Genesis`)
  term_start = 2,  // a new leader's first entry; committing it commits the entries of earlier terms (Raft, section 8)
  configuration = 3,  // the members; in force as soon as it is appended (`Configuration`)
  command = 4,        // for the state machine
  session = 5,        // opens or closes a client session
  check = 6,          // members compare their states at this entry; from format level 2 on
  timer = 7,          // a timer of the state machine fires (Command::schedule); likewise
  hold = 8,           // a named consumer of the log says which entries it still needs; likewise
  split = 9,          // a group of a keel::Host gives part of its state to a new one
  application = 128,  // this value and above belong to the application
};

// Only Raft creates entries of these kinds.
[[nodiscard]] constexpr bool is_for_raft(EntryKind kind) {
  return kind == EntryKind::genesis || kind == EntryKind::term_start || kind == EntryKind::configuration;
}
// Kinds that callers may submit.
[[nodiscard]] constexpr bool is_for_machine(EntryKind kind) {
  return kind == EntryKind::command || kind == EntryKind::session || kind == EntryKind::split ||
         kind >= EntryKind::application;
}
// Kinds that state machines receive.
[[nodiscard]] constexpr bool reaches_machine(EntryKind kind) {
  return is_for_machine(kind) || kind == EntryKind::timer;
}

// A replicated log entry. Cheap to copy: copies share the payload.
struct Entry {
  Index index;
  Term term;
  EntryKind kind = EntryKind::command;
  Payload payload;

  bool operator==(const Entry&) const = default;
};

// The entries `first` to `last`, both included; empty if last < first.
struct IndexRange {
  Index first;
  Index last;

  [[nodiscard]] bool empty() const { return last < first; }
  // The first `count` entries, or all if there are fewer.
  [[nodiscard]] IndexRange first_few(std::size_t count) const {
    return !empty() && last - first >= count ? IndexRange{first, (first + count).previous()} : *this;
  }
  bool operator==(const IndexRange&) const = default;
};

// An index and the term of the entry there. Comparing the last positions of two logs tells which is more up to date:
// the higher term wins, then the longer log (Raft, section 5.4.1).
struct LogPosition {
  Term term;
  Index index;

  auto operator<=>(const LogPosition&) const = default;
};

// A run of entries of one term: it starts at `first` and ends before the next run.
struct TermRun {
  Index first;
  Term term;

  bool operator==(const TermRun&) const = default;
};

}  // namespace keel
