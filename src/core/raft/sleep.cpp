// An idle group that sends nothing, for hosts with thousands of groups.
//
// Deviation: in the thesis only a leader's heartbeats keep its followers quiet. Here whoever runs a sleeping Raft
// vouches for its peers. So the timers that measure silence stand still during the sleep. Leases and promises do not,
// and run out as usual: a leader that was deposed meanwhile can neither commit nor serve a read.
#include "keel/raft/raft.hpp"

namespace keel {

bool Raft::is_idle() const {
  return commit_ == log_.last().index && !doubt_ && !lacks_entries() && !cluster().joint() && has_nothing_in_progress();
}

// The log of a lagging follower may end in a joint configuration that its leader has long left.
bool Raft::has_nothing_in_progress() const {
  const Index last = log_.last().index;
  if (writes_.has_pending() || writes_.current_since()) return false;
  if ((cluster().joint() && role() == RoleName::leader) || fallback_.is_on()) return false;
  if (const auto* leader = std::get_if<Leader>(&role_))
    return applied_ == last && leader->ready && !leader->transfer && leader->reads.empty() && !leader->is_cut_off;
  const auto* follower = std::get_if<Follower>(&role_);
  return follower != nullptr && follower->leader != nobody && follower->reads.empty();
}

void Raft::sleep() {
  if (is_idle()) fall_asleep();
}

void Raft::sleep_while_lagging() {
  if (has_nothing_in_progress()) fall_asleep();
}

void Raft::fall_asleep() {
  is_asleep_ = true;
  trim_cache(0);
  if (auto* leader = std::get_if<Leader>(&role_)) leader->defers_notices = false;
  // A queued heartbeat would arrive after the notice of the sleep, and wake the followers again.
  std::erase_if(out_.send, [](const Message& message) { return std::holds_alternative<Heartbeat>(message.body); });
  out_.send.shrink_to_fit();
  out_.send_after_write.shrink_to_fit();
  out_.events.shrink_to_fit();
  writes_.release_memory();
}

// The leader's first heartbeat wakes its followers. They give it a whole timeout for that.
void Raft::wake() {
  if (!std::exchange(is_asleep_, false)) return;
  has_input_ = true;
  if (role() == RoleName::follower && leader() != nobody) reset_election_deadline();
}

void Raft::sleep_until(Instant now) {
  if (now <= now_) return;
  const Duration slept = now - std::exchange(now_, now);
  if (auto* follower = std::get_if<Follower>(&role_)) follower->last_heard += slept;
  if (auto* leader = std::get_if<Leader>(&role_)) {
    leader->heartbeat_due += slept;
    for (Progress& peer : leader->peers) {
      peer.last_heard += slept;
      peer.round_trip.sent += slept;
      peer.standstill = {};
    }
  }
}

// Replies may have crossed the decision to sleep. A follower refuses another follower's pre-vote without waking: the
// sender may be cut off from the leader for long, and would keep the whole group awake.
bool Raft::is_woken_by(const Message& message) const {
  if (std::holds_alternative<HeartbeatReply>(message.body)) return false;
  if (const auto* reply = std::get_if<AppendReply>(&message.body)) return !reply->accepted;
  const auto* request = std::get_if<VoteRequest>(&message.body);
  const bool is_from_follower = role() == RoleName::follower && message.from != leader();
  return request == nullptr || !request->pre_vote || !is_from_follower || message.term > hard_state_.term.next();
}

}  // namespace keel
