#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/state/runtime.hpp"

namespace keel {

// The address at which a connected peer runs, if its own log has that address for it. Otherwise it is empty.
using ClaimedAddress = std::function<std::string(NodeId peer)>;

// Returns the changes that a leader proposes for the `wanted` ones, or nothing while it cannot tell yet. They differ only
// if the leader runs at another address than the recorded one. Error: `invalid` if no address may be recorded.
[[nodiscard]] Result<std::optional<std::vector<MemberChange>>> plan_moves(const Raft& raft,
                                                                          const std::vector<Member>& given,
                                                                          const ClaimedAddress& claimed,
                                                                          std::vector<MemberChange> wanted);

}  // namespace keel
