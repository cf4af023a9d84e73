// Format level 2 holds 1,024 revocations of users, and its servers do not understand merged ones. They do refuse a
// disabled user. So a further revocation is parked as a disabled user without a password, whose rules keep the time:
// "revoked:1798541729000".
#pragma once

#include "keel/raft/access.hpp"
#include "server/access/seen_certificates.hpp"

namespace keel {

[[nodiscard]] bool is_parked(const User& user);
// Turns parked users back into revocations, as an edit should see them. The result may exceed the limit on revocations.
[[nodiscard]] AccessList unpark_revocations(AccessList access);
// Parks the revocations that exceed the limit. A parked revocation also refuses new certificates, so users who have
// presented a new certificate are spared if possible. `stored` is the list in force. Error: `wrong_version`, if the
// list of users is full too.
[[nodiscard]] Result<void> park_revocations(AccessList& access, const AccessList& stored, const SeenCertificates& seen);

}  // namespace keel
