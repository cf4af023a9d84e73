// This node's identity, and which peers it accepts messages from. See Peers for the rules.
#include <algorithm>

#include <fmt/format.h>

#include "node/founding.hpp"
#include "node/impl.hpp"

namespace keel {
namespace {

// After a peer has started again, messages that it sent before may still arrive.
constexpr int late_messages = 10;  // election timeouts

// Whether the message could count as the sender's vote or acknowledgement.
bool is_raft_reply(const PeerMessage& message) {
  const auto* protocol = std::get_if<Message>(&message.body);
  return protocol != nullptr &&
         (std::holds_alternative<VoteReply>(protocol->body) || std::holds_alternative<AppendReply>(protocol->body) ||
          std::holds_alternative<HeartbeatReply>(protocol->body));
}

}  // namespace

// Sends nothing until this start is on disk. Otherwise a crash could leave a peer that remembers a start which is
// missing from this node's notes, and the peer would take the node for an older copy of itself.
void Node::Impl::introduce() {
  outbox.pause();
  write_notes([this] {
    if (is_failing) return;
    outbox.resume();
    begin_introductions();
  });
}

// At the start, and when the members change.
void Node::Impl::begin_introductions() {
  if (outbox.is_paused()) return;
  std::erase_if(knows_us, [this](NodeId peer) { return !peers.notes().peers.contains(peer); });  // it was replaced
  introduction_due = executor.now();
  introduction_pause = raft.options().heartbeat_interval;
}

// A transport may lose an introduction, and followers send each other nothing else until an election, which is too late
// to learn which peers to refuse. So it is repeated until each member has shown that it knows this start: soon at first,
// because members that start together may not be connected yet.
void Node::Impl::introduce_again(Instant now) {
  if (!introduction_due || now < *introduction_due) return;
  introduction_due.reset();
  for (const NodeId peer : raft.cluster().members()) {
    if (peer == options.raft.id || knows_us.contains(peer)) continue;
    outbox.send(to_peer(peer, Introduction{.wants_answer = true}), nullptr);
    introduction_due = now + introduction_pause;
  }
  introduction_pause = std::min(2 * introduction_pause, raft.options().election_timeout);
}

void Node::Impl::write_notes(std::move_only_function<void()> then) {
  WriteBatch batch;
  batch.notes = encode(peers.notes());
  pilot.log.write(std::move(batch), [this, weak = alive(), then = std::move(then)](Result<void> result) mutable {
    const auto self = weak.lock();
    if (self == nullptr || !runs()) return;
    if (!result) return store_failed(result.error());
    if (then) then();
    wake();
  });
}

// Whether to process a message that is addressed to this node.
bool Node::Impl::admits(const PeerMessage& message, const Route* route) {
  if (is_failing) return false;
  const NodeId from = message.from;
  const auto* introduction = std::get_if<Introduction>(&message.body);
  const bool asks = introduction != nullptr && introduction->wants_answer;
  if (!raft.is_possible(message.sender.added)) {
    reject(from, "message with an impossible index", RejectReason::malformed);
    return false;
  }
  follow_directories();
  if (peers.forget_replaced(message)) write_notes({});
  // Until a leader knows this start, it may still count acknowledgements of the last one: see Raft::doubt.
  const auto* protocol = std::get_if<Message>(&message.body);
  const bool is_early = raft.doubt() && protocol != nullptr && std::holds_alternative<Heartbeat>(protocol->body) &&
                        !peers.knows_us(message.sender);
  Peers::Verdict verdict = peers.judge(message);
  if (verdict == Peers::Verdict::lost_disk && peers.named(from) == Incarnation() && is_from_elected(message)) {
    peers.notes().peers.erase(from);  // this node had met the wrong directory
    verdict = peers.judge(message);
  }
  if (verdict == Peers::Verdict::lost_disk && knows_later_members(message)) {
    // Like a non-member: it may lead and ask for votes, but its own votes and acknowledgements count for nothing here.
    peers.accept_successor(message);
    if (asks) answer(message, route);
    return !is_raft_reply(message) && !is_early;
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
      reject(from, "message with an impossible start count", RejectReason::malformed);
      return false;
    case Peers::Verdict::refuses_us:
    case Peers::Verdict::outdates_us:
    case Peers::Verdict::cannot_tell: refused_by(verdict, message); return false;
    case Peers::Verdict::other_founding: yield_to_earlier_cluster(message); [[fallthrough]];
    case Peers::Verdict::other_cluster:
    case Peers::Verdict::lost_disk:
    case Peers::Verdict::old_copy: refuse(verdict, message, route); return false;
  }
  if (raft.cluster().is_member(from)) formats[from] = message.sender.newest_format;
  refusing.erase(from);
  if (meeting.contains(from)) return false;
  if (introduction_due && peers.knows_us(message.sender)) knows_us.insert(from);
  if (asks) answer(message, route);
  return !is_early;
}

// A leader has the newest configuration, so nobody can know a later one.
void Node::Impl::follow_directories() {
  peers.follow(raft.configurations().current(), options.raft.id);
  if (raft.role() == RoleName::leader) peers.forget_successors();
}

// Whether this node's log may be the one that is out of date, when it names another directory than the sender's. The log can
// only catch up if it listens to the present members (thesis 4.1).
bool Node::Impl::knows_later_members(const PeerMessage& message) const {
  if (peers.named(message.from) == Incarnation()) return false;
  if (message.sender.added > raft.configurations().current()->find(message.from)->added) return true;
  // This log may also end with a configuration that was never committed.
  if (is_from_elected(message)) return true;
  if (message.sender.founding == 0 || message.sender.founding != peers.notes().founding) return false;
  const auto* protocol = std::get_if<Message>(&message.body);
  const auto* request = protocol == nullptr ? nullptr : std::get_if<VoteRequest>(&protocol->body);
  if (request != nullptr) return request->last > raft.log().last();
  return message.from == raft.leader() && peers.is_successor(message);
}

// Whether a majority of this cluster has elected the sender, and no later term is known. A node without data has no founding to
// compare, and nothing to lose.
bool Node::Impl::is_from_elected(const PeerMessage& message) const {
  const std::uint64_t founding = message.sender.founding;
  const bool is_ours = founding != 0 && (founding == peers.notes().founding || raft.log().last().index == Index(1));
  return is_ours && commit_of_leader(message) && std::get<Message>(message.body).term >= raft.term();
}

// Confirms the start of this node that the sender of `message` remembers. `judge` has found it in this node's notes.
void Node::Impl::answer(const PeerMessage& message, const Route* route) {
  outbox.send(to_peer(message.from, Introduction{.confirmed = message.sender.peer_run}), route);
  wake();
}

// Remembers a new start of a peer, but only after the peer has answered a question of this node. The answer shows that
// the peer runs at the address that this node sends to. Without it, a copy of the peer's directory that runs elsewhere
// could make this node refuse the original permanently. Messages from the peer are dropped until its identity is on
// disk here: votes and acknowledgements count only if this node cannot forget which directory they came from.
void Node::Impl::meet(const PeerMessage& message, const Route* route) {
  const NodeId from = message.from;
  const auto* introduction = std::get_if<Introduction>(&message.body);
  if (introduction != nullptr && introduction->wants_answer) answer(message, route);
  if (!peers.is_confirmed(message)) return ask_who(from, message.sender.run);
  const bool first = peers.judge(message) == Peers::Verdict::unknown;
  peers.remember(message, *raft.configurations().current());
  met[from] = executor.now();
  if (first) meeting.insert(from);
  write_notes([this, message] {
    meeting.erase(message.from);
    answer(message, nullptr);
  });
}

// Sent through the transport, not over the connection the message came from: the answer must come from the address that
// this node sends to.
void Node::Impl::ask_who(NodeId peer, Run run) {
  Question& last = asked[peer];
  const Instant now = executor.now();
  if (last.run == run && now < last.at + raft.options().heartbeat_interval) return;
  last = {run, now};
  outbox.send(to_peer(peer, Introduction{.wants_answer = true}), nullptr);
  wake();
}

// The answer contains what this node remembers, from which the peer learns that it is refused. An answer is not
// answered, since that would never end.
void Node::Impl::refuse(Peers::Verdict verdict, const PeerMessage& message, const Route* route) {
  const NodeId from = message.from;
  const auto* introduction = std::get_if<Introduction>(&message.body);
  if (introduction == nullptr || introduction->wants_answer) answer(message, route);
  if (verdict == Peers::Verdict::lost_disk && !raft.cluster().is_member(from)) return;  // it may join again

  const Duration a_while = late_messages * raft.options().election_timeout;
  const auto last = met.find(from);
  const Instant since = last == met.end() ? started_at : last->second;
  if (verdict == Peers::Verdict::old_copy && executor.now() < since + a_while) {
    return reject(from, "message from before the peer's last restart", RejectReason::stale);
  }
  const auto told = refused.find(from);
  if (told != refused.end() && executor.now() < told->second + a_while) return;
  if (told == refused.end() && refused.size() == Peers::max_peers) return;
  refused.insert_or_assign(from, executor.now());
  events.record(PeerRefused{from, peers.explain(verdict, message)});
  wake();
}

// The leader relies on entries that this node's disk has lost. The notes keep this across restarts; they are written before
// anything is removed from the log.
void Node::Impl::entries_lost(const EntriesLost& event) {
  peers.notes().acknowledged = event.acknowledged;
  write_notes({});
  begin_repair({});
}

// The node has heard how far it must catch up. As above, the notes are written before the leader gets an answer.
void Node::Impl::joined_log(const JoinedLog& event) {
  peers.notes().acknowledged = event.until;
  write_notes({});
}

// Without `damage`, entries are missing and nothing else is known.
void Node::Impl::begin_repair(const std::optional<Error>& damage) {
  if (!damage && peers.notes().joining) return;  // nothing was lost
  if (repairing || (!damage && !raft.lacks_entries())) return;
  repairing = true;
  const Error lost{
      ErrorCode::corrupt,
      fmt::format("the log ends at entry {}, but later ones may have been acknowledged: the disk has lost them",
                  raft.log().last().index.value())};
  events.record(RepairStarted{damage.value_or(lost), raft.lacks_entries() || entry_repair.has_uncommitted(raft)});
}

// Called once a turn, after Raft's writes were handed to the store.
void Node::Impl::end_repair_if_done() {
  while (auto warning = raft.take_warning())
    events.record(OptionsWarning{std::move(*warning)});
  Pledges& recorded = peers.notes().pledges;
  if (const Pledges due = pledges_of(raft, recorded, !peers.notes().peers.empty()); due != recorded) {
    const Duration promise = due.longest_promise.value_or(Duration());
    const bool grows = promise > recorded.longest_promise.value_or(Duration());
    recorded = due;
    if (promise < raft.promise_limit()) raft.limit_promises(promise);
    write_notes([this, promise, grows] {
      if (grows) raft.limit_promises(promise);
    });
  }
  if (peers.notes().joining && !raft.lacks_entries()) {
    peers.notes().joining = false;
    write_notes({});
    connect_members();
  }
  if (!repairing || raft.lacks_entries() || !entry_repair.empty() || unreadable_from || snapshots.lost_state) return;
  repairing = false;
  events.record(RepairEnded{raft.log().last().index});
}

// The level that all members read, as far as they were heard. One that starts later must be as new.
std::uint64_t Node::Impl::draw_founding() const {
  std::uint16_t level = std::min(options.newest_format, newest_format);
  for (const auto& [id, newest] : formats)
    level = std::min(level, newest);
  return make_founding(options.raft.seed.drawn, static_cast<std::uint8_t>(level));
}

void Node::Impl::learn_founding(std::uint64_t founding) {
  if (peers.notes().founding != 0 || founding == 0) return;
  peers.notes().founding = founding;
  write_notes({});
}

// A durable state machine or a snapshot may have come past the entry with the founding before the notes had it. That entry is
// then never applied again.
void Node::Impl::recall_founding() {
  const bool is_passed = std::max(applier.applied(), snapshots.newest()) >= founding_index;
  const bool is_in_log = raft.log().first() <= founding_index && founding_index <= raft.log().stable();
  if (peers.notes().founding != 0 || !is_passed || !is_in_log) return;
  pilot.log.read({founding_index, founding_index}, 1, [this, weak = alive()](Result<std::vector<Entry>> found) {
    const auto self = weak.lock();
    if (self == nullptr || !found || found->empty()) return;  // a leader tells it too
    feed([&] { learn_founding(wire::envelope_of(found->front().payload).origin_tag); });
  });
}

}  // namespace keel
