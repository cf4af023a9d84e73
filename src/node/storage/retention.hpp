#pragma once

#include <cstdint>
#include <vector>

#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/holds.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

struct RetentionNeeds {
  Runtime& node;
  const LogStore& log;
  const Holds& holds;
  const Applier& applier;
  const MachineStack& stack;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Decides how much of the log stays for named consumers although a snapshot could replace it: from the first entry that
// a consumer needs, but at most the last `max_held_log_bytes`. A machine on disk holds some entries too: if a snapshot
// ends in entries that the machine does not see, the log must still continue the machine's state, or the next start
// would have to replace it.
//
// The log can then begin between two snapshots. So this class keeps what Raft forgets about applied entries: their
// configurations, and at marks between them the bytes and the time.
class Retention : private RetentionNeeds {
 public:
  // The node applies no entry up to `covered`, which its own state has. `time`: at the log's base.
  Retention(const RetentionNeeds& needs, Index covered, WallTime time);

  // Call this for each applied entry, before Raft hears of it.
  void applied(const Entry& entry);
  [[nodiscard]] bool has_ever_held() const { return holds.latest_entry() != Index(); }
  // Whether a named consumer needs the entry.
  [[nodiscard]] bool is_needed(Index entry) const { return holds.first_needed().value_or(entry.next()) <= entry; }
  // A request to keep the entries from `first` on, but only the last `max_bytes` of them.
  struct Need {
    std::optional<Index> first;
    std::uint64_t max_bytes = 0;
  };
  // The base up to which the log may be compacted, if a snapshot allows it up to `wanted`. The result may be the log's
  // current base.
  [[nodiscard]] LogBase limit(const LogBase& wanted, const Need& of_peers) const;

 private:
  struct Mark {
    Index index;
    std::uint64_t bytes = 0;  // the running total of entry sizes up to `index`; only differences matter
    WallTime time;
  };

  [[gnu::cold]] void keep_configuration(const Entry& entry);
  [[gnu::cold]] void add_mark(const Entry& entry);
  void begin_at(Index index, WallTime time);
  void forget_compacted();
  [[nodiscard]] Need need_of_machine() const;
  [[nodiscard]] Index earliest_base_within(Index last, std::uint64_t max_bytes) const;
  [[nodiscard]] Index base_for(const Need& need, Index wanted) const;

  Configurations configurations_;  // from the first mark to `last_`
  std::vector<Mark> marks_;        // never empty
  Mark last_;                      // the last applied entry; without a time
};

}  // namespace keel
