#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "keel/raft/write.hpp"

namespace keel::check {

// The durable state that a node finds after a power cut.
struct Disk {
  HardState hard_state;
  LogBase base;                // a durable snapshot has everything up to here
  std::vector<Entry> entries;  // after the base
  LogPosition acknowledged{};  // set when entries are lost: the highest position that was durable before

  void write(const WriteBatch& batch) { write_torn(batch, batch.entries.size() + 2); }
  // Writes only the first `parts` parts of the batch, in this order: hard state, reset or truncation, then each entry.
  // A compaction is part of the last one.
  void write_torn(const WriteBatch& batch, std::size_t parts);
  void compact(const LogBase& to);
  void lose_last();
  [[nodiscard]] Index last() const { return base.position.index + entries.size(); }
  [[nodiscard]] std::optional<Term> term_at(Index index) const;
  [[nodiscard]] Recovered recover() const;
};

}  // namespace keel::check
