// What InternalOptions::shares_space changes in the rules of a host's nodes. To audit one Replica, read each field as true.
// A host also sets InternalOptions::outlasts_refusals, and gives its nodes the shared parts in shared_node.hpp.
#pragma once

#include "keel/node/node.hpp"

namespace keel {

struct NodePolicy {
  // The node reacts to a full disk by itself: it saves, drops snapshots, and keeps space for the next one. On a host,
  // the other groups would take that space, so the host's ledger and snapshot policy decide for all.
  bool owns_disk;
  // NodeOptions::snapshot_policy is the user's. A host puts its own there, which can be asked at any time.
  bool has_users_snapshot_policy;
  // A routine save rests between its pieces. A host saves a group when it needs the space in its shared log.
  bool paces_saves;
  // The members save in turns, and announce their pauses. A host's save blocks all groups of its thread, so moving one
  // leadership would not help.
  bool coordinates_saves;
  // A stuck machine keeps its log until it counts as hung. A host's other groups cannot wait that long for the space.
  bool waits_for_stuck_machine;
  // A canary compares its state again and again. A host has too many groups for that.
  bool repeats_comparisons;
  // The rules for releases also cover a state on disk. That needs notes in the same database, unlike a host's.
  bool guards_state_on_disk;
  // An option for releases is refused for a machine that records no results. A host gives its options to all groups.
  bool refuses_idle_options;
  // A learner counts as fit once it has caught up. A host's move removes the old replica then, so there the machine must
  // also have applied all that came before it joined.
  bool trusts_new_learners;
  // A leader sends a heartbeat as soon as it has met a restarted peer. The early answer could put a host's group to sleep
  // before that peer serves.
  bool greets_restarted_peers;
};

[[nodiscard]] inline NodePolicy policy_of(const NodeOptions& options) {
  const bool is_alone = !options.internal.shares_space;
  return {.owns_disk = is_alone,
          .has_users_snapshot_policy = is_alone,
          .paces_saves = is_alone,
          .coordinates_saves = is_alone,
          .waits_for_stuck_machine = is_alone,
          .repeats_comparisons = is_alone,
          .guards_state_on_disk = is_alone,
          .refuses_idle_options = is_alone,
          .trusts_new_learners = is_alone,
          .greets_restarted_peers = is_alone};
}

}  // namespace keel
