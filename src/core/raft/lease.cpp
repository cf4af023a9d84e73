// Leases: a leader that has the promise of a quorum not to elect another one answers reads without asking anybody
// (thesis 6.4.1).
//
//   leader     sends heartbeat 7 at 100 ms ─────────────── lease ends at 1000 ms
//   follower        receives it at 102 ms, promises 1000 ms ────────── votes for others again at 1102 ms
//
// The lease begins when the heartbeat was sent, not when the promise arrived, and is a tenth shorter than the promise.
// So it ends first, whatever the network does, as long as no clock runs more than a tenth faster than another (H37).
//
// A promise is never taken back: not by a later, shorter one, not by other settings, and not by a restart. A voter does
// not write each promise down, only how long they can be (Raft::limit_promises). After a restart it votes for nobody
// for that time (H39), whatever its log says by then. The leader's lease ends with each new configuration.
#include <algorithm>

#include "keel/raft/raft.hpp"

namespace keel {

// The follower's side. Only regular heartbeats ask for a promise, and only the leader's term counts: see accept_leader.
Duration Raft::promise_to(NodeId leader, Duration wanted) {
  const Duration granted = std::min({wanted, options_.lease, promise_limit_});
  if (granted <= Duration() || configurations_.current_index() > log_.stable()) return Duration();
  promised_to_ = leader;
  promised_until_ = std::max(promised_until_, now_ + granted);
  return granted;
}

// Without a record, a promise of the last run may follow from any setting in the log. If the log has lost entries, the
// one that switched leases on may be among them, and all that is left is that a lease should not exceed the election
// timeout.
void Raft::recall_promise(const Recovered& recovered) {
  Duration longest = std::max(options_.lease, recovered.longest_promise.value_or(Duration()));
  if (!recovered.longest_promise) {
    if (lacks_entries()) longest = std::max(longest, options_.election_timeout);
    const auto consider = [&](const Configuration& each) {
      longest = std::max(longest, each.settings.lease.value_or(Duration()));
    };
    if (recovered.base.configuration != nullptr) consider(*recovered.base.configuration);
    for (const Entry& entry : recovered.configurations)
      consider(*configurations_.at(entry.index));
  }
  promised_until_ = now_ + longest;
}

Duration Raft::longest_promise() const { return std::max(options_.lease, promised_until_ - now_); }

// A vote that the leader itself has asked for breaks no promise: see `give_up_lease`.
bool Raft::has_promised_other_than(NodeId candidate) const {
  return now_ < promised_until_ && promised_to_ != candidate;
}

// A heartbeat was sent. One round at a time counts for the lease; later ones confirm it as well.
void Raft::ask_for_lease(Leader& leader) {
  if (options_.lease == Duration() || leader.lease.given_up) return;
  const bool is_too_late = now_ >= leader.lease.asked_at + options_.lease;
  if (leader.lease.round != 0 && !is_too_late) return;
  leader.lease.round = leader.round;
  leader.lease.asked_at = now_;
  extend_lease(leader);  // a leader without peers needs nobody's promise
}

void Raft::extend_lease(Leader& leader) {
  if (leader.lease.round == 0) return;
  const std::uint64_t promised = cluster().quorum_value([&](NodeId id) -> std::uint64_t {
    if (id == options_.id) return leader.round;
    const Progress* peer = leader.find(id);
    return peer == nullptr ? 0 : peer->promised_round;
  });
  if (promised < leader.lease.round) return;
  leader.lease.until = leader.lease.asked_at + options_.lease / 10 * 9;
  leader.lease.round = 0;
}

// Before a successor is asked to campaign: the voters will elect it in spite of their promises, perhaps much later. So
// there is no lease any more in this term (H36).
void Raft::give_up_lease(Leader& leader) { leader.lease = {.given_up = true}; }

std::optional<Index> Raft::lease_index(Instant now) const {
  const auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || commit_ < leader->term_start || now >= leader->lease.until) return std::nullopt;
  return commit_;
}

}  // namespace keel
