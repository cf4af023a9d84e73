// For programs of 0.1. A node now checks its peers' directories itself, with every transport.
#pragma once

#include "keel/raft/raft.hpp"
#include "keel/storage/data_directory.hpp"

// Only programs of 0.1 include this header. They keep building with -Werror.
#pragma GCC diagnostic warning "-Wdeprecated-declarations"

namespace keel {

// For TcpOptions::admit: accepts a member, and remembers it in `book`, once this node's first entry is durable. So a
// directory that remembers peers and has no log has lost it. Errors: `not_found` (the peer tries again), `wrong_node`,
// and those of PeerBook::admit.
[[deprecated("a Node checks its peers itself")]] [[nodiscard]] Result<void> admit(const Raft& raft, PeerBook& book,
                                                                                  NodeId peer, Incarnation incarnation);

}  // namespace keel
