#include "node/members/change_forwarder.hpp"

#include <algorithm>
#include <utility>

namespace keel {

// Whether a caller's change must go to another node. If no leader is known, the caller gets an error at once.
bool ChangeForwarder::can_forward() const {
  return node.runs() && raft.role() != RoleName::leader && raft.leader() != nobody && !waiting_.is_full();
}

void ChangeForwarder::forward(ChangeRequest request, Completion<Index> done) {
  const NodeId leader = raft.leader();
  request.term = raft.term();
  request.timeout = std::clamp(request.timeout, Duration::zero(), longest_timeout);
  request = waiting_.add(leader, metadata.directory_of(leader), std::move(request), std::move(done), node.now());
  messenger.send_next_turn(leader, std::move(request));
  node.wake();
}

void ChangeForwarder::handle_reply(NodeId from, Incarnation directory, const ChangeReply& reply) {
  waiting_.answered(from, directory, reply, node.completions());
}

void ChangeForwarder::run() {
  const Instant now = node.now();
  waiting_.leader_is(raft.leader(), raft.term(), now, node.completions());
  for (ForwardedChanges::Repeated& again : waiting_.due(now, node.completions()))
    messenger.send_next_turn(again.leader, std::move(again.request));
}

}  // namespace keel
