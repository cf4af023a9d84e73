#pragma once

#include <cstddef>
#include <vector>

#include "keel/port/completion.hpp"
#include "keel/raft/write.hpp"

namespace keel {

// Batches that are written as one record. The record is in the log completely or not at all, so entries that a later
// batch of the group truncates are not written.
class WriteGroup {
 public:
  explicit WriteGroup(std::uint64_t number) : number(number) {}

  // Notes take effect last, so nothing can be added after them.
  void add(WriteBatch more, Completion<void> done);
  // Whether the group needs a record in the log: always, unless it has only notes.
  [[nodiscard]] bool has_record() const;

  const std::uint64_t number;
  WriteBatch batch;
  std::vector<Completion<void>> dones;
  std::size_t bytes = 0;  // framed size of all entries added, including truncated ones
};

}  // namespace keel
