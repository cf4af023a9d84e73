#pragma once

#include <memory>

#include "keel/port/snapshot_store.hpp"
#include "storage/shared/shared_log.hpp"

namespace keel::shared {

// One group's snapshots, in pieces in a shared log, which must outlive this object and have the group. A save has one piece in
// flight, so it delays others' writes by no more than that. Damage is found when a piece is read.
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
  void close() override;

 private:
  struct Save;

  void read_source();
  void took(const Result<std::vector<std::byte>>& bytes);
  void end_save(const Result<void>& result);

  SharedLog& log_;
  const GroupId id_;
  const StoredGroup& group_;
  std::unique_ptr<Save> save_;
  const std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);
};

}  // namespace keel::shared
