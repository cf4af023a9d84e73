#pragma once

#include <limits>
#include <set>
#include <string>
#include <string_view>

#include "core/raft/bytes.hpp"
#include "keel/raft/access.hpp"
#include "keel/raft/configuration.hpp"

namespace keel {

// Needs a valid list.
void write(ByteWriter& out, const AccessList& access);
// Accepts any bytes. The caller must check the reader's state and `validate` the result.
[[nodiscard]] AccessList read_access(ByteReader& in);

// Revokes at once. An earlier revocation of the same node or user is only ever extended.
void revoke(AccessList& access, Revocation revocation);
// Revokes the certificates of a member that the entry at `index` begins to remove.
void revoke_leaving(AccessList& access, const Member& member, WallTime issued_until, Index index);

// A removal must not fail, and no revoked certificate may become valid again. So a full list merges revocations into
// wider ones, which can also refuse old certificates of others:
//   * The users job-17 and job-18 become "job-1*". A `removed_at` of 1 tells that from a user with this name.
//   * The earliest revocations of nodes that are not members become one of `all_non_members`.
// Below format level 3 nothing is merged, because servers of 0.3 would admit those certificates again.
// `in_use`: users whose certificates are spared if possible, as are those of the listed users.
void fit_revocations(AccessList& access, const Configuration& members, std::set<std::string> in_use = {});
// Gives each new member its own copy of the revocation of `all_non_members`, which would otherwise end for that id.
// Ends its hold: only a restore or a recovery can have made a member of such an id, and the operator has named it there.
void keep_newcomers_revoked(Configuration& next, const Configuration& before);
inline constexpr NodeId all_non_members{std::numeric_limits<std::uint64_t>::max()};
[[nodiscard]] bool is_merged(const Revocation& revocation);
[[nodiscard]] bool covers_user(const Revocation& revocation, std::string_view user);
// WallTime::min() if no certificate of the user is revoked.
[[nodiscard]] WallTime revoked_until(const AccessList& access, std::string_view user);

}  // namespace keel
