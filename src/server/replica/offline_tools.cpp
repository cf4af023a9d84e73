// The offline tools on this machine's files.
#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/replica/recover.hpp"
#include "keel/replica/restore.hpp"
#include "keel/storage/posix_disk.hpp"
#include "server/group/store_record.hpp"
#include "server/offline/restore.hpp"
#include "server/offline/survivor.hpp"
#include "server/replica/system_platform.hpp"

namespace keel {

struct Survivor::State {
  SystemPlatform platform;
  std::unique_ptr<PosixDisk> disk;
  std::unique_ptr<SurvivorData> data;
};

Survivor::Survivor(std::unique_ptr<State> state) : state_(std::move(state)) {}
Survivor::Survivor(Survivor&&) noexcept = default;
Survivor::~Survivor() = default;
const SurvivorInfo& Survivor::info() const { return state_->data->info(); }

Result<Survivor> Survivor::open(const std::filesystem::path& directory, const Progress& progress) {
  ReplicaOptions options;
  options.directory = directory;
  return open_replica(options, progress);
}

Result<Survivor> Survivor::open_replica(const ReplicaOptions& options, const Progress& progress) {
  const std::filesystem::path& directory = options.directory;
  auto state = std::make_unique<State>();
  KEEL_ASSIGN(state->disk, PosixDisk::open_read_only(directory, state->platform.executor()));
  state->data = std::make_unique<SurvivorData>(*state->disk, state->platform.executor(), state->platform.runner(),
                                               options.make_log);
  if (auto opened = state->data->open(progress, state->platform.origin_of(directory / store_end_file)); !opened) {
    Error error = std::move(opened.error());
    if (error.code == ErrorCode::locked) error.message = "a node is running on this directory: stop it";
    error.message = fmt::format("{}: {}", directory.string(), error.message);
    return std::unexpected(std::move(error));
  }
  return Survivor(std::move(state));
}

Result<void> recover_replica(const ReplicaOptions& options, const Survivor& from, const Survivor::Progress& progress,
                             const RecoveryOptions& recovery) {
  return recover_directory(from.state_->platform, options, *from.state_->data, progress, recovery);
}

Result<void> restore_replica(const ReplicaOptions& options, const SnapshotFile& from,
                             std::function<void(std::uint64_t)> progress, const FencingOptions& fencing) {
  SystemPlatform platform;
  return restore_directory(platform, options, {from.info(), from.from()}, from.source(std::move(progress)), fencing);
}

}  // namespace keel
