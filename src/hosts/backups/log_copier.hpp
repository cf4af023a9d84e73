#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "hosts/formats/records.hpp"
#include "hosts/log/group_stores.hpp"
#include "keel/raft/log.hpp"
#include "keel/storage/memory_snapshot_store.hpp"

namespace keel::multi {

// The stores of a replica, in memory, and changed so that this host is the only voter.
struct LogCopy {
  WriteBatch log;  // the first write to an empty store
  std::optional<SnapshotImage::Snapshot> snapshot;
  LogPosition last;
};

// Reads a replica's newest intact snapshot, and the entries after it. The replica may go on writing, or may have
// failed. Lives on the host's executor.
class LogCopier {
 public:
  struct Wish {
    NodeId self;
    GroupId group;
    Index last;  // as BackupOptions::last_index
    // Whether the child's state may leave the copy. Otherwise the split is left out.
    std::function<bool(const Origin& child)> has_child;
    // The copy begins before this entry, if the replica still has a state that old.
    std::optional<Index> omitted_split;
  };

  // `log` must have the group.
  LogCopier(shared::SharedLog& log, Wish wish);

  // `done` may run at once, and may destroy this object. Errors: `corrupt`, `compacted`, `no_data`, `io`; `not_found`
  // if the replica has changed its stores meanwhile.
  void start(Completion<LogCopy> done);

 private:
  [[nodiscard]] Result<void> inspect();
  void try_next_snapshot();
  void read_snapshot(SnapshotImage::Snapshot& snapshot);
  void begin_at(LogBase base);
  void read_entries();
  [[nodiscard]] Result<Entry> carry_over(const Entry& entry);
  [[nodiscard]] Configuration alone(Configuration configuration) const;
  [[nodiscard]] Index copied() const { return base_.position.index + entries_.size(); }
  void finish();
  void give_up(Error why) { std::exchange(done_, nullptr)(std::unexpected(std::move(why))); }

  const Wish wish_;
  shared::GroupLog log_;
  shared::GroupSnapshots snapshots_;
  Completion<LogCopy> done_;

  Recovered found_;
  Log terms_{found_};                     // of `found_`
  std::vector<SnapshotInfo> candidates_;  // oldest first
  Index last_;
  std::uint64_t founding_ = 0;
  std::uint32_t format_level_ = 1;
  bool has_omitted_split_ = false;

  std::optional<SnapshotImage::Snapshot> snapshot_;
  LogBase base_;
  std::vector<Entry> entries_;
};

}  // namespace keel::multi
