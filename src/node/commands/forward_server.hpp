#pragma once

#include "node/commands/proposer.hpp"
#include "node/commands/submitter.hpp"
#include "node/identity/messenger.hpp"
#include "node/members/member_changes.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/versions.hpp"

namespace keel {

struct ForwardServerNeeds {
  Runtime& node;
  Messenger& messenger;
  Versions& versions;
  DataGate& gate;
  Proposer& proposer;
  const Submitter& submitter;
  const MemberChanges& member_changes;
  const MachineStack& stack;
  const Raft& raft = node.raft();
};

// Appends the commands that other nodes forward to this leader, each at most once.
class ForwardServer : private ForwardServerNeeds {
 public:
  explicit ForwardServer(const ForwardServerNeeds& needs) : ForwardServerNeeds(needs) {}

  void handle_request(NodeId from, ForwardRequest request, const Route* route);

 private:
  void take(NodeId from, ForwardRequest request, const Route* route);
  void append(NodeId from, const ForwardRequest& request, const Result<void>& data, const Route* route);

  SeenForwards seen_;
  SentReplies<ForwardReply, 256> refusals_;
};

}  // namespace keel
