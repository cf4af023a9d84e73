#pragma once

#include "keel/raft/ring.hpp"
#include "node/commands/proposer.hpp"
#include "node/commands/submitter.hpp"
#include "node/identity/messenger.hpp"
#include "node/members/member_changes.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/versions.hpp"

namespace keel {

struct ForwardServerNeeds {
  Runtime& node;
  Messenger& messenger;
  LogSpace& space;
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
  struct Refusal {
    NodeId origin;
    ForwardReply reply;
  };
  static constexpr std::size_t refusals_kept = 256;

  void handle_repeated(NodeId from, std::uint64_t tag, const Route* route);
  void take(NodeId from, ForwardRequest request, const Route* route);
  void append(NodeId from, const ForwardRequest& request, const Result<void>& data, const Route* route);

  SeenForwards seen_;
  Ring<Refusal> refusals_;  // the latest ones
};

}  // namespace keel
