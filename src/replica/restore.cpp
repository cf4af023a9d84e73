#include "keel/replica/restore.hpp"

#include "keel/node/restore.hpp"
#include "keel/raft/random.hpp"
#include "replica/core.hpp"
#include "replica/new_directory.hpp"

namespace keel {
namespace {

// The same on every member, and different for another snapshot.
std::uint64_t founding_of(const Genesis& genesis, const SnapshotInfo& info) {
  std::uint64_t seed = genesis.cluster_id().value();
  for (const std::uint64_t part : {info.checksum, info.base.position.index.value(), info.base.position.term.value()})
    seed = Random(seed ^ part).next();
  return seed == 0 ? 1 : seed;
}

}  // namespace

Result<void> restore_replica(const ReplicaOptions& options, const SnapshotFile& from,
                             std::function<void(std::uint64_t)> progress) {
  const auto genesis = genesis_of(options);
  if (!genesis) return std::unexpected(genesis.error());
  // The members are new, and the first leader records their directories.
  Configuration members = genesis->configuration;
  members.format_level = from.info().base.configuration->format_level;
  if (members.format_level >= format_with_directories) members.changed_at = from.info().base.position.index;
  const LogBase base{.position = from.info().base.position,
                     .time = from.info().base.time,
                     .genesis = std::make_shared<const Genesis>(*genesis),
                     .configuration = std::make_shared<const Configuration>(std::move(members))};
  return make_directory(options, *genesis, from.from().cluster, [&](NewDirectory& made) {
    auto written = made.write_log(
        first_write_of_restored(base, founding_of(*genesis, from.info()), drawn_number()),
        [] { return std::vector<Entry>(); }, 0);
    if (!written) return written;
    return made.save_snapshot(base, from.source(std::move(progress)), from.info().checksum);
  });
}

}  // namespace keel
