#include "server/group/leader_view.hpp"

#include "node/node_internals.hpp"

namespace keel {

// The leader comes first, so whoever sees that the node is ready also finds a leader.
void LeaderView::update(const Node& node, bool is_ready, std::string_view leader_data) {
  const Raft& raft = node.raft();
  const std::scoped_lock lock(mutex_);
  if (raft.leader() == nobody || !NodeInternals::runs(node)) {  // a stopped Raft keeps its last leader
    leader_.reset();
  } else {
    KnownLeader& known = leader_ ? *leader_ : leader_.emplace();  // keeps the memory of its strings
    const Member* const member = raft.configurations().current()->find(raft.leader());
    known.id = raft.leader();
    known.term = raft.term();
    known.is_self = known.id == raft.options().id;
    known.address = member == nullptr ? std::string_view() : member->address;
    known.data = leader_data;
  }
  is_ready_ = is_ready;
}

std::optional<KnownLeader> LeaderView::leader() const {
  const std::scoped_lock lock(mutex_);
  return leader_;
}

}  // namespace keel
