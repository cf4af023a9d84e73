#pragma once

#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/raft/configuration.hpp"

namespace keel {

// Reads changes of the members, separated by commas. Each is an id, then a role (voter, learner, witness or none), an
// address, a priority, or several of them: "4 voter 10.0.0.4:7101, 3 none, 2 priority=150". Errors are `invalid` and
// say what was expected.
[[nodiscard]] Result<std::vector<MemberChange>> parse_member_changes(std::string_view text);

// Whether the configuration is already as the change would make it. Always false for a join, because the leader handles
// repeated joins.
[[nodiscard]] bool is_in_force(const MemberChange& change, const Configuration& configuration);
[[nodiscard]] bool is_in_force(const ClusterChange& change, const Configuration& configuration);

}  // namespace keel
