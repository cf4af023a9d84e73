#pragma once

#include "keel/node/node.hpp"
#include "server/group/announcer.hpp"

namespace keel {

// Transfers the leadership while a member keeps refusing this node. That member may still enforce a revocation or a
// requirement of TLS that has been lifted, and must not trust the refused node to tell it so. Any leader that the
// member accepts brings it the newer access list.
//
// The other voters get their turns in the order of their ids.
class RefusedLeader {
 public:
  RefusedLeader(Node& node, Executor& executor, const EventLog& log) : node_(node), executor_(executor), log_(log) {}

  // Call for each connection that the peer refuses.
  void refused_by(NodeId peer);

 private:
  Node& node_;
  Executor& executor_;
  const EventLog& log_;
  Instant last_refusal_ = Instant::min();
  Instant waiting_since_;  // since when this node has been the leader, and has been refused
  NodeId last_tried_ = node_.raft().options().id;
};

}  // namespace keel
