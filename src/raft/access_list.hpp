#pragma once

#include "keel/raft/access.hpp"
#include "keel/raft/configuration.hpp"
#include "raft/bytes.hpp"

namespace keel {

// Needs a valid list.
void write(ByteWriter& out, const AccessList& access);
// Accepts any bytes. The caller must check the reader's state and `validate` the result.
[[nodiscard]] AccessList read_access(ByteReader& in);

// Revokes at once. An earlier revocation of the same node or user only grows.
void revoke(AccessList& access, Revocation revocation);
// Revokes the certificates of a member that the entry at `index` begins to remove. A full list drops its oldest node, because
// a removal must not fail.
void revoke_leaving(AccessList& access, const Member& member, WallTime issued_until, Index index);

}  // namespace keel
