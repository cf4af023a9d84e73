// Whether this directory may take part: founding a cluster, and what to do when other nodes know another directory
// under this id.
//
//   this directory                        who refuses it                                      then the node
//   ------------------------------------  --------------------------------------------------  -----------------------------
//   lacks a start that a peer remembers   a voter or a leader; anybody if it is a sole voter  fails, also at each later start
//   is named in its configuration         a leader that has committed that configuration      fails: it was replaced
//   has no data and could found           a leader; anybody if it only listens (`listens`)    founds nothing, and waits
//   has founded a cluster                 the leader of another one with the same genesis     fails; waits after a restart
//   any other, unless it waits to join    so many voters that the rest is no majority         fails
//
// No single machine that was left behind can stop a member: it is no leader, unless it is the sole voter of its
// cluster. That case requires a genesis with one member, and stops only that member.
#include "node/identity/eligibility.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/raft/sole_voter.hpp"
#include "node/identity/history_rank.hpp"

namespace keel {
namespace {

constexpr Duration shortest_listening = std::chrono::seconds(1);

bool has_no_data(const Raft& raft) { return raft.log().last().index <= Index(1); }

// Whether the node itself must find out that an earlier cluster exists, because no server asks for it.
bool listens(const NodeOptions& options) {
  return options.start == Start::join_or_found && !options.internal.waits_for_server;
}

}  // namespace

std::optional<Index> commit_of_leader(const PeerMessage& message) {
  if (const auto* append = raft_body<AppendRequest>(message.body)) return append->commit;
  if (const auto* heartbeat = raft_body<Heartbeat>(message.body)) return heartbeat->commit;
  return std::nullopt;
}

void Eligibility::start() {
  choose_start();
  began_joining_ = metadata.notes().joining;
}

// A promise from before a restart, or of a longer lease, runs out without a deadline.
bool Eligibility::is_steady() const {
  if (is_failing_ || raft.doubt() || raft.lacks_entries() || metadata.notes().joining) return false;
  return !metadata.notes().recovery_state.doubt && raft.longest_promise() == raft.options().lease;
}

void Eligibility::run() {
  while (auto warning = raft.take_warning())
    node.record(OptionsWarning{std::move(*warning)});
  report_wait();
  RecoveryState& recorded = metadata.edit().recovery_state;
  RecoveryState due = recovery_state_of(raft, recorded, !metadata.notes().peers.empty());
  // A durable state machine that is ahead of the log is accepted at the next start only if the notes say why.
  if (!due.doubt && applier.applied() > raft.log().stable()) due.doubt = recorded.doubt;
  if (due != recorded) {
    const Duration promise = due.longest_promise.value_or(Duration());
    const bool grows = promise > recorded.longest_promise.value_or(Duration());
    recorded = due;
    if (promise < raft.promise_limit()) raft.limit_promises(promise);
    metadata.write([this, promise, grows] {
      if (grows) raft.limit_promises(promise);
    });
  }
  if (metadata.notes().joining && !raft.lacks_entries()) {
    metadata.edit().joining = false;
    metadata.write();
  }
}

// A voter that is running gets a heartbeat interval to answer, so that a restart of all nodes causes no warning.
void Eligibility::report_wait() {
  if (raft.leader() != nobody) has_reported_wait_ = false;
  std::string why = has_reported_wait_ ? std::string() : node.why_election_waits();
  if (why.empty()) return report_wait_at_.reset();
  if (!report_wait_at_) report_wait_at_ = node.now() + raft.options().heartbeat_interval;
  if (node.now() < *report_wait_at_) return;
  report_wait_at_.reset();
  has_reported_wait_ = true;
  node.record(OptionsWarning{std::move(why)});
}

// The node has heard how far it must catch up. The notes are written before the leader gets an answer.
void Eligibility::joined_log(const JoinedLog& event) {
  metadata.edit().acknowledged = event.until;
  metadata.write();
}

// A member of an earlier cluster that has no leader is silent for up to two election timeouts, and must connect first.
void Eligibility::choose_start() {
  const bool has_lost_data = raft.lacks_entries() || raft.doubt();  // this node is a member that is being repaired
  if (!has_no_data(raft) || has_lost_data || metadata.notes().joining || options.internal.waits_for_server) return;
  if (options.start == Start::existing) return wait_to_be_added();
  if (!listens(options)) return;
  raft.delay_campaign(node.now() + std::max(raft.options().election_timeout * 5 / 2, shortest_listening));
}

// The caller writes the notes, so that a restart changes nothing.
void Eligibility::wait_to_be_added() {
  raft.wait_to_be_added();
  metadata.edit().joining = true;
  metadata.edit().acknowledged = unknown_end;
}

void Eligibility::become_founder() {
  raft.become_founder();
  metadata.edit().joining = began_joining_ = false;
  metadata.edit().acknowledged = {};
}

void Eligibility::refused_by(Peers::Verdict verdict, const PeerMessage& message) {
  const NodeId from = message.from;
  const std::optional<Index> commit = commit_of_leader(message);
  const bool has_other = verdict == Peers::Verdict::refuses_us;
  const bool expects_it = metadata.notes().joining && (!options.start || options.internal.asks_to_join);
  if (has_other && (expects_it || peers.is_recorded())) {
    // A leader that has committed less may not have heard of this directory yet.
    const bool was_replaced = !expects_it && !began_joining_ && commit >= raft.configurations().current_index();
    if (was_replaced) node.fail_node(peers.explain(verdict, message), ErrorCode::failed);
    return node.wake();
  }
  const bool may_found = has_no_data(raft) && (options.start || is_sole_voter(raft));
  const bool prevents_founding = has_other && may_found && (commit || listens(options));
  const bool proves_copy = verdict == Peers::Verdict::outdates_us && (commit || is_sole_voter(raft));
  if (!raft.cluster().is_voter(from) && !prevents_founding && !proves_copy) return;
  if (prevents_founding && !metadata.notes().joining) {
    wait_to_be_added();
    metadata.write();
  }
  if (refusing_.size() == Peers::max_peers || !refusing_.insert(from).second) return;
  const Error why = peers.explain(verdict, message);
  node.note_refusal(from, why);
  node.record(RefusedByPeer{from, why});
  if (verdict == Peers::Verdict::outdates_us) {
    metadata.edit().outdated = true;
    return fail_after_writing_notes(why);
  }
  if (prevents_founding && is_sole_voter(raft)) {
    return fail_after_writing_notes(
        {ErrorCode::wrong_incarnation,
         fmt::format("this data directory is new, but node {} belongs to a cluster of which this node "
                     "is a member already, so none was founded: let this node join that cluster "
                     "(docs/guide/troubleshooting.md), or start it with `Start::new_cluster` if that cluster is gone",
                     from.value())});
  }
  // Peers expect the directory that this id had before, until they hear that it was replaced.
  const bool may_be_new = expects_it || options.internal.outlasts_refusals ||
                          (began_joining_ && !metadata.notes().joining) || peers.added() > Index() ||
                          (may_found && options.internal.waits_for_server);
  if (!may_be_new && !raft.cluster().is_quorum([&](NodeId id) { return !refusing_.contains(id); }))
    fail_after_writing_notes(why);
  node.wake();
}

// The message is from a cluster with the same genesis and another founding. If that cluster has a leader, and had
// another directory as this member, then this node's cluster was founded by mistake, and its clients' writes never
// reach the real cluster. A restore or recovery is no such mistake: the other cluster is then the one that the operator
// has given up.
void Eligibility::yield_to_earlier_cluster(const PeerMessage& message) {
  if (raft.term().value() >= terms_per_rank || raft.configurations().current()->history.shared_until != Index()) return;
  const Member* self = raft.configurations().current()->find(options.raft.id);
  const bool is_founder = self != nullptr && self->added == Index();
  const bool had_other = message.sender.peer != Incarnation() && message.sender.peer != metadata.notes().incarnation;
  if (!is_founder || !had_other || !commit_of_leader(message)) return;
  wait_to_be_added();
  fail_after_writing_notes(
      {ErrorCode::wrong_incarnation,
       fmt::format("node {} leads a cluster that began with the same name, members and addresses, and that "
                   "had another data directory as this member: this node has founded a second cluster, and "
                   "has stopped. Its files are kept, with writes that the other cluster lacks. Move them "
                   "aside, and let this node join with an empty directory "
                   "(docs/guide/troubleshooting.md); or start it with `Start::new_cluster` if the other "
                   "cluster is the wrong one",
                   message.from.value())});
}

// Sends nothing any more, and fails once the notes say why.
void Eligibility::fail_after_writing_notes(const Error& why) {
  is_failing_ = true;
  outbox.pause();
  metadata.write([this, why] { node.fail_node(why, ErrorCode::failed); });
  node.wake();
}

}  // namespace keel
