// Format level 2 holds 1,024 revocations of users, and its servers do not understand merged ones. They do refuse a disabled user. So a
// further revocation is parked as a disabled user without a password, whose rules keep the time: "revoked:1798541729000".
#pragma once

#include "keel/raft/access.hpp"
#include "server/access/seen_certificates.hpp"

namespace keel {

[[nodiscard]] bool is_parked(const User& user);
// The list as an edit should see it, perhaps with too many revocations.
[[nodiscard]] AccessList unpark_revocations(AccessList access);
// Parks those that are too many. A parked one also refuses new certificates, so users who have shown one are spared if possible.
// `stored`: the list in force. Error: `wrong_version`, if the users have no space left either.
[[nodiscard]] Result<void> park_revocations(AccessList& access, const AccessList& stored, const SeenCertificates& seen);

}  // namespace keel
