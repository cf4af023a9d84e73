#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/raft/configuration.hpp"
#include "keel/raft/entry.hpp"

namespace keel {

// Numbers the writes of one Raft, starting at 1. Write n is durable only when all earlier writes are.
using WriteId = Ordinal<struct WriteTag>;

// The state that a server must not lose (Raft, Figure 2). Both fields are always written together.
struct HardState {
  Term term;
  NodeId vote{};  // `nobody`: has not voted in `term`
  bool operator==(const HardState&) const = default;
};

// The position before a log's first entry: a snapshot covers everything up to it. Index 0 if nothing was compacted. The
// other fields are what the dropped entries contained for Raft and the node.
struct LogBase {
  LogPosition position;
  WallTime time{};                                     // the log's time at `position`; 0: none was recorded
  std::shared_ptr<const Genesis> genesis;              // null only if nothing was ever written
  std::shared_ptr<const Configuration> configuration;  // the configuration in force at `position`
};

// An ordered change to the store. Everything that changes a log goes through a WriteBatch. Its members take effect
// in the order in which they are declared.
struct WriteBatch {
  std::optional<HardState> hard_state;
  std::optional<LogBase> reset_to;     // drop the whole log and continue after this position (a snapshot was installed)
  std::optional<Index> truncate_from;  // drop this entry and all later ones
  std::vector<Entry> entries;          // append these; the first directly follows the end of the log
  // Entries up to this position are in a snapshot and may be deleted. `open` then reports this as Recovered::base.
  std::optional<LogBase> compact_to;
  // Replaces the node's notes: a few bytes about itself and its peers that must survive a restart. At most
  // max_notes_bytes.
  std::optional<std::vector<std::byte>> notes = {};
  [[nodiscard]] bool empty() const {
    return !hard_state && !reset_to && !truncate_from && entries.empty() && !compact_to && !notes;
  }
  void clear() {
    hard_state.reset();
    reset_to.reset();
    truncate_from.reset();
    entries.clear();
    compact_to.reset();
    notes.reset();
  }
};

inline constexpr std::size_t max_notes_bytes = 96u << 10;

// The end of a log that the store cut off when it opened, because the last write was incomplete. Normal after a power
// cut.
struct TornTail {
  std::string file;
  std::uint64_t offset = 0;  // where the log ends now
  std::uint64_t bytes = 0;   // length of the incomplete write
  Index first;               // entries from here on may have been in it; none of them was ever reported durable
  bool operator==(const TornTail&) const = default;
};

// Stands for the end of a log that a joining node has not heard of yet: later than every position.
inline constexpr LogPosition unknown_end{Term(std::uint64_t{1} << 63), Index(std::uint64_t{1} << 63)};

// Whether a log has everything that its node may have acknowledged, up to Recovered::acknowledged.
enum class LogEnd : std::uint8_t {
  certain,
  torn,  // probably: it ends as after an interrupted write, which some damage cannot be told from
  lost,  // damage has destroyed the end, and nothing shows how far the log reached
};

// A node may have acknowledged entries of `term`, or of earlier terms, that it knows nothing about. Its votes then do
// not show that a candidate has all committed entries: see src/core/raft/doubt.cpp.
struct Doubt {
  LogEnd end = LogEnd::certain;
  Term term;
  explicit operator bool() const { return end != LogEnd::certain; }
  bool operator==(const Doubt&) const = default;
};

// LogEnd::lost as a position for Recovered::acknowledged: after every entry of `term`, and before all of later terms.
[[nodiscard]] inline LogPosition end_of_term(Term term) { return {term.next(), Index()}; }
[[nodiscard]] inline bool is_end_of_term(LogPosition at) { return at.term != Term() && at.index == Index(); }

// What a store found when it opened: all that Raft needs to know about a log without reading its entries.
struct Recovered {
  HardState hard_state;
  LogBase base;
  std::vector<TermRun> terms;         // of the entries after the base, ascending; adjacent runs differ in term
  std::vector<Entry> configurations;  // the genesis and configuration entries after the base, ascending
  Index last;                         // the last entry's index; the base's if the log is empty
  std::vector<IndexRange> untrusted;  // entries that existed but are damaged; disjoint, ascending
  // The highest entry that this node may have acknowledged. Higher than `last` only if damage destroyed the end of the
  // log: the node then votes for nobody whose log ends before this position, and does not lead before it has it again.
  LogPosition acknowledged;
  std::vector<std::byte> notes = {};  // the last notes written; empty if there are none
  std::optional<TornTail> torn_tail = {};
  // Set by a store that is not sure of the log's end, with the term of `hard_state`. The evidence is gone after the
  // next write, so the caller of Raft::make keeps Raft::doubt durably, and passes it here again. A Node does so in its
  // notes.
  Doubt doubt = {};
  // Not set by stores: what the caller has recorded for Raft::limit_promises. Unset: the log's settings must tell.
  std::optional<Duration> longest_promise = {};

  // The peers in the directory's file `peers-forgotten`. A Node adds them to NodeOptions::forget.
  std::vector<NodeId> forget = {};
};

}  // namespace keel
