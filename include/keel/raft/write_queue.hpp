#pragma once

#include <optional>

#include "keel/base/time.hpp"
#include "keel/raft/output.hpp"
#include "keel/raft/ring.hpp"

namespace keel {

// The writes of one Raft: the pending batch, and the issued writes that are not durable yet.
class WriteQueue {
 public:
  void save(HardState state);
  void append(const Entry& entry);
  // Removes entries from the pending batch. If the store was already given some of them, the batch also truncates
  // there.
  void truncate_from(Index index);
  // Replaces the whole log by an empty one after `base`.
  void reset_to(const LogBase& base);
  void compact_to(const LogBase& base) { pending_.compact_to = base; }
  void start_at(Index last) { pending_last_ = issued_last_ = last; }

  // The write that makes everything requested so far durable; 0 if everything is durable already.
  [[nodiscard]] WriteId gate();
  // The same for the hard state only.
  [[nodiscard]] WriteId hard_state_gate() const { return hard_state_write_ > written_ ? hard_state_write_ : WriteId(); }

  [[nodiscard]] std::optional<Write> issue(Instant now);
  // The same without moving the write.
  void issue_into(std::optional<Write>& write, Instant now);
  // Takes back the memory of a completed write for the next one.
  void reuse(std::vector<Entry>&& memory);
  void release_memory() {
    spare_.shrink_to_fit();
    if (issued_.empty()) issued_ = {};
  }
  // Returns the last durable index: the last index of write `id`, but below every truncation that is not durable yet.
  // So a late notification never covers entries that were overwritten since (H42; see docs/internals/hazards.md).
  Index written(WriteId id, Instant now);

  [[nodiscard]] bool has_pending() const { return awaited_ || !pending_.empty(); }
  [[nodiscard]] WriteId last_issued() const { return next_.previous(); }
  // Since when the log store works on its current write: it was issued then, or the one before it became durable.
  [[nodiscard]] std::optional<Instant> current_since() const;
  // The time before `now` does not count for the current write.
  void restart_clock(Instant now);

  bool operator==(const WriteQueue& other) const;

  // A write that the log store has not reported as durable yet.
  struct Issued {
    WriteId id;
    Index last;
    std::optional<Index> rewritten_from;  // this write removes earlier entries from here on
    Instant since;                        // see `current_since`
    bool operator==(const Issued&) const = default;
  };
  [[nodiscard]] const Ring<Issued>& outstanding() const { return issued_; }

 private:
  WriteBatch pending_;
  std::vector<Entry> spare_;  // empty: memory for the next batch
  bool awaited_ = false;      // a message waits for the pending batch: issue it even if it turns out empty
  WriteId next_ = WriteId(1);
  WriteId written_;
  WriteId hard_state_write_;
  Index pending_last_;  // end of the log once the pending batch is written
  Index issued_last_;   // end of the log once all issued writes are written
  Ring<Issued> issued_;
  std::size_t last_batch_ = 0;  // number of entries in the last write, to reserve memory for the next
};

}  // namespace keel
