// Takes the state of a database store through a backup file into a new store, without a node.
#pragma once

#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "core/wire/checksum.hpp"
#include "keel/conformance/log_store.hpp"
#include "keel/replica/backup.hpp"
#include "keel/replica/restore.hpp"
#include "keel/storage/database_store.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "server/group/first_start.hpp"
#include "server/replica/system_platform.hpp"
#include "snapshot_bytes.hpp"
#include "temporary_directory.hpp"

namespace keel::test {

// A node that has saved this snapshot.
class SavedSnapshot final : public BackupSource {
 public:
  SavedSnapshot(ByteView bytes, Index index) : bytes_(bytes), index_(index) {}

  Result<BackupInfo> begin() override {
    return BackupInfo{{conformance::base(Term(1), index_), bytes_.size(), wire::checksum_of(bytes_)},
                      {conformance::cluster, conformance::group, conformance::node}};
  }
  Result<SnapshotBytes> read(Index, std::uint64_t offset) override {
    const ByteView piece = bytes_.subspan(offset, std::min<std::size_t>(bytes_.size() - offset, 70'000));
    return SnapshotBytes(piece.begin(), piece.end());
  }

 private:
  ByteView bytes_;
  Index index_;
};

// The snapshot that the first start finds in a restored directory. Throws after an error.
inline SnapshotBytes read_restored_snapshot(const std::filesystem::path& directory) {
  SystemPlatform platform;
  const auto disk = platform.open_directory(directory).value();
  const DirectoryIdentity owner = read_data_directory(*disk).value();
  FileSnapshotStore snapshots(*disk, platform.executor(), {owner.cluster, owner.group, owner.node});
  const SnapshotInfo found = snapshots.open().value().snapshots.at(0);
  SnapshotBytes all;
  while (all.size() < found.bytes) {
    const SnapshotBytes piece = wait_for<SnapshotBytes>(platform.runner(), [&](auto done) {
                                  snapshots.read(found.base.position.index, all.size(), 1u << 20, std::move(done));
                                }).value();
    all.insert(all.end(), piece.begin(), piece.end());
  }
  snapshots.close();
  disk->stop();
  return all;
}

// Writes a backup, restores it, and moves the new log into `store`, which must be unused and closed. Returns the state that the
// node would then give to the store. The position is kept, so that later commands have the same index as elsewhere.
inline Result<SnapshotBytes> restore_from_backup(ByteView snapshot, Index index, DatabaseStore& store) {
  const TemporaryDirectory directory;
  SavedSnapshot source(snapshot, index);
  const auto written = write_backup(source, directory.path() / "backup");
  if (!written) return std::unexpected(written.error());
  const auto file = SnapshotFile::open(directory.path() / "backup");
  if (!file) return std::unexpected(file.error());

  ReplicaOptions options{
      .cluster = "restored", .id = 1, .members = {{1, "127.0.0.1:1"}}, .directory = directory.path() / "data"};
  // A StoreLife opens its store as the old owner.
  options.make_log = [&](Executor& executor, const LogIdentity&) { return store.log()(executor, written->from); };
  auto restored = restore_replica(options, *file, {}, {.keep_position = true});
  SystemPlatform platform;
  if (restored) restored = move_unstarted_log(platform, options);
  if (!restored) return std::unexpected(restored.error());
  return read_restored_snapshot(options.directory);
}

}  // namespace keel::test
