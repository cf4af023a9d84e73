#include "keel/replica/recover.hpp"

#include <fmt/format.h>

#include "keel/asio/executor.hpp"
#include "keel/storage/posix_disk.hpp"
#include "offline/survivor.hpp"
#include "replica/core.hpp"

namespace keel {

struct Survivor::State {
  boost::asio::io_context loop{1};
  AsioExecutor executor{loop};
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
  auto disk = PosixDisk::open_read_only(directory, state->executor);
  if (!disk) return std::unexpected(std::move(disk.error()));
  state->disk = std::move(*disk);
  state->data = std::make_unique<SurvivorData>(*state->disk, state->executor, run_on(state->loop), options.make_log);
  if (auto opened = state->data->open(progress); !opened) {
    Error error = std::move(opened.error());
    if (error.code == ErrorCode::locked) error.message = "a node is running on this directory: stop it";
    error.message = fmt::format("{}: {}", directory.string(), error.message);
    return std::unexpected(std::move(error));
  }
  return Survivor(std::move(state));
}

Result<void> recover_replica(const ReplicaOptions& options, const Survivor& from, const Survivor::Progress& progress,
                             const RecoveryOptions& recovery) {
  const auto genesis = genesis_of(options);
  if (!genesis) return std::unexpected(genesis.error());
  if (genesis->configuration.members.size() != 1) {
    return fail(
        ErrorCode::invalid,
        "a recovered cluster begins with one member: name only this replica in `members`, and add others later");
  }
  SurvivorData& data = *from.state_->data;
  const SurvivorInfo& info = data.info();
  if (info.lacks_log && !recovery.snapshot_only) {
    return fail(
        ErrorCode::unsupported,
        fmt::format("the node's log was not found, so the writes after its snapshot would be lost. {} If the log "
                    "is gone, accept that with RecoveryOptions::snapshot_only (keelctl: --snapshot-only)",
                    other_store_advice));
  }
  const auto fenced = fenced_position({info.term, info.last.index}, recovery.fencing);
  if (!fenced) return std::unexpected(fenced.error());
  return make_directory(options, *genesis, info.owner.cluster, [&](NewDirectory& made) {
    auto copied = data.copy_to(made, *genesis, progress, fenced->term);
    return copied && fenced->index > info.last.index ? made.continue_at(fenced->index) : copied;
  });
}

}  // namespace keel
