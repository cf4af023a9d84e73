// The stores of a group that runs on another thread than the shared log.
#pragma once

#include <memory>

#include "hosts/log/group_stores.hpp"
#include "hosts/replicas/channel.hpp"

namespace keel::multi {

using shared::SpaceLedger;

class BridgedLog;

// A replica's part of the shared log. Lives on the host's executor; once it is closed there, any thread may destroy it.
struct GroupStores {
  // What the stores contained when they were created. Only the replica writes to them, so this is accurate until the
  // replica starts.
  struct Contents {
    Result<Recovered> log;
    Result<FoundSnapshots> snapshots;
    LogStats stats;
    std::size_t chunk_bytes;
  };

  GroupStores(shared::SharedLog& shared, GroupId group, bool is_bridged);
  void close();

  shared::SharedLog& whole_log;
  shared::GroupLog log;
  shared::GroupSnapshots snapshots;
  const bool is_new;                   // the log has no entry
  std::unique_ptr<Contents> contents;  // set only for bridged stores; the loop's thread consumes it
  BridgedLog* bridged = nullptr;       // set while that log is open; only the loop's thread uses this member
};

// Returns a source for the host's executor that reads `source` on the loop. The owner of `source` can end the reading
// by destroying it.
[[nodiscard]] std::unique_ptr<SnapshotSource> make_bridged_source(Bridge& bridge, std::weak_ptr<SnapshotSource> source);

// Forwards a replica's log calls to its GroupStores on the host's executor. Lives on the loop.
class BridgedLog final : public LogStore {
 public:
  BridgedLog(Bridge& bridge, SpaceLedger& ledger, std::shared_ptr<GroupStores> stores);
  ~BridgedLog() override { stores_->bridged = nullptr; }
  BridgedLog(const BridgedLog&) = delete;
  BridgedLog& operator=(const BridgedLog&) = delete;

  Result<Recovered> open() override { return std::move(stores_->contents->log); }
  void write(WriteBatch batch, Completion<void> done) override;
  // As GroupLog::append. If the host stops, any thread may destroy `done`.
  void append(std::span<const Entry> entries, Completion<void>&& done);
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override;
  [[nodiscard]] bool can_replace() const override { return true; }
  void replace(Entry entry, Completion<void> done) override;
  // The group's own figures, except `last`, are those after its last durable write.
  [[nodiscard]] LogStats stats() const override;
  void close() override;

 private:
  class Appends;

  void write_as_task(WriteBatch batch, Completion<void> done);

  Bridge& bridge_;
  SpaceLedger& ledger_;
  const std::shared_ptr<GroupStores> stores_;
  const std::size_t chunk_bytes_;
  Index first_;
  Index last_;
  std::uint64_t bytes_;
  std::shared_ptr<const LogStats> common_;  // the figures of all groups together
  HeldCompletions held_;
};

// Forwards a replica's snapshot calls to its GroupStores on the host's executor. Lives on the loop.
class BridgedSnapshots final : public SnapshotStore {
 public:
  BridgedSnapshots(Bridge& bridge, std::shared_ptr<GroupStores> stores) : bridge_(bridge), stores_(std::move(stores)) {}

  Result<FoundSnapshots> open() override { return std::move(stores_->contents->snapshots); }
  void save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) override;
  void read(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<std::vector<std::byte>> done) override;
  void drop(Index index, Completion<void> done) override;
  void close() override;

 private:
  template <class Call>
  void on_host(Call call);

  Bridge& bridge_;
  const std::shared_ptr<GroupStores> stores_;
  HeldCompletions held_;
  std::shared_ptr<SnapshotSource> source_;  // of the save in progress
};

}  // namespace keel::multi
