#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "keel/replica/survivor_info.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "server/offline/new_directory.hpp"
#include "stores/storage/disk/read_only_disk.hpp"
#include "stores/storage/wal/wal_salvage.hpp"

namespace keel {

inline constexpr std::string_view other_store_advice =
    "If it is in SQLite, RocksDB or LMDB, give `keelctl recover` the database: see the help. Only the node's own "
    "program can read other log "
    "stores: call Survivor::open_replica with its `make_log`, and then recover_replica "
    "(docs/guide/backup-and-recovery.md).";

// Reads the data of a stopped replica from any disk, and writes it as that of a new cluster.
class SurvivorData {
 public:
  using Progress = std::function<void(std::uint64_t done, std::uint64_t total)>;
  using MakeLog = decltype(ReplicaOptions::make_log);

  SurvivorData(Disk& disk, Executor& executor, RunUntil run, MakeLog make_log = {})
      : disk_(disk), executor_(executor), run_(std::move(run)), make_log_(std::move(make_log)) {}

  // Errors are those of Survivor::open. Call it once, before the rest. `end_origin`: as for `read_store_record`.
  Result<void> open(const Progress& progress, std::optional<std::string_view> end_origin = {});
  [[nodiscard]] const SurvivorInfo& info() const { return info_; }

  // `genesis` has the new cluster's only member, which begins in `term`, or in the survivor's term if that is higher.
  Result<void> copy_to(NewDirectory& made, const Genesis& genesis, const Progress& progress, Term term = {});

 private:
  Result<void> open_log(std::optional<std::string_view> end_origin);
  Result<void> open_snapshots();
  Result<void> read_entries();
  Result<void> salvage_entries(LogSalvage salvage);
  Result<void> prefer_replaced_log();
  [[nodiscard]] Result<void> check_has_data() const;
  Result<std::vector<std::byte>> read_piece(Index snapshot, std::uint64_t& offset, std::size_t max_bytes);
  Result<void> read_through(const SnapshotInfo& snapshot);
  Result<std::vector<Entry>> read(IndexRange range);
  [[nodiscard]] LogPosition start() const;
  [[nodiscard]] Result<std::shared_ptr<const Configuration>> newest_members() const;
  Result<std::uint32_t> level_at_founding();
  void count(std::uint64_t bytes);

  ReadOnlyDisk disk_;
  Executor& executor_;
  const RunUntil run_;
  MakeLog make_log_;  // empty: the log is a write-ahead log in the directory
  std::unique_ptr<LogStore> log_;
  std::uint64_t log_bytes_ = 0;
  std::unique_ptr<FileSnapshotStore> snapshots_;
  Recovered recovered_;                                    // what the log has
  bool is_log_readable_ = false;                           // entries can be read from `log_`
  std::optional<LogSalvage> salvage_;                      // provides the entries in place of `log_`
  std::shared_ptr<const Configuration> salvaged_members_;  // the newest configuration as of the salvaged entries
  std::vector<SnapshotInfo> all_;                          // the complete snapshots, oldest first
  SurvivorInfo info_;
  Progress progress_;
  std::uint64_t done_ = 0;
  std::uint64_t total_ = 0;
};

// As recover_replica, on any platform.
Result<void> recover_directory(Platform& platform, const ReplicaOptions& options, SurvivorData& data,
                               const SurvivorData::Progress& progress, const RecoveryOptions& recovery);

}  // namespace keel
