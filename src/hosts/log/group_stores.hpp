#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "hosts/log/shared_log.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/snapshot_store.hpp"

namespace keel::shared {

// One group's part of a shared log, which must outlive this object and have the group. An entry may have up to 8 MiB.
class GroupLog final : public LogStore {
 public:
  GroupLog(SharedLog& log, GroupId group) : log_(log), id_(group), group_(log.stored(group)) {}
  ~GroupLog() override { close(); }
  GroupLog(const GroupLog&) = delete;
  GroupLog& operator=(const GroupLog&) = delete;

  Result<Recovered> open() override { return group_.recovered(); }
  void write(WriteBatch batch, Completion<void> done) override;
  // As `write` of a batch that has only these entries, of which there must be at least one.
  void append(std::span<const Entry> entries, Completion<void>&& done);
  // As SharedLog::append. Returns the new LogStats::bytes.
  [[nodiscard]] std::uint64_t append_packed(PackedRun&& run);
  // Asks the processor for the memory that an append will touch.
  void prefetch() const {
    if (is_open()) group_.prefetch();
  }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override;
  [[nodiscard]] bool can_replace() const override { return true; }
  void replace(Entry entry, Completion<void> done) override;
  // Syncs and free bytes are those of all groups together.
  [[nodiscard]] LogStats stats() const override;
  // Once the store is closed, any thread may destroy it.
  void close() override {
    if (*is_open_) *is_open_ = false;
  }
  [[nodiscard]] bool is_open() const { return *is_open_; }

 private:
  struct Reading;

  void write_change(WriteBatch batch, Completion<void> done);
  void read_more(std::unique_ptr<Reading> reading);
  void took(std::unique_ptr<Reading> reading, const Result<std::vector<Entry>>& chunks);
  void rescue(std::unique_ptr<Reading> reading, const PlacedRun& run);
  [[nodiscard]] Result<void> take_run(Reading& reading, Index chunk, ByteView frames) const;
  [[nodiscard]] Result<void> take_cached(Reading& reading);
  void answer_later(std::unique_ptr<Reading> reading, Error why);

  SharedLog& log_;
  const GroupId id_;
  StoredGroup& group_;          // only the log changes it
  std::uint64_t rewrites_ = 0;  // counts truncations and resets
  const std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);
};

// One group's snapshots, in pieces in a shared log, which must outlive this object and have the group. A save has one
// piece in flight, so it delays other groups' writes by at most one piece. Damage is found when a piece is read.
//
// The pieces of a save that fails take space until the cleaner has gone through the whole log. So a save that is
// unlikely to fit only measures the state, and fails with `overloaded`. The next snapshot is written if that size fits.
class GroupSnapshots final : public SnapshotStore {
 public:
  GroupSnapshots(SharedLog& log, GroupId group);
  ~GroupSnapshots() override;
  GroupSnapshots(const GroupSnapshots&) = delete;
  GroupSnapshots& operator=(const GroupSnapshots&) = delete;

  Result<FoundSnapshots> open() override { return FoundSnapshots{group_.snapshots(), {}}; }
  void save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) override;
  void read(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<std::vector<std::byte>> done) override;
  void drop(Index index, Completion<void> done) override;
  // Once the store is closed, any thread may destroy it.
  void close() override;
  [[nodiscard]] bool is_open() const { return *is_open_; }
  // Says that the group drops each snapshot after its use, so a save may take space that commands have to leave. Any
  // thread may call this.
  void set_temporary() { is_temporary_ = true; }

 private:
  struct Save;
  struct Rest {
    Index snapshot;
    std::uint64_t offset = 0;  // of the piece
    Payload piece;
  };

  void read_source();
  void took(const Result<std::vector<std::byte>>& bytes);
  void measure_piece(bool is_last);
  void write_piece(bool is_last);
  void end_save(const Result<void>& result);
  [[nodiscard]] Result<std::vector<std::byte>> take_from(Rest rest, std::uint64_t offset, std::size_t max_bytes);

  SharedLog& log_;
  const GroupId id_;
  const StoredGroup& group_;
  std::unique_ptr<Save> save_;
  std::optional<Rest>
      rest_;  // the piece in which the last read has ended, so that small reads do not each wait for the disk
  // The size that the last save measured, if its snapshot did not fit; max() if that save did not reach the end.
  std::optional<std::uint64_t> measured_;
  SpaceLedger::Reservation reserved_ = log_.ledger().reserve_snapshot();  // what the save has yet to write
  std::uint64_t margin_ = 1;  // sixteenths that are added to a measured size; doubles when a save has written in vain
  bool is_measuring_ = false;
  std::atomic<bool> is_temporary_ = false;
  const std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);
};

}  // namespace keel::shared
