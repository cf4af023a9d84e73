#include <fmt/format.h>

#include "core/base/try.hpp"
#include "server/group/genesis.hpp"
#include "server/offline/recovery_fencing.hpp"
#include "server/offline/survivor.hpp"

namespace keel {

Result<void> recover_directory(Platform& platform, const ReplicaOptions& options, SurvivorData& data,
                               const SurvivorData::Progress& progress, const RecoveryOptions& recovery) {
  KEEL_ASSIGN(const auto genesis, genesis_of(options));
  if (genesis.configuration.members.size() != 1) {
    return fail(
        ErrorCode::invalid,
        "a recovered cluster begins with one member: name only this replica in `members`, and add others later");
  }
  const SurvivorInfo& info = data.info();
  if (info.lacks_log && !recovery.snapshot_only) {
    return fail(
        ErrorCode::unsupported,
        fmt::format("the node's log was not found, so the writes after its snapshot would be lost. {} If the log "
                    "is gone, accept that with RecoveryOptions::snapshot_only",
                    other_store_advice));
  }
  KEEL_ASSIGN(const auto fenced,
              fenced_position({info.term, info.last.index}, fencing_for_recovery(info, recovery.fencing)));
  return make_directory(platform, options, genesis, info.owner.cluster, [&](NewDirectory& made) {
    auto copied = data.copy_to(made, genesis, progress, fenced.term);
    return copied && fenced.index > info.last.index ? made.continue_at(fenced.index) : copied;
  });
}

}  // namespace keel
