#pragma once

#include <cstdint>

#include "node/identity/messenger.hpp"
#include "node/members/hand_over.hpp"
#include "node/members/member_changes.hpp"
#include "node/state/forwards.hpp"
#include "node/state/runtime.hpp"

namespace keel {

using SentChangeReplies = SentReplies<ChangeReply, 16>;

struct ChangeServerNeeds {
  Runtime& node;
  Messenger& messenger;
  MemberChanges& member_changes;
  HandOver& hand_over;
  const Raft& raft = node.raft();
};

// Carries out the changes that other nodes forward to this leader, each at most once.
class ChangeServer : private ChangeServerNeeds {
 public:
  explicit ChangeServer(const ChangeServerNeeds& needs) : ChangeServerNeeds(needs) {}

  void handle_request(NodeId from, const ChangeRequest& request);

 private:
  void send_reply(NodeId to, std::uint64_t tag, Result<Index> result);

  SeenForwards seen_;
  SentChangeReplies sent_;
};

}  // namespace keel
