// The ids that are held out of a cluster: see MemberChange::hold.
//
// A hold is stored as a revocation with entry 1 as its removal and no time. That entry is the genesis and removes
// nobody, and no certificate is that old. So a hold needs no new format, and travels wherever the access list does.
// The revocation names the bitwise complement of the id, so that no edit of the node's real revocations touches it.
// Releases up to 0.5 therefore keep a hold, although they do not enforce it.
#pragma once

#include <span>
#include <string>

#include "keel/raft/configuration.hpp"

namespace keel {

// False at format level 1, and for an id that no member can have.
[[nodiscard]] bool can_hold(const Configuration& configuration, NodeId id);
[[nodiscard]] bool is_hold(const Revocation& revocation);
// A hold has no effect on a member, which only a leader of an older release can have let in.
[[nodiscard]] bool is_held_out(const Configuration& configuration, NodeId id);
// Says that the id is held out, and what to do.
[[nodiscard]] std::string why_held_out(NodeId id);

// Whether the change is only about a hold.
[[nodiscard]] bool changes_only_hold(const MemberChange& change);
// Makes and takes back the holds that the changes name. `next` still has the members from before the changes.
// If there is no room for a hold, the oldest one ends. Errors: `invalid`, `wrong_version`.
[[nodiscard]] Result<void> change_holds(Configuration& next, std::span<const MemberChange> changes);
// Adds the holds that a caller's new access list lacks. A program may replace that list, or drop its old revocations,
// without knowing of holds.
void keep_holds(AccessList& access, const Configuration& current);
void take_back_hold(AccessList& access, NodeId id);

}  // namespace keel
