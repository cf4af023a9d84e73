// Leadership transfer (thesis 3.10).
#include <string>

#include "core/raft/succession.hpp"
#include "keel/raft/raft.hpp"

namespace keel {
namespace {

constexpr int preference_interval = 10;  // election timeouts between two looks for a member with a higher priority

}  // namespace

Result<void> Raft::transfer_with_reason(NodeId target, TransferReason reason) {
  has_input_ = true;
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return not_leader_error();
  const std::string who = "node " + std::to_string(target.value());
  if (target == options_.id) return fail(ErrorCode::invalid, who + " already leads");
  if (!cluster().can_lead(target) || leader->find(target) == nullptr) {
    return fail(ErrorCode::invalid, who + " is not a voter that can lead");
  }
  if (leader->transfer) {
    if (leader->transfer->target == target) return {};
    end_transfer(*leader, TransferEnd::replaced);
  }
  leader->transfer = Transfer{target, now_ + options_.election_timeout};
  emit(TransferStarted{target, reason});
  return {};
}

// The target is asked once it has the whole log; nothing is appended meanwhile. Each heartbeat repeats the request.
void Raft::continue_transfer(Leader& leader) {
  if (!leader.transfer || (leader.transfer->asked && !leader.transfer->ask_again)) return;
  const Progress* target = leader.find(leader.transfer->target);
  if (target == nullptr) return end_transfer(leader, TransferEnd::target_gone);
  if (target->match != log_.last().index) return;
  leader.transfer->asked = true;
  leader.transfer->ask_again = false;
  give_up_lease(leader);
  send_now(target->id, TimeoutNow{log_.last()});
}

void Raft::prolong_transfer(Instant until) {
  auto* const leader = std::get_if<Leader>(&role_);
  if (leader != nullptr && leader->transfer) leader->transfer->deadline = std::max(leader->transfer->deadline, until);
}

void Raft::end_transfer(Leader& leader, TransferEnd end) {
  const NodeId target = leader.transfer->target;
  leader.transfer.reset();
  emit(TransferEnded{target, end});
}

NodeId Raft::best_successor() const {
  return role() == RoleName::leader ? succession::choose(TransferReason::leaving, succession::facts_of(*this)) : nobody;
}

// Hands over to the member with the highest priority. A leader stays for a while first, so that a member that often
// fails cannot keep the cluster busy with transfers.
void Raft::hand_to_preferred(Leader& leader) {
  if (leader.next_preference == Instant())
    leader.next_preference = now_ + preference_interval * options_.election_timeout;
  if (now_ < leader.next_preference) return;
  const succession::Facts facts = succession::facts_of(*this);
  if (!succession::may_begin(TransferReason::priority, facts, priority_pause_)) return;
  leader.next_preference = now_ + preference_interval * options_.election_timeout;
  const auto priority = [&](NodeId id) {
    const Member* member = configurations_.current()->find(id);
    return member == nullptr ? 0 : int{member->priority};
  };
  const NodeId best =
      succession::choose(TransferReason::priority, facts,
                         {.accepts = [&](NodeId peer) { return priority(peer) > priority(options_.id); },
                          .is_better = [&](NodeId one, NodeId other) { return priority(one) > priority(other); }});
  if (best == nobody) return;
  priority_pause_ = succession::next_pause(TransferReason::priority, facts, priority_pause_);
  (void)transfer_with_reason(best, TransferReason::priority);
}

// Campaigns at once: the leader wants it, so neither PreVote nor stickiness applies (H18).
// Deviation: in thesis 3.10 the request has no fields. Here it contains the log position that the leader expects us to
// have, so that a late request, or one to a log that was truncated since, does not start an election that we cannot
// win.
void Raft::handle_timeout_now(const Message& message, const TimeoutNow& request) {
  const auto* follower = std::get_if<Follower>(&role_);
  if (follower == nullptr || follower->leader != message.from) return reject(message, RejectReason::stale);
  if (log_.last() < request.last) return reject(message, RejectReason::stale);
  if (!cluster().can_lead(options_.id)) return reject(message, RejectReason::wrong_role);
  // A preferred node that has just given way refuses. Otherwise its priority would bring the leadership back to it.
  const Member* leader = configurations_.current()->find(message.from);
  const bool is_preferred = leader != nullptr && cluster().can_still_lead(message.from) &&
                            configurations_.current()->find(options_.id)->priority > leader->priority;
  if (is_preferred && has_given_way()) return reject(message, RejectReason::stale);
  campaign(true);
}

}  // namespace keel
