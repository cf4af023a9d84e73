#include "server/offline/new_directory.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "server/group/first_start.hpp"
#include "server/group/replay.hpp"

namespace keel {
namespace {

constexpr std::uint64_t smallest_segment = 1u << 20;
constexpr std::uint64_t largest_segment = 64u << 20;

// A multiple of the smallest segment size. Large logs get large segments, because each segment needs an open file.
std::uint64_t segment_bytes_for(std::uint64_t log_bytes) {
  const std::uint64_t whole = (log_bytes + smallest_segment - 1) / smallest_segment * smallest_segment;
  return std::clamp(whole, smallest_segment, largest_segment);
}

FileSnapshotOptions tuned_snapshot_options(const ReplicaOptions& options) {
  ReplicaSettings settings{.node = {.raft = {.id = NodeId(options.id), .seed = 1}}, .log = {.salt_seed = 1}, .tcp = {}};
  if (options.tune) options.tune(settings);
  return settings.snapshots;
}

// Checks the store from `make_log`, so that the operator learns of old data now, and not at the first start.
Result<void> check_store_is_unused(const ReplicaOptions& options, Executor& executor, const LogIdentity& owner) {
  if (!options.make_log) return {};
  const auto store = options.make_log(executor, owner);
  auto opened = open_unused_store(*store);
  if (opened) store->close();
  return opened;
}

}  // namespace

// Lists the directory before locking it, because locking creates a file, and this may be anybody's directory.
Result<void> NewDirectory::lock_empty() {
  KEEL_ASSIGN(const auto names, disk_.list());
  if (names.empty()) return disk_.lock();
  return fail(ErrorCode::exists,
              fmt::format("this directory is not empty ({}, ...): name a new or empty one", names.front()));
}

Result<void> NewDirectory::write_log(WriteBatch first, const NextEntries& next, std::uint64_t bytes) {
  const std::uint64_t size = segment_bytes_for(bytes);
  WriteAheadLog log(disk_, executor_,
                    {.segment_bytes = size, .salt_seed = random_number(), .first_segment_bytes = size}, owner());
  KEEL_TRY(log.open());
  for (WriteBatch batch = std::move(first); !batch.empty();) {
    KEEL_TRY(write_and_wait(run_, log, std::exchange(batch, {})));
    KEEL_ASSIGN(batch.entries, next());
  }
  log.close();
  return {};
}

Result<void> NewDirectory::save_snapshot(const LogBase& base, std::unique_ptr<SnapshotSource> source,
                                         std::uint64_t checksum) {
  FileSnapshotStore store(disk_, executor_, owner(), snapshots_);
  KEEL_TRY(store.open());
  const auto saved = wait_for<SnapshotInfo>(
      run_, [&](Completion<SnapshotInfo> done) { store.save(base, std::move(source), std::move(done)); });
  if (!saved) return std::unexpected(saved.error());
  if (saved->checksum == checksum) return {};
  return fail(ErrorCode::corrupt, "the checksum of the whole state does not match: it is damaged");
}

Result<void> NewDirectory::continue_at(Index next) {
  return disk_.replace_now(next_index_file, encode_next_index(next));
}

Result<void> NewDirectory::finish() {
  KEEL_TRY(disk_.replace_now(unstarted_file, {}));
  return assign_data_directory(disk_, owner_);
}

Result<void> make_directory(Platform& platform, const ReplicaOptions& options, const Genesis& genesis, ClusterId old,
                            const std::function<Result<void>(NewDirectory&)>& fill, GroupId group) {
  if (genesis.cluster_id() == old) {
    return fail(ErrorCode::exists,
                fmt::format("the old cluster began with the same name (\"{}\"), members and addresses, so its nodes "
                            "could join the new one: give the new cluster another name",
                            escape_controls(options.cluster)));
  }
  const auto waiting = platform.aside();
  Executor& executor = waiting->executor();
  KEEL_ASSIGN(auto disk, waiting->open_directory(options.directory));
  NewDirectory made(
      *disk, executor, waiting->runner(),
      {.cluster = genesis.cluster_id(), .cluster_name = options.cluster, .group = group, .node = NodeId(options.id)},
      platform.random_number(), tuned_snapshot_options(options));
  Result<void> done = made.lock_empty();
  const bool is_ours = done.has_value();
  if (done) done = check_store_is_unused(options, executor, made.owner());
  if (done) done = fill(made);
  if (done) done = made.finish();
  disk->stop();
  if (done) return {};
  if (is_ours) platform.empty_directory(options.directory);
  Error error = std::move(done.error());
  if (error.code != ErrorCode::locked) error.message = options.directory.string() + ": " + error.message;
  return std::unexpected(std::move(error));
}

}  // namespace keel
