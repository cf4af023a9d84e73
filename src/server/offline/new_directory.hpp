#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "keel/raft/random.hpp"
#include "keel/replica/options.hpp"
#include "keel/storage/data_directory.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Makes the data directory of a member of a new cluster. Its identity comes last: until then the directory has files
// without an owner, and no replica starts on it.
class NewDirectory {
 public:
  // Returns the next entries of the log, framed; none at its end.
  using NextEntries = std::function<Result<std::vector<Entry>>()>;

  NewDirectory(Disk& disk, Executor& executor, RunUntil run, DirectoryIdentity owner, std::uint64_t seed,
               FileSnapshotOptions snapshots = {})
      : disk_(disk),
        executor_(executor),
        run_(std::move(run)),
        owner_(std::move(owner)),
        random_(seed),
        snapshots_(snapshots) {}

  // For what must differ between directories.
  [[nodiscard]] std::uint64_t random_number() { return random_.next(); }
  [[nodiscard]] LogIdentity owner() const { return {owner_.cluster, owner_.group, owner_.node}; }
  [[nodiscard]] Disk& disk() const { return disk_; }
  [[nodiscard]] Executor& executor() const { return executor_; }
  [[nodiscard]] const RunUntil& run() const { return run_; }

  // Locks the directory. Error: `exists` if it is not empty.
  Result<void> lock_empty();
  // `bytes`: about how large the log will be.
  Result<void> write_log(WriteBatch first, const NextEntries& next, std::uint64_t bytes);
  // Error: `corrupt` if the source has another checksum.
  Result<void> save_snapshot(const LogBase& base, std::unique_ptr<SnapshotSource> source, std::uint64_t checksum);
  // The first start applies the log, and continues at this index.
  Result<void> continue_at(Index next);
  Result<void> finish();

 private:
  Disk& disk_;
  Executor& executor_;
  const RunUntil run_;
  const DirectoryIdentity owner_;
  Random random_;
  const FileSnapshotOptions snapshots_;
};

// Makes the directory that `options` names, for a cluster that begins with `genesis`. `fill` writes log and snapshot.
// `old`: the cluster whose data they are; its members must not be able to join. Nothing is left after an error.
Result<void> make_directory(Platform& platform, const ReplicaOptions& options, const Genesis& genesis, ClusterId old,
                            const std::function<Result<void>(NewDirectory&)>& fill, GroupId group = {});

}  // namespace keel
