#pragma GCC diagnostic push  // the header changes a warning, which must not reach other files of a unity build
#include "keel/storage/admission.hpp"
#pragma GCC diagnostic pop

#include <fmt/format.h>

namespace keel {

Result<void> admit(const Raft& raft, PeerBook& book, NodeId peer, Incarnation incarnation) {
  const auto self = raft.options().id.value();
  if (raft.log().stable() == Index()) {
    return fail(ErrorCode::not_found,
                fmt::format("node {} is starting for the first time: its log is not on disk yet", self));
  }
  if (!raft.cluster().is_member(peer)) {
    return fail(ErrorCode::wrong_node, fmt::format("node {} is not a member of node {}'s cluster", peer.value(), self));
  }
  return book.admit(peer, incarnation);
}

}  // namespace keel
