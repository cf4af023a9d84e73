#include "keel/raft/invariants.hpp"

#include <algorithm>

namespace keel {

namespace {

using Broken = std::optional<std::string>;

std::string node(const Raft& raft) { return "node " + std::to_string(raft.options().id.value()); }
std::string at(Index index) { return " at index " + std::to_string(index.value()); }

// Voters change only by way of a joint configuration, so that majorities before and after each step overlap (thesis
// 4.3).
Broken check_members(const Raft& raft) {
  const Configuration* previous = raft.configurations().previous();
  if (previous == nullptr) return {};
  const Cluster before(*previous);
  const Cluster& now = raft.cluster();
  const auto kept = now.joint() && !before.joint() ? now.outgoing() : now.incoming();
  const auto keeps_seat = [](NodeId after, NodeId earlier) { return after == earlier || after == nobody; };
  if (!std::ranges::equal(kept, before.incoming(), keeps_seat))
    return node(raft) + " has changed its voters all at once";
  return {};
}

// One change at a time (H20), and none before the leader has committed an entry of its own term (H21).
Broken check_changes(const Raft& raft, const Leader& leader) {
  const Configurations& all = raft.configurations();
  if (all.current_index() <= leader.term_start) return {};
  if (raft.commit() < leader.term_start) return node(raft) + " changes the members before it has committed anything";
  const Configuration* committed = all.at(raft.commit()).get();
  if (committed != all.current().get() && committed != all.previous())
    return node(raft) + " changes the members before the last change is committed";
  return {};
}

Broken check_leader(const Raft& raft, const Leader& leader) {
  // A leader has voted for itself, or it could not have won.
  if (raft.hard_state().vote != raft.options().id) return node(raft) + " leads without having voted for itself";
  // A leader's log contains its term-start entry, unless a snapshot does, and every later entry has the leader's term.
  const bool has_start =
      leader.term_start <= raft.log().base().index || raft.log().term_at(leader.term_start) == raft.term();
  if (!has_start || raft.log().last().term != raft.term()) {
    return node(raft) + " leads without a term-start entry" + at(leader.term_start);
  }
  std::size_t in_flight = 0;
  for (const Progress& peer : leader.peers) {
    // A leader has everything that its peers acknowledged, and does not send it again.
    if (peer.match > raft.log().last().index) return node(raft) + " believes that a peer has a longer log than itself";
    if (peer.match >= peer.next) return node(raft) + " would send a peer entries that the peer has acknowledged";
    // No peer was told a higher commit index than the leader's.
    if (peer.commit_sent > raft.commit()) return node(raft) + " told a peer a commit index higher than its own";
    in_flight = std::max(in_flight, peer.inflight.size());
  }
  // Flow control limits hold, with an allowance for one oversized entry and for the term-start entry.
  if (in_flight > raft.options().max_inflight_messages) return node(raft) + " has too many appends in flight";
  const std::size_t bound = raft.options().max_uncommitted_bytes + Log::entry_overhead;
  const bool has_changes = raft.configurations().current_index() > leader.released;  // no limit holds these back
  if (leader.uncommitted_bytes > bound && !has_changes && raft.log().last().index > leader.released + 2) {
    return node(raft) + " accepted more uncommitted bytes than allowed";
  }
  // A leader with a hanging disk hands over (H53), and every transfer ends (thesis 3.10).
  if (raft.is_stalled()) return node(raft) + " still leads although its disk hangs";
  if (leader.transfer && raft.now() >= leader.transfer->deadline)
    return node(raft) + " did not end a leadership transfer at its deadline";
  return {};
}

// A sum over all peers is cheaper to store than each value, and drops whenever one of them does.
std::uint64_t acknowledged(const Leader& leader) {
  std::uint64_t sum = 0;
  for (const Progress& peer : leader.peers)
    sum += peer.match.value();
  return sum;
}

// If two logs have the same term at one index, they are equal up to there (Log Matching).
Broken check_matching(const Raft& a, const Raft& b) {
  const Index low = std::max(a.log().base().index, b.log().base().index);
  Index both = std::min(a.log().last().index, b.log().last().index);
  while (both > low && a.log().term_at(both) != b.log().term_at(both)) {
    // The terms differ at `both`. Skip the rest of the run with the higher term: they differ there too.
    const Term higher = std::max(*a.log().term_at(both), *b.log().term_at(both));
    both = std::min(a.log().last_not_above(both, higher.previous()).index,
                    b.log().last_not_above(both, higher.previous()).index);
  }
  if (both <= low) return {};
  // From here down to the higher of the two bases, compare run by run.
  const auto run_of = [](const Raft& raft, Index index) {
    return std::prev(std::ranges::upper_bound(raft.log().terms(), index, {}, &TermRun::first));
  };
  auto in_a = run_of(a, both);
  auto in_b = run_of(b, both);
  while (true) {
    const Index from_a = std::max(in_a->first, low.next());
    const Index from_b = std::max(in_b->first, low.next());
    const bool end = from_a == low.next() && from_b == low.next();
    if (end && in_a->term == in_b->term) return {};
    if (in_a->term != in_b->term || from_a != from_b) {
      return node(a) + " and " + node(b) + ": logs have the same term" + at(both) + " but not before," +
             at(in_a->term != in_b->term ? from_a : std::max(from_a, from_b).previous());
    }
    --in_a;
    --in_b;
  }
}

// Two nodes that have both committed an index have the same entry there (State Machine Safety).
Broken check_committed(const Raft& a, const Raft& b) {
  const Index both = std::min(a.commit(), b.commit());
  const auto in_a = a.log().term_at(both);
  const auto in_b = b.log().term_at(both);
  if (in_a && in_b && in_a != in_b) return node(a) + " and " + node(b) + " committed different entries" + at(both);
  return {};
}

// A leader has every entry that was committed in its own term or earlier (Leader Completeness).
Broken check_complete(const Raft& leader, const Raft& other) {
  if (other.term() > leader.term()) return {};  // a later leader may have committed the entry
  const auto committed = other.log().term_at(other.commit());
  if (!committed || other.commit() < leader.log().base().index) return {};
  if (leader.log().term_at(other.commit()) != committed) {
    return node(leader) + " leads without an entry that " + node(other) + " has committed" + at(other.commit());
  }
  return {};
}

}  // namespace

Remembered remember(const Raft& raft) {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  return {.hard_state = raft.hard_state(),
          .committed = {raft.log().term_at(raft.commit()).value_or(Term()), raft.commit()},
          .applied = raft.last_applied(),
          .role = raft.role(),
          .last = raft.log().last().index,
          .acknowledged = leader != nullptr ? acknowledged(*leader) : 0,
          .losses = leader != nullptr ? leader->losses : 0};
}

Broken check_node(const Raft& raft) {
  const Log& log = raft.log();
  // Applied entries are committed; committed and durable entries are in the log.
  if (raft.last_applied() > raft.commit()) return node(raft) + " applied an uncommitted entry";
  if (raft.commit() > log.last().index) return node(raft) + " committed an index after the end of its log";
  if (log.stable() > log.last().index) return node(raft) + " considers an index after the end of its log durable";
  // Applied entries are durable here, so that a durable state machine is never ahead of its log.
  if (raft.last_applied() > log.stable()) return node(raft) + " applied an entry that is not durable on it";
  // No entry has a higher term than the node.
  if (log.last().term > raft.term()) return node(raft) + " has an entry with a higher term than its own";
  // Terms never decrease along a log.
  if (!std::ranges::is_sorted(log.terms(), {}, &TermRun::term)) return node(raft) + " has decreasing terms in its log";
  if (auto broken = check_members(raft)) return broken;
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return {};
  if (auto broken = check_changes(raft, *leader)) return broken;
  return check_leader(raft, *leader);
}

Broken check_step(const Remembered& before, const Raft& after) {
  const HardState& now = after.hard_state();
  // A node's term never decreases (mission 1.1).
  if (now.term < before.hard_state.term) return node(after) + " decreased its term";
  // A node votes once per term (Election Safety depends on it).
  const bool same_term = now.term == before.hard_state.term;
  if (same_term && before.hard_state.vote != nobody && now.vote != before.hard_state.vote) {
    return node(after) + " changed its vote in term " + std::to_string(now.term.value());
  }
  // Committed entries stay committed and unchanged, unless this node's disk has lost them.
  if (after.commit() < before.committed.index && !after.lacks_entries())
    return node(after) + " decreased its commit index";
  const auto kept = after.log().term_at(before.committed.index);
  if (kept && *kept != before.committed.term) return node(after) + " overwrote a committed entry";
  if (after.last_applied() < before.applied) return node(after) + " decreased its applied index";
  // A leader never deletes or replaces its own entries (Leader Append-Only).
  if (same_term && before.role == RoleName::leader && after.log().last().index < before.last &&
      !after.lacks_entries()) {
    return node(after) + " truncated its log as leader";
  }
  // Counting replicas only commits entries of the leader's own term (5.4.2).
  const bool leads = same_term && before.role == RoleName::leader && after.role() == RoleName::leader;
  if (leads && after.commit() > before.committed.index && after.log().term_at(after.commit()) != now.term) {
    return node(after) + " committed an entry of an earlier term by counting replicas" + at(after.commit());
  }
  // A leader never forgets what a peer acknowledged in its term (H6), unless the peer reports that its disk lost it, or
  // has left the cluster.
  const auto* leader = std::get_if<Leader>(&after.role_state());
  const bool keeps = leads && leader->losses == before.losses;
  if (keeps && acknowledged(*leader) < before.acknowledged) {
    return node(after) + " forgot entries that a peer had acknowledged";
  }
  return {};
}

namespace {

// The leader that this node heard within an election timeout; the node itself if it leads.
NodeId heard_leader(const Raft& raft, Instant now) {
  const auto* follower = std::get_if<Follower>(&raft.role_state());
  if (follower == nullptr) return raft.leader();
  return now < follower->last_heard + raft.options().election_timeout ? follower->leader : nobody;
}

Broken check_asked(const Raft& before, const Message& message, const VoteRequest& asks, const Raft& after) {
  const HardState& now = after.hard_state();
  const bool changed = now != before.hard_state();
  if (asks.pre_vote && changed) return node(after) + " changed its term or vote because of a pre-vote";
  // While a node hears its leader it ignores other candidates (thesis 4.2.3), unless that leader started a transfer.
  const NodeId heard = heard_leader(before, after.now());
  const bool ignores_candidates =
      after.options().stickiness && !asks.for_transfer && heard != nobody && heard != message.from;
  if (ignores_candidates && changed) return node(after) + " reacted to a candidate although it hears its leader";
  // Election restriction (5.4.1).
  if (changed && now.vote == message.from && asks.last < after.log().last()) {
    return node(after) + " voted for a candidate whose log is less complete than its own";
  }
  return {};
}

// Only three things may delay a node's next campaign: a message from its leader, granting a vote, and campaigning
// itself. Otherwise a slow or lagging node could keep the others from campaigning (H17, H19).
Broken check_campaign_delay(const Raft& before, const Message& message, const Raft& after) {
  const bool led = before.role() == RoleName::leader || after.role() == RoleName::leader;
  const bool aged = before.now() != after.now();
  const bool campaigns = after.role() == RoleName::candidate && after.term() > before.term();
  if (led || aged || campaigns || after.next_deadline() <= before.next_deadline()) return {};
  const bool is_current = message.term == after.term();
  const auto* asks = std::get_if<VoteRequest>(&message.body);
  const bool from_leader =
      std::holds_alternative<AppendRequest>(message.body) || std::holds_alternative<Heartbeat>(message.body);
  const bool voted = asks != nullptr && !asks->pre_vote && after.hard_state().vote == message.from;
  // A node that its leader asks to campaign, but that cannot, also restarts its timer.
  const bool its_turn = std::holds_alternative<TimeoutNow>(message.body) && before.leader() == message.from;
  if (its_turn || (is_current && (from_leader || voted))) return {};
  return node(after) + " delayed its campaign because of a message that must not delay it";
}

const Progress* peer(const Raft& raft, NodeId id) {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return nullptr;
  const auto found = std::ranges::find(leader->peers, id, &Progress::id);
  return found == leader->peers.end() ? nullptr : &*found;
}

// How a leader's view of a peer changes with the peer's reply.
Broken check_answered(const Raft& before, const Message& message, const Raft& after) {
  const Progress* was = peer(before, message.from);
  const Progress* is = peer(after, message.from);
  if (was == nullptr || is == nullptr || before.term() != after.term() || message.term < after.term()) return {};
  // A reply confirms the round it names, and no later one (thesis 6.4; H34).
  const auto* heartbeat = std::get_if<HeartbeatReply>(&message.body);
  if (heartbeat != nullptr && is->round > std::max(was->round, heartbeat->round)) {
    return node(after) + " took a reply to an earlier heartbeat round as one to a later round";
  }
  const auto* reply = std::get_if<AppendReply>(&message.body);
  if (reply == nullptr || reply->accepted || is->state != ReplicationState::probe) return {};
  const Index hint = std::min(reply->hint.index, reply->index.previous());
  // A peer whose log can only match before ours begins needs a snapshot, not another probe (H11).
  const bool answers_probe = was->state == ReplicationState::probe && reply->index == was->next.previous();
  if (!reply->lost && answers_probe && std::max(hint, is->match) < after.log().base().index) {
    return node(after) + " probes a peer again that needs a snapshot";
  }
  // A refusal tells up to where the logs may agree; the next probe must not be after that (Raft, section 5.3; H6).
  if (is->next == was->next) return {};
  const Index alike = std::max(before.log().last_not_above(hint, reply->hint.term).index, is->match);
  if (is->next > alike.next()) return node(after) + " probes a peer at an index that a refusal has ruled out";
  return {};
}

bool wants_answer(const Message& message) {
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  return (heartbeat != nullptr && heartbeat->round != 0) || std::holds_alternative<AppendRequest>(message.body) ||
         std::holds_alternative<VoteRequest>(message.body);
}

Broken check_ballot(const Raft& before, const Message& message, const VoteRequest& asks, const Raft& after,
                    const VoteReply& says) {
  const NodeId heard = heard_leader(before, after.now());
  // A granted pre-vote predicts a granted vote (thesis 9.6).
  if (asks.pre_vote && says.granted) {
    if (asks.last < after.log().last())
      return node(after) + " granted a pre-vote to a candidate whose log is less complete than its own";
    if (heard != nobody && heard != message.from)
      return node(after) + " granted a pre-vote although it hears its leader";
  }
  // A leader that asks for votes no longer leads, so there is no leader to stick to (H17).
  if (!says.granted && says.refusal == Refusal::leader_alive && heard == message.from) {
    return node(after) + " refused to vote for a node because that same node is its leader";
  }
  return {};
}

}  // namespace

Broken check_received(const Raft& before, const Message& message, const Raft& after) {
  const auto* asks = std::get_if<VoteRequest>(&message.body);
  const auto* says = std::get_if<VoteReply>(&message.body);
  // A higher term is adopted (Raft, Figure 2), except the term of a pre-vote, which no node is in yet, from candidates
  // while a leader is heard or may have a lease, and from answers of nodes that are no members any more.
  const bool is_pre_vote = (asks != nullptr && asks->pre_vote) || (says != nullptr && says->pre_vote && says->granted);
  const bool is_answer = says != nullptr || std::holds_alternative<AppendReply>(message.body) ||
                         std::holds_alternative<HeartbeatReply>(message.body);
  const bool is_loyal = after.options().stickiness || after.has_promised_other_than(message.from);
  const bool may_ignore =
      (asks != nullptr && !asks->for_transfer && is_loyal) || (is_answer && !before.cluster().is_member(message.from));
  if (!is_pre_vote && !may_ignore && after.term() < message.term) return node(after) + " ignored a higher term";
  if (asks != nullptr) {
    if (auto broken = check_asked(before, message, *asks, after)) return broken;
  }
  // Only its leader can make a node campaign, and only if the node's log is long enough.
  const auto* now_you = std::get_if<TimeoutNow>(&message.body);
  const bool campaigns = after.role() == RoleName::candidate && after.term() > before.term();
  if (now_you != nullptr && campaigns &&
      (before.leader() != message.from || before.log().last().index < now_you->last.index)) {
    return node(after) + " campaigns although its leader did not ask for it, or its log is too short";
  }
  // A refusal of a request from an earlier term says nothing about this term (H7).
  const auto* was = std::get_if<Candidate>(&before.role_state());
  const auto* is = std::get_if<Candidate>(&after.role_state());
  const bool late = says != nullptr && says->refusal == Refusal::old_term && was != nullptr && is != nullptr;
  if (late && is->ballots != was->ballots) return node(after) + " counted a refusal of a request from an earlier term";
  if (auto broken = check_campaign_delay(before, message, after)) return broken;
  return check_answered(before, message, after);
}

Broken check_replies(const Raft& before, const Message& message, const Raft& after, std::span<const Message> sent) {
  // A leader or candidate of an old term learns the current term from the reply (Raft, Figure 2; H16).
  const bool told = std::ranges::any_of(
      sent, [&](const Message& answer) { return answer.to == message.from && answer.term == after.term(); });
  if (message.term < after.term() && wants_answer(message) && !told)
    return node(after) + " did not answer a message of an old term";
  // When the reply arrives, the sender may lead again in this very term: the reply must not look like one to a current
  // append (H7).
  const bool looks_current = std::ranges::any_of(sent, [&](const Message& answer) {
    const auto* reply = std::get_if<AppendReply>(&answer.body);
    return reply != nullptr && reply->index != Index(0);
  });
  const bool is_over = message.term < after.term() && std::holds_alternative<AppendRequest>(message.body);
  if (is_over && looks_current) return node(after) + " answered an append of an old term like a current one";
  const auto* asks = std::get_if<VoteRequest>(&message.body);
  if (asks == nullptr) return {};
  for (const Message& answer : sent) {
    const auto* says = std::get_if<VoteReply>(&answer.body);
    if (says == nullptr || answer.to != message.from) continue;
    if (auto broken = check_ballot(before, message, *asks, after, *says)) return broken;
  }
  return {};
}

Broken check_expired(Timer timer, const Raft& after) {
  if (timer == Timer::election) {
    // With PreVote a node needs a quorum of pre-votes before it starts an election. A single voter is its own quorum.
    const auto* candidate = std::get_if<Candidate>(&after.role_state());
    const bool in_election = candidate != nullptr && !candidate->pre_vote;
    const bool alone = after.cluster().incoming().size() == 1;
    if (in_election && after.options().pre_vote && !alone)
      return node(after) + " started an election without a pre-vote";
    return {};
  }
  const auto* leader = std::get_if<Leader>(&after.role_state());
  if (leader == nullptr || leader->peers.empty()) return {};
  if (timer == Timer::check_quorum && after.options().check_quorum)
    return node(after) + " still leads although it lost its quorum";
  if (timer == Timer::write_stall) return node(after) + " still leads although its disk hangs";
  // A leader that must step down may begin another transfer at once.
  if (timer == Timer::transfer && leader->transfer && after.cluster().can_still_lead(after.options().id))
    return node(after) + " did not end a leadership transfer at its deadline";
  return {};
}

Broken check_pair(const Raft& a, const Raft& b) {
  if (a.role() == RoleName::leader) {
    // At most one leader per term (Election Safety).
    if (b.role() == RoleName::leader && a.term() == b.term())
      return node(a) + " and " + node(b) + " lead the same term";
    if (auto broken = check_complete(a, b)) return broken;
  }
  if (b.role() == RoleName::leader) {
    if (auto broken = check_complete(b, a)) return broken;
  }
  if (auto broken = check_matching(a, b)) return broken;
  return check_committed(a, b);
}

Broken check_cluster(std::span<const Raft* const> nodes) {
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    for (std::size_t j = i + 1; j < nodes.size(); ++j) {
      if (auto broken = check_pair(*nodes[i], *nodes[j])) return broken;
    }
  }
  return {};
}

}  // namespace keel
