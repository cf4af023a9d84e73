#include "server/offline/restore.hpp"

#include "core/base/try.hpp"
#include "core/raft/access_list.hpp"
#include "keel/raft/random.hpp"
#include "node/identity/founding_number.hpp"
#include "node/identity/history_rank.hpp"
#include "node/restore.hpp"
#include "server/group/backup_call.hpp"
#include "server/group/fencing.hpp"
#include "server/group/genesis.hpp"
#include "server/offline/new_directory.hpp"

namespace keel {
namespace {

// The elections of the provisional log must stay far below the term that the cluster begins with: see RestoredStart.
constexpr Term provisional_term{2};

// The provisional founding number is equal on every member, and differs for another snapshot or position. The first
// leader completes the number.
std::uint64_t founding_of(const LogBase& base, Term used, std::uint64_t checksum) {
  std::uint64_t seed = base.genesis->cluster_id().value();
  for (const std::uint64_t part : {checksum, base.position.index.value(), base.position.term.value(), used.value()})
    seed = Random(seed ^ part).next();
  return provisional_founding(seed);
}

}  // namespace

Result<void> restore_directory(Platform& platform, const ReplicaOptions& options, const BackupInfo& backup,
                               std::unique_ptr<SnapshotSource> state, const FencingOptions& fencing) {
  if (is_backup_of_group(backup))
    return fail(ErrorCode::unsupported,
                "this is a backup of a group: import it on a keel::Host (docs/guide/groups.md)");
  KEEL_ASSIGN(auto genesis, genesis_of(options));
  LogBase base = backup.snapshot.base;
  if (options.min_election_voters == 0 && base.genesis != nullptr) inherit_floor(genesis, *base.genesis);
  KEEL_ASSIGN(const auto used, highest_used(base.position, *base.configuration, fencing));
  const LogPosition position = fencing.keep_position ? base.position : LogPosition{provisional_term, used.index};
  // The members are new, and the first leader records their directories.
  Configuration members = genesis.configuration;
  members.format_level = base.configuration->format_level;
  members.machine_version = base.configuration->used_version();
  members.schema = base.configuration->schema;
  members.access = base.configuration->access;
  if (!fencing.keep_position) members.pending_start = PendingStart{.term = used.term, .index = used.index};
  keep_newcomers_revoked(members, *base.configuration);
  if (members.format_level >= format_with_directories) members.changed_at = position.index;
  if (members.format_level >= format_with_histories)
    members.history =
        history_after(base.configuration->history.id, base.position.term, base.position.index, base.position.index);
  base.position = position;
  base.genesis = std::make_shared<const Genesis>(genesis);
  base.configuration = std::make_shared<const Configuration>(std::move(members));
  return make_directory(platform, options, genesis, backup.from.cluster, [&](NewDirectory& made) -> Result<void> {
    const std::uint64_t checksum = backup.snapshot.checksum;
    KEEL_TRY(made.save_snapshot(base, std::move(state), checksum));
    return made.write_log(
        first_write_of_restored(base, founding_of(base, used.term, checksum), made.random_number()),
        [] { return std::vector<Entry>(); }, 0);
  });
}

}  // namespace keel
