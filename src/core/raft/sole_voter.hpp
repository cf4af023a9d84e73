#pragma once

#include "keel/raft/raft.hpp"

namespace keel {

// Whether the node is a majority by itself.
[[nodiscard]] inline bool is_sole_voter(const Cluster& cluster, NodeId node) {
  return cluster.is_quorum([node](NodeId id) { return id == node; });
}

[[nodiscard]] inline bool is_sole_voter(const Raft& raft) { return is_sole_voter(raft.cluster(), raft.options().id); }

}  // namespace keel
