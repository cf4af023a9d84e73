#include "node/identity/identity.hpp"

#include <algorithm>

#include "node/identity/founding_number.hpp"
#include "node/identity/proposals.hpp"

namespace keel {
namespace {

// After a peer has started again, messages that it sent before may still arrive.
constexpr int late_messages = 10;  // election timeouts

}  // namespace

// Sends nothing until this start is on disk. Otherwise a crash could leave a peer that remembers a start which is
// missing from this node's notes, and the peer would take the node for an older copy of itself.
void Identity::introduce() {
  outbox.pause();
  metadata.write([this] {
    if (eligibility.is_failing()) return;
    outbox.resume();
    begin_introductions();
  });
}

// Called at the start, and when the members change.
void Identity::begin_introductions() {
  if (outbox.is_paused()) return;
  // A peer that is missing from the notes was replaced.
  knows_us_.erase_if([this](NodeId peer) { return !metadata.notes().peers.contains(peer); });
  introduction_due_ = node.now();
  introduction_pause_ = raft.options().heartbeat_interval;
}

// A transport may lose an introduction, and followers send each other nothing else until an election, which is too late
// to learn which peers to refuse. So the introduction is repeated until each member has shown that it knows this start:
// soon at first, because members that start together may not be connected yet. A sleeping node repeats nothing: its
// followers would take the question for a restart, and wake.
void Identity::run() {
  const Instant now = node.now();
  if (const auto due = next_deadline(); !due || now < *due) return;
  introduction_due_.reset();
  for (const NodeId peer : raft.cluster().members()) {
    if (peer == options.raft.id || knows_us_.contains(peer)) continue;
    messenger.send(peer, Introduction{.wants_answer = true});
    introduction_due_ = now + introduction_pause_;
  }
  introduction_pause_ = std::min(2 * introduction_pause_, raft.options().election_timeout);
}

// Whether to process a message that is addressed to this node.
bool Identity::admits(const PeerMessage& message, const Route* route) {
  if (eligibility.is_failing() || metadata.awaits_proposal()) return false;
  const NodeId from = message.from;
  const auto* introduction = std::get_if<Introduction>(&message.body);
  const bool asks = introduction != nullptr && introduction->wants_answer;
  if (!raft.is_possible(message.sender.added)) {
    node.reject(from, "message with an impossible index", RejectReason::malformed);
    return false;
  }
  metadata.follow_directories();
  if (peers.forget_replaced(message)) metadata.write();
  // Until a leader knows this start, it may still count acknowledgements of this node's previous start: see
  // Raft::doubt.
  const bool is_early = raft.doubt() && is_raft_message<Heartbeat>(message.body) && !peers.knows_us(message.sender);
  Peers::Verdict verdict = peers.judge(message);
  if (verdict != Peers::Verdict::known) {
    node.steady().end();
    if (newcomer.is_apart()) return newcomer.overhear(message), false;  // such a node has met no peer
  }
  // The sender may be a member whose proposal has lost. If it is of another history, its other messages show that.
  if (verdict == Peers::Verdict::other_founding && may_carry_proposal(message.body) &&
      have_same_source(message.sender.founding, metadata.notes().founding))
    return false;
  if (const auto proposal = metadata.proposal(); proposal && contradicts(message, *proposal, raft.log()))
    verdict = Peers::Verdict::other_founding;
  if (verdict == Peers::Verdict::lost_disk && peers.named(from) == Incarnation() && is_from_elected(message)) {
    metadata.edit().peers.erase(from);  // this node had met the wrong directory
    verdict = peers.judge(message);
  }
  if (verdict == Peers::Verdict::lost_disk && knows_later_members(message)) {
    // The sender is treated like a non-member: it may lead and ask for votes, but its own votes and acknowledgements
    // count for nothing here.
    peers.accept_successor(message);
    if (asks) answer(message, route);
    return !is_raft_message<VoteReply, AppendReply, HeartbeatReply>(message.body) && !is_early;
  }
  switch (verdict) {
    case Peers::Verdict::unknown:
    case Peers::Verdict::new_run:
      peers.forget_successor(from);
      if (raft.cluster().is_member(from)) {
        meet(message, route);
        return false;
      }
      // Only members are remembered. Raft decides about non-members: a newer configuration may include them.
      if (asks) answer(message, route);
      return !is_early;
    case Peers::Verdict::known: peers.forget_successor(from); break;
    case Peers::Verdict::impossible:
      node.reject(from, "message with an impossible start count", RejectReason::malformed);
      return false;
    case Peers::Verdict::refuses_us:
    case Peers::Verdict::outdates_us:
    case Peers::Verdict::cannot_tell: eligibility.refused_by(verdict, message); return false;
    case Peers::Verdict::other_founding: eligibility.yield_to_earlier_cluster(message); [[fallthrough]];
    case Peers::Verdict::other_cluster:
    case Peers::Verdict::lost_disk:
    case Peers::Verdict::old_copy: refuse(verdict, message, route); return false;
  }
  if (raft.cluster().is_member(from)) formats.heard(from, message.sender.newest_format);
  eligibility.accepted_by(from);
  node.forget_refusal(from);
  if (meeting_.contains(from)) return false;
  if (introduction_due_ && peers.knows_us(message.sender)) knows_us_.insert(from);
  if (asks) answer(message, route);
  return !is_early;
}

// Whether this node's log may be the one that is out of date, when it names another directory than the sender's. The
// log can only catch up if it listens to the present members (thesis 4.1).
bool Identity::knows_later_members(const PeerMessage& message) const {
  if (peers.named(message.from) == Incarnation()) return false;
  if (message.sender.added > raft.configurations().current()->find(message.from)->added) return true;
  // This log may also end with a configuration that was never committed.
  if (is_from_elected(message)) return true;
  if (message.sender.founding == 0 || message.sender.founding != metadata.notes().founding) return false;
  if (const auto* request = raft_body<VoteRequest>(message.body)) return request->last > raft.log().last();
  return message.from == raft.leader() && peers.is_successor(message);
}

// Whether a majority of this cluster has elected the sender, and no later term is known. A node without data has no
// founding to compare, and nothing to lose.
bool Identity::is_from_elected(const PeerMessage& message) const {
  const std::uint64_t founding = message.sender.founding;
  const std::uint64_t own = metadata.notes().founding;
  const auto proposal = metadata.proposal();
  const bool has_no_data =
      raft.log().last().index == Index(1) || (is_provisional(own) && raft.log().last() == raft.log().base());
  const bool is_ours = founding != 0 && (founding == (proposal ? proposal->founding : own) || has_no_data);
  return is_ours && commit_of_leader(message) && std::get<Message>(message.body).term >= raft.term();
}

// Confirms the start of this node that the sender of `message` remembers. `judge` has found it in this node's notes.
void Identity::answer(const PeerMessage& message, const Route* route) {
  messenger.send(message.from, Introduction{.confirmed = message.sender.peer_run}, route);
  node.wake();
}

// Remembers a new start of a peer, but only after the peer has answered a question of this node. The answer shows that
// the peer runs at the address that this node sends to. Without it, a copy of the peer's directory that runs elsewhere
// could make this node refuse the original permanently. Messages from the peer are dropped until its identity is on
// disk here: votes and acknowledgements count only if this node cannot forget which directory they came from.
void Identity::meet(const PeerMessage& message, const Route* route) {
  const NodeId from = message.from;
  const auto* introduction = std::get_if<Introduction>(&message.body);
  if (introduction != nullptr && introduction->wants_answer) answer(message, route);
  if (!peers.is_confirmed(message)) return request_introduction(from, message.sender.run);
  const bool first = peers.judge(message) == Peers::Verdict::unknown;
  peers.remember(message, *raft.configurations().current());
  met_[from] = node.now();
  if (first) meeting_.insert(from);
  // The peer soon reports that it is ready. But this node has dropped its replies so far, and may step down for lack of a
  // majority before the next regular heartbeat is answered.
  if (!first && node.policy().greets_restarted_peers && !raft.is_asleep())
    node.feed([this] { node.raft().expire(Timer::heartbeat); });
  metadata.write([this, message] {
    meeting_.erase(message.from);
    answer(message, nullptr);
  });
}

// The question is sent through the transport, not over the connection the message came from: the answer must come from
// the address that this node sends to.
void Identity::request_introduction(NodeId peer, Run run) {
  Question& last = asked_[peer];
  const Instant now = node.now();
  if (last.run == run && now < last.at + raft.options().heartbeat_interval) return;
  last = {run, now};
  messenger.send(peer, Introduction{.wants_answer = true});
  node.wake();
}

// The answer contains what this node remembers, from which the peer learns that it is refused. An answer is not
// answered, since that would never end.
void Identity::refuse(Peers::Verdict verdict, const PeerMessage& message, const Route* route) {
  const NodeId from = message.from;
  const auto* introduction = std::get_if<Introduction>(&message.body);
  if (introduction == nullptr || introduction->wants_answer) answer(message, route);
  if (verdict == Peers::Verdict::lost_disk && !raft.cluster().is_member(from)) return;  // it may join again

  const Duration a_while = late_messages * raft.options().election_timeout;
  const auto last = met_.find(from);
  const Instant since = last == met_.end() ? started_at_ : last->second;
  if (verdict == Peers::Verdict::old_copy && node.now() < since + a_while) {
    return node.reject(from, "message from before the peer's last restart", RejectReason::stale);
  }
  const auto told = refused_.find(from);
  if (told != refused_.end() && node.now() < told->second + a_while) return;
  if (told == refused_.end() && refused_.size() == Peers::max_peers) return;
  refused_.insert_or_assign(from, node.now());
  const Error why = peers.explain(verdict, message);
  if (raft.cluster().is_voter(from)) node.note_refusal(from, why);
  node.record(PeerRefused{from, why});
  node.wake();
}

}  // namespace keel
