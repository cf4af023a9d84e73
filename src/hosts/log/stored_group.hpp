#pragma once

#include <map>
#include <utility>
#include <vector>

#include "hosts/log/run_index.hpp"

namespace keel::shared {

// What the shared log has of one group. Writing and replaying both go through `apply`, so that they agree.
//
// A replay may begin in the middle of a group's life. The state is then meaningless until the replay reaches a summary,
// and the places of what was copied forward. So `apply` takes any change in any state.
class StoredGroup {
 public:
  using Pieces = std::map<std::pair<Index, std::uint64_t>, PlacedPiece>;  // by snapshot and offset

  // `batch` is the first entry of the batch that has the change. `size` is the size of the encoded change.
  void apply(const Change& change, Index batch, std::size_t size);
  // The same as `apply` of the Change that `append` stands for, in a group that has been replayed to its end.
  void apply(const Append& append);
  void prefetch() const {
    __builtin_prefetch(terms_.data());
    runs_.prefetch_end();
  }
  void cast_doubt() { has_doubt_ = true; }
  // Forgets the pieces of snapshots that were never completed.
  void drop_unfinished();

  [[nodiscard]] Change summary(GroupId group) const;
  // The first entry of the batch with the group's newest summary; 0 if there is no summary.
  [[nodiscard]] Index summarized_at() const { return summarized_at_; }
  // Error: `corrupt`.
  [[nodiscard]] Result<Recovered> recovered() const;

  [[nodiscard]] ByteView label() const { return label_; }
  [[nodiscard]] const HardState& hard_state() const { return hard_state_; }
  [[nodiscard]] IndexRange entries() const { return {base_.position.index.next(), last_}; }
  [[nodiscard]] Index last() const { return last_; }
  [[nodiscard]] LogPosition last_position() const {
    return {terms_.empty() ? base_.position.term : terms_.back().term, last_};
  }
  // 0 if the log does not have this entry.
  [[nodiscard]] Term term_at(Index entry) const;
  [[nodiscard]] const std::vector<SnapshotInfo>& snapshots() const { return snapshots_; }
  [[nodiscard]] const SnapshotInfo* snapshot_at(Index index) const;
  // The frame of entry 1; empty if the entry was compacted.
  [[nodiscard]] ByteView first_frame() const {
    return configurations_.empty() || configurations_.front().index != Index(1)
               ? ByteView()
               : ByteView(configurations_.front().frame);
  }
  // Null if no place is known.
  [[nodiscard]] const PlacedRun* run_with(Index entry) const { return runs_.find(entry); }
  [[nodiscard]] const PlacedPiece* piece_with(Index snapshot, std::uint64_t offset) const;
  [[nodiscard]] auto runs() const { return runs_.all(); }
  [[nodiscard]] const Pieces& pieces() const { return pieces_; }

  // Generous estimates of disk space: `log_bytes` for the entries, and `live_bytes` for a copy of the whole group.
  [[nodiscard]] std::uint64_t log_bytes() const { return log_bytes_; }
  [[nodiscard]] std::uint64_t live_bytes() const { return log_bytes_ + snapshot_bytes_ + summary_bytes_; }

 private:
  void change_log(const Change& change);
  void change_snapshots(const Change& change);
  void truncate_from(Index first);
  void compact_to(const LogBase& base);
  void place(const PlacedRun& run);
  void unplace(IndexRange range);
  void drop_pieces(Index snapshot);

  // An append uses only this first block of members.
  Index last_;
  std::vector<TermRun> terms_;
  RunIndex runs_;
  std::uint64_t log_bytes_ = 0;

  std::vector<std::byte> label_;
  HardState hard_state_;
  LogBase base_;
  std::vector<ConfigurationFrame> configurations_;
  std::vector<std::byte> notes_;
  std::vector<SnapshotInfo> snapshots_;  // oldest first
  bool has_doubt_ = false;               // see Head::casts_doubt; the group's next notes clear the doubt
  Index summarized_at_;
  Pieces pieces_;
  std::uint64_t snapshot_bytes_ = 0;
  std::uint64_t summary_bytes_ = 0;
};

using StoredGroups = std::map<GroupId, StoredGroup>;

}  // namespace keel::shared
