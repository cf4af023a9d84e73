#pragma once

#include "keel/node/node.hpp"
#include "server/group/announcer.hpp"

namespace keel {

// Hands the leadership over while a member keeps refusing this node. That member may go by a revocation or a requirement of TLS that
// was lifted since, and must not take the word of the refused node for that. Any leader that it accepts brings it the newer list.
//
// The other voters get their turns in the order of their ids. The member may refuse them all, so each attempt doubles the wait.
class RefusedLeader {
 public:
  RefusedLeader(Node& node, Executor& executor, const EventLog& log) : node_(node), executor_(executor), log_(log) {}

  // Call it for each connection that the peer refuses.
  void refused_by(NodeId peer);

 private:
  [[nodiscard]] NodeId next_successor(Instant now) const;

  Node& node_;
  Executor& executor_;
  const EventLog& log_;
  Instant last_refusal_ = Instant::min();
  Instant waiting_since_;  // this node has led, and was refused, ever since
  int attempts_ = 0;
  NodeId last_tried_ = node_.raft().options().id;
};

}  // namespace keel
