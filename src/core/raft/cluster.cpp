#include "keel/raft/cluster.hpp"

namespace keel {

namespace {

// Deviation: the thesis only has voters. Witnesses also vote, but cannot lead.
bool counts(MemberRole role) { return role == MemberRole::voter || role == MemberRole::witness; }

bool holds(const std::vector<NodeId>& ids, NodeId id) { return std::ranges::find(ids, id) != ids.end(); }

}  // namespace

Cluster::Cluster(const Configuration& configuration) {
  for (auto* const ids : {&incoming_, &members_, &leaders_})
    ids->reserve(configuration.members.size());
  for (const Member& member : configuration.members) {
    if (counts(member.role)) incoming_.push_back(member.id);
    // A directory that is being replaced keeps its seat in the old half, but the new directory must not take that seat:
    // it has none of the old directory's entries and votes.
    if (configuration.joint && counts(member.old_role)) outgoing_.push_back(member.replaced ? nobody : member.id);
    // While joint, voters of either half may lead (thesis 4.3). A leader that is only in the old half hands over or
    // steps down: see membership.cpp.
    const bool old_voter = configuration.joint && member.old_role == MemberRole::voter && !member.replaced;
    if (member.role == MemberRole::voter) {
      leaders_.push_back(member.id);
    } else if (old_voter && member.role != MemberRole::witness) {
      old_leaders_.push_back(member.id);
    }
    const bool there = member.role != MemberRole::none || (configuration.joint && member.old_role != MemberRole::none);
    if (there) members_.push_back(member.id);
  }
}

bool Cluster::is_voter(NodeId id) const { return holds(incoming_, id) || holds(outgoing_, id); }
bool Cluster::is_member(NodeId id) const { return holds(members_, id); }
bool Cluster::can_lead(NodeId id) const { return holds(leaders_, id) || holds(old_leaders_, id); }
bool Cluster::can_still_lead(NodeId id) const { return holds(leaders_, id); }

}  // namespace keel
