#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "keel/raft/entry.hpp"
#include "keel/raft/ring.hpp"
#include "keel/raft/write.hpp"

namespace keel {

// Raft's view of the log: the term of every entry after the base, stored as runs, and the newest entries themselves, up
// to a memory limit. Older entries are only in the store.
class Log {
 public:
  Log() = default;
  explicit Log(const Recovered& recovered);
  // An empty log after `base`, which a snapshot covers.
  explicit Log(LogPosition base);

  [[nodiscard]] LogPosition base() const { return base_; }
  [[nodiscard]] Index first() const { return base_.index.next(); }
  [[nodiscard]] LogPosition last() const { return {last_term_, last_}; }
  // The last index that is durable on this node.
  [[nodiscard]] Index stable() const { return stable_; }
  // The term of the entry at `index`, or of the base; nullopt outside the log.
  [[nodiscard]] std::optional<Term> term_at(Index index) const {
    if (index > last_) return std::nullopt;
    if (!terms_.empty() && index >= terms_.back().first) return last_term_;
    return earlier_term_at(index);
  }
  [[nodiscard]] bool has(LogPosition position) const { return term_at(position.index) == position.term; }
  // The last entry at or before `from` whose term is at most `term`; the base if there is none.
  [[nodiscard]] LogPosition last_not_above(Index from, Term term) const;
  [[nodiscard]] const std::vector<TermRun>& terms() const { return terms_; }

  void append(Entry&& entry);
  void truncate_from(Index index);
  // Forgets the entries up to `base`, which is in the log.
  void compact_to(LogPosition base);
  // Entries up to `index` are durable. The caller must have accounted for truncations (see WriteQueue::written).
  void set_stable(Index index);

  // The entries in memory: from `cache_first` to the end.
  [[nodiscard]] Index cache_first() const { return last_ + 1 - entries_.size(); }
  [[nodiscard]] std::size_t cache_bytes() const { return cache_bytes_; }
  [[nodiscard]] std::span<const Entry> cached(IndexRange range, std::size_t max_bytes, std::size_t max_entries) const;
  // Drops the oldest entries from memory, up to and including `up_to`, until the rest fits in `limit` bytes.
  void evict(Index up_to, std::size_t limit);

  bool operator==(const Log&) const = default;

  // What an entry counts towards memory limits and flow control.
  static std::size_t cost(const Entry& entry) { return entry.payload.size() + entry_overhead; }
  static constexpr std::size_t entry_overhead = 64;
  // How many of the first entries cost at most `max_bytes`; at least one.
  static std::size_t fitting(std::span<const Entry> entries, std::size_t max_bytes);

 private:
  [[nodiscard]] std::optional<Term> earlier_term_at(Index index) const;

  LogPosition base_;
  Index last_;
  Term last_term_;
  Index stable_;
  std::vector<TermRun> terms_;
  Ring<Entry, 8> entries_;  // an append ends where this wraps, so a smaller one would take more messages
  std::size_t cache_bytes_ = 0;
};

}  // namespace keel
