// Elections that do not wait for the timeout, because the leader is known to be gone.
//
// Deviation: in the thesis only silence starts an election. But a process that ends closes its connections, which the
// followers notice within milliseconds. A proxy can close connections too, so this only makes them ask earlier: always
// for pre-votes, which members that hear the leader refuse, and never before a promise for a lease has ended.
#include <algorithm>

#include "keel/raft/raft.hpp"

namespace keel {
namespace {

// A voter that has not yet noticed that the leader is gone refuses, so one attempt is not enough.
constexpr int fast_attempts = 3;

}  // namespace

// The voters take turns, this far apart.
Duration Raft::failover_step() const {
  return std::min<Duration>(options_.election_timeout / 40, std::chrono::milliseconds(100));
}

// How many voters campaign before this one: those with a higher priority, or with the same priority and a lower id.
int Raft::rank_without(NodeId leader) const {
  const Configuration& configuration = *configurations_.current();
  const auto order = [](const Member& member) { return std::pair(-member.priority, member.id); };
  const auto own = order(*configuration.find(options_.id));
  return static_cast<int>(std::ranges::count_if(configuration.members, [&](const Member& member) {
    return member.id != leader && cluster().can_still_lead(member.id) && order(member) < own;
  }));
}

void Raft::peer_stopped(NodeId id) {
  if (role() != RoleName::follower || id == nobody || leader() != id) return;
  has_input_ = true;
  become_follower(hard_state_.term, nobody);
  if (is_reluctant() || has_given_way()) return reset_election_deadline();
  if (!may_campaign() || !cluster().can_still_lead(options_.id) || now_ < delayed_until_) return;
  fast_campaigns_ = fast_attempts;
  fast_failover_term_ = hard_state_.term;
  election_due_ = std::max(now_, promised_until_) + failover_step() / 2 + rank_without(id) * failover_step();
}

// Each pause is longer than the last, and leaves every other voter its turn.
void Raft::campaign_in_fast_failover() {
  --fast_campaigns_;
  reset_election_deadline();
  if (fast_campaigns_ > 0) {
    const auto voters = static_cast<int>(cluster().incoming().size());
    election_due_ = std::min(election_due_, now_ + (fast_attempts - fast_campaigns_) * voters * failover_step());
  }
  start_pre_vote();
}

}  // namespace keel
