#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hosts/log/stopped_log.hpp"
#include "hosts/log/stored_group.hpp"
#include "stores/storage/wal/parity_disk.hpp"

namespace keel::shared {

// Finds the entries of a shared log by their frames, whichever files and record heads are lost. Blocks, and writes
// nothing.
class EntrySearch {
 public:
  struct Found {
    Index index;
    File* file = nullptr;
    std::uint32_t offset = 0;  // of the payload
    std::uint32_t bytes = 0;
    bool is_head = false;
    bool is_intact = false;
    bool was_restored = false;  // parity has restored some bytes of the frame
  };

  EntrySearch(ParityDisk& disk, const LogIdentity& owner) : disk_(disk), owner_(owner) {}

  // Errors: `io`.
  [[nodiscard]] Result<void> run();
  void drop_from(Index first);

  // The entries that were found, by ascending index and perhaps with gaps.
  [[nodiscard]] const std::vector<Found>& entries() const { return entries_; }
  // Null if the entry was not found.
  [[nodiscard]] const Found* find(Index index) const;
  // The payload, which may be damaged; empty if the entry was not found. Errors: `io`.
  [[nodiscard]] Result<std::vector<std::byte>> read(Index index);
  // The newest base that the log was compacted to.
  [[nodiscard]] Index base() const { return base_; }

 private:
  void search(File& file, ByteView bytes);
  [[nodiscard]] std::size_t take_record_head(ByteView bytes, std::uint64_t salt);
  [[nodiscard]] std::size_t take_frame(File& file, std::size_t offset, ByteView bytes);

  ParityDisk& disk_;
  const LogIdentity owner_;
  std::vector<std::unique_ptr<File>> files_;
  std::vector<Found> entries_;
  Index base_{1};
};

// What is left of one group.
struct SurveyedGroup {
  StoredGroup stored;                    // has an empty label if the label is lost
  std::optional<SnapshotInfo> snapshot;  // the newest intact snapshot
  LogBase base;                          // of `snapshot`; without one, of the log
  Index readable_until;                  // the entries after `base` are intact up to here
  bool has_damage = false;               // an entry or a snapshot is damaged
  bool was_restored = false;             // parity has restored some of the group's bytes
  // Some heads are lost, and they may have had changes of this group.
  bool may_lack_changes = false;

  [[nodiscard]] LogPosition start() const { return base.position; }
};

// Reads all of the shared log in a stopped host's directory, however damaged it is. Blocks, and writes nothing.
class LogSurvey {
 public:
  // `host` is the owner of the directory.
  LogSurvey(Disk& directory, const LogIdentity& host) : log_(directory, host) {}

  // Damage is no error. Errors: `io`, `locked`, `wrong_version`, `wrong_cluster`, `wrong_node`.
  [[nodiscard]] Result<void> run();

  // All groups except the catalogue, for which the shared log only stores the log's id.
  [[nodiscard]] const std::map<GroupId, SurveyedGroup>& groups() const { return groups_; }
  // Missing files and damaged places, a line for each.
  [[nodiscard]] const std::vector<std::string>& problems() const { return problems_; }
  // Whether a host would accept this log.
  [[nodiscard]] bool can_start() const { return can_start_; }

  // The identity of the host's directory; 0 if the log's mark is lost.
  [[nodiscard]] Incarnation directory() const { return log_.mark().directory; }

  // Intact entries from `first` on, as many as one chunk has; none if the first is damaged. Errors: `io`.
  [[nodiscard]] Result<std::vector<Entry>> read_entries(const StoredGroup& group, Index first);
  [[nodiscard]] Result<std::vector<std::byte>> read_piece(const PlacedPiece& piece) {
    return search_.read(piece.place.chunk);
  }

 private:
  [[nodiscard]] Result<void> check_files();
  [[nodiscard]] Result<void> replay_heads();
  void take_head(const Head& head);
  void note_gap(Index last);
  void check_log_id();
  [[nodiscard]] Result<void> assess(SurveyedGroup& group);
  [[nodiscard]] bool is_intact(const Place& place) const;
  [[nodiscard]] bool is_intact(const StoredGroup& group, const SnapshotInfo& snapshot) const;
  [[nodiscard]] bool was_restored(Index entry) const;

  StoppedLog log_;
  EntrySearch search_{log_.disk(), log_.owner()};
  std::map<GroupId, SurveyedGroup> groups_;
  std::vector<std::string> problems_;
  Index end_;       // the last entry of the last batch that was replayed
  Index last_gap_;  // the last entry of the last batch whose head is lost
  bool can_start_ = true;
};

}  // namespace keel::shared
