#pragma once

#include <map>
#include <optional>
#include <vector>

#include "keel/node/node.hpp"

namespace keel {

// A change of the members that a caller waits for. New voters first become learners and catch up; then the whole change
// takes effect at once.
struct MembershipChange {
  std::vector<MemberChange> changes;
  ClusterChange cluster;
  std::optional<Index> expected;  // the configuration that must be in force when the next step is proposed
  Instant deadline;
  Completion<Index> done;
  Instant began;  // a learner is promoted only if it has answered since

  std::vector<NodeId> promoted = {};     // learners that will be voters
  std::vector<NodeId> added = {};        // those of them that this change has added, and removes again if it fails
  std::optional<LogPosition> step = {};  // the configuration appended last
  bool is_last_step = false;             // that is the whole change
  bool waits_for_learners = false;       // meanwhile other changes are made, and it waits for those too
};
// The result of such a change; empty while it goes on.
using ChangeEnd = std::optional<Result<Index>>;

// Members that have left are still connected for a while, so that they learn of it.
struct FormerMember {
  Member member;
  Instant until;
};

// Whether this node can read what the cluster writes. Error: `wrong_version`.
[[nodiscard]] Result<void> check_own_format(const Configuration& configuration, const NodeOptions& options);

// Fails with `wrong_version` if a state machine of this version is too old for the cluster.
[[nodiscard]] Result<void> check_own_version(const Configuration& configuration, std::uint32_t version);

}  // namespace keel
