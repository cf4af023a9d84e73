// The leader's side of log replication (Raft, section 5.3): what is sent to each peer and what its replies prove.
//
// Only the first probe carries entries. So a new leader's first entry needs one round trip, but a one-way link does not
// get the same megabyte with every heartbeat. A follower with a full disk does not answer empty probes, because each
// answer would bring the entries again.
//
// CheckQuorum has no period: the leader steps down one election timeout after it last heard a quorum, so no boundary of
// a window can be missed.
#include <algorithm>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "keel/raft/raft.hpp"

namespace keel {

Result<LogPosition> Raft::propose(EntryKind kind, Payload payload, std::optional<Term> expected) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return not_leader_error();
  if (expected && *expected != hard_state_.term) {
    return fail(ErrorCode::wrong_term, "the current term is " + std::to_string(hard_state_.term.value()) +
                                           ", expected " + std::to_string(expected->value()));
  }
  if (is_start_pending()) return pending_start_error();
  if (is_for_raft(kind)) return fail(ErrorCode::invalid, "only Raft itself creates entries of this kind");
  if (leader->transfer) return fail(ErrorCode::no_leader, "a leadership transfer is in progress; try again");
  // A leader that is cut off refuses proposals, which are then certainly in no log. Accepted ones would end with an
  // unknown outcome when this leader steps down.
  if (leader->is_cut_off) return fail(ErrorCode::no_leader, "the leader does not hear a majority; try again");
  if (payload.size() > options_.max_entry_bytes) {
    return fail(ErrorCode::too_large, "the entry has " + std::to_string(payload.size()) + " bytes; the limit is " +
                                          std::to_string(options_.max_entry_bytes));
  }
  const std::size_t cost = payload.size() + Log::entry_overhead;
  if (leader->uncommitted_bytes != 0 && leader->uncommitted_bytes + cost > options_.max_uncommitted_bytes) {
    return fail(ErrorCode::overloaded,
                "too many proposed bytes are not yet committed and durable on the leader; try again");
  }
  has_input_ = true;  // not for a refusal, or a caller that tries in every turn would cause turn after turn
  append(kind, std::move(payload));
  if (options_.max_append_delay > Duration()) gather_last_entry(*leader, cost);
  return LogPosition{hard_state_.term, log_.last().index};
}

// Delays sending new entries during a write, to batch them. To the peers this looks like a slower network. The delay
// counts from the beginning of the write, so a leader whose disk hangs delays nothing, and the followers commit without
// it (thesis 10.2.1).
void Raft::gather_last_entry(Leader& leader, std::size_t bytes) {
  constexpr std::size_t enough_for_a_message = 64u << 10;
  if (!leader.gathered) {
    const auto writing_since = writes_.current_since();
    if (!writing_since || now_ >= *writing_since + options_.max_append_delay) return;
    leader.gathered = {.first = log_.last().index, .until = *writing_since + options_.max_append_delay};
  }
  leader.gathered->bytes += bytes;
  if (leader.gathered->bytes >= enough_for_a_message) leader.gathered.reset();
}

void Raft::append(EntryKind kind, Payload payload) {
  Entry entry{log_.last().index.next(), hard_state_.term, kind, std::move(payload)};
  auto& leader = std::get<Leader>(role_);
  leader.uncommitted_bytes += Log::cost(entry);
  leader.appended_at = now_;
  if (is_spacing(leader)) announce_with_next_append(leader);
  if (kind != EntryKind::command && kind < EntryKind::application) leader.prompt_until = entry.index;
  emit(EntriesAppended{{entry.index, entry.index}, hard_state_.term});
  writes_.append(entry);
  log_.append(std::move(entry));
}

void Raft::replicate(Leader& leader) {
  for (Progress& peer : leader.peers)
    replicate_to(leader, peer);
}

void Raft::replicate_to(Leader& leader, Progress& peer) {
  while (peer.can_send(options_)) {
    const Index last = leader.gathered ? leader.gathered->first.previous() : log_.last().index;
    const bool probes = peer.state == ReplicationState::probe;
    if (peer.next > last && !probes) return;
    if (peer.next <= log_.base().index) {
      // The entries that the peer needs are compacted. This includes the base itself, although its term is still known:
      // otherwise a peer that needs exactly that entry would wait forever while the log after the base is empty (H11).
      return request_snapshot(peer);
    }
    const bool in_memory = peer.next >= log_.cache_first();
    if (!in_memory && !probes) return request_fetch(leader, peer);
    const auto entries = log_.cached({peer.next, last}, options_.max_append_bytes, options_.max_append_entries);
    send_append(peer, Entries(entries));
  }
}

void Raft::request_snapshot(Progress& peer) {
  const ReplicationState before = peer.state;
  peer.become_snapshot(std::max(peer.next, log_.base().index.next()));
  report_state_change(peer, before);
  out_.send_snapshot.push_back(peer.id);
}

// A follower applies eight commands together for little more than the cost of one. Any lower commit index is true too.
Index Raft::commit_to_send(Progress& peer) {
  constexpr std::uint64_t batch = 8;
  const Leader& leader = std::get<Leader>(role_);
  if (!leader.defers_notices || std::exchange(peer.is_commit_due, false)) return commit_;
  const bool keeps_up = peer.state == ReplicationState::pipeline && peer.is_fit;
  const bool may_wait = peer.commit_sent >= leader.prompt_until && commit_ < peer.commit_sent + batch;
  return keeps_up && may_wait ? peer.commit_sent : commit_;
}

void Raft::send_append(Progress& peer, Entries&& entries) {
  const Index previous = peer.next.previous();
  const LogPosition before{log_.term_at(previous).value(), previous};
  MessageBody& body = post(writes_.hard_state_gate(), peer.id).body;
  const auto& request = body.emplace<AppendRequest>(before, commit_to_send(peer), std::move(entries));
  peer.on_sent(request.entries);
  peer.commit_sent = std::max(peer.commit_sent, std::min(request.commit, previous + request.entries.size()));
}

// Reads older entries from the store: only durable ones, and no more than fit in one message.
void Raft::request_fetch(Leader& leader, Progress& peer) {
  peer.fetching = ++leader.fetches;
  const IndexRange stored{peer.next, std::min(log_.cache_first().previous(), log_.stable())};
  out_.fetch.push_back({peer.id, hard_state_.term, peer.fetching, stored.first_few(options_.max_append_entries),
                        options_.max_append_bytes});
}

void Raft::fetched(const Fetch& fetch, std::vector<Entry> entries) {
  has_input_ = true;
  auto* leader = std::get_if<Leader>(&role_);
  Progress* peer = leader != nullptr && fetch.term == hard_state_.term ? leader->find(fetch.peer) : nullptr;
  if (peer == nullptr || peer->fetching != fetch.request) return;  // requested in an earlier term or abandoned
  // A late reply showed that the peer has the entries, and they were compacted.
  if (fetch.range.first <= log_.base().index) {
    peer->fetching = 0;
    return;
  }
  Index expected = fetch.range.first.previous();
  const bool ours = std::ranges::all_of(
      entries, [&](const Entry& entry) { return entry.index == ++expected && log_.has({entry.term, entry.index}); });
  if (entries.empty() || !ours) {
    return fetch_failed(fetch,
                        {ErrorCode::corrupt, "the store returned no entries, or entries that this log does not have"});
  }
  peer->fetching = 0;
  if (entries.front().index != peer->next) return;  // meanwhile a late reply showed that the peer has more
  const std::size_t count = std::min(Log::fitting(entries, options_.max_append_bytes), options_.max_append_entries);
  entries.erase(entries.begin() + static_cast<std::ptrdiff_t>(count), entries.end());
  send_append(*peer, std::move(entries));
}

void Raft::fetch_failed(const Fetch& fetch, const Error& why) {
  has_input_ = true;
  auto* leader = std::get_if<Leader>(&role_);
  Progress* peer = leader != nullptr && fetch.term == hard_state_.term ? leader->find(fetch.peer) : nullptr;
  if (peer == nullptr || peer->fetching != fetch.request) return;
  peer->fetching = 0;
  if (why.code == ErrorCode::compacted) return request_snapshot(*peer);
  emit(FetchFailed{fetch.peer, fetch.range, why});
  pause_replication(*peer);  // the peer's next reply starts another attempt (H49)
}

void Raft::unreachable(NodeId id) {
  has_input_ = true;
  auto* leader = std::get_if<Leader>(&role_);
  Progress* peer = leader != nullptr ? leader->find(id) : nullptr;
  if (peer != nullptr && peer->state == ReplicationState::pipeline) pause_replication(*peer);
}

// Sends the peer nothing but heartbeats, and with each a probe without entries, until it replies to one. So a dead peer
// costs little. If the entry after `match` is compacted, the peer may still have it: the probe's answer shows that.
void Raft::pause_replication(Progress& peer) {
  const ReplicationState before = peer.state;
  peer.become_probe(std::max(peer.match, log_.base().index).next());
  peer.probing = true;
  report_state_change(peer, before);
}

void Raft::report_state_change(const Progress& peer, ReplicationState before) {
  if (peer.state != before) emit(PeerStateChanged{peer.id, peer.state});
}

// Every reply from a follower starts here: it shows that the peer is alive.
Progress* Raft::find_replying_peer(const Message& message) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) {
    reject(message, RejectReason::stale);
    return nullptr;
  }
  Progress* peer = leader->find(message.from);
  if (peer == nullptr) {
    reject(message, RejectReason::non_member);
    return nullptr;
  }
  measure_round_trip(*peer, message);
  peer->last_heard = now_;
  return peer;
}

void Raft::handle_append_reply(const Message& message, const AppendReply& reply) {
  Progress* peer = find_replying_peer(message);
  if (peer == nullptr) return;
  if (reply.index > log_.last().index) return reject(message, RejectReason::malformed);
  const ReplicationState before = peer->state;
  if (reply.lost) {
    if (peer->on_lost(reply, log_)) ++std::get<Leader>(role_).losses;
    return report_state_change(*peer, before);
  }
  if (!reply.accepted) {
    if (!peer->on_refused(reply, log_)) return reject(message, RejectReason::stale);
    return report_state_change(*peer, before);
  }
  if (!peer->on_accepted(reply.index)) return;
  report_state_change(*peer, before);
  auto& leader = std::get<Leader>(role_);
  if (is_spacing(leader)) postpone_heartbeat(leader);
  if (peer->match > commit_) maybe_commit(leader);
}

// The position of the peer's `match`. Empty if the log no longer knows the term: a wrong term would make the peer
// report lost entries.
LogPosition Raft::match_position(const Progress& peer) const {
  const auto term = log_.term_at(peer.match);
  return term ? LogPosition{*term, peer.match} : LogPosition{};
}

// Starts a round: tells all peers that this leader is alive and how far they may commit, and asks for a reply.
// Deviation: in Figure 2 a heartbeat is an append without entries. Here it is a separate message that is answered
// without looking at the log, so a slow disk delays neither reads nor the sign of life. In return it may only announce
// commits up to what the peer is known to have.
void Raft::send_heartbeats(Leader& leader) {
  ++leader.round;
  for (Progress& peer : leader.peers) {
    const Index commit = std::min(commit_, peer.match);
    peer.commit_sent = std::max(peer.commit_sent, commit);
    send_now(peer.id, Heartbeat{.commit = commit,
                                .round = leader.round,
                                .promise = leader.lease.given_up ? Duration() : options_.lease,
                                .match = match_position(peer)});
  }
  ask_for_lease(leader);
}

// The regular round. It also asks for whatever has been unanswered for a whole interval.
// Deviation: Figure 2 retransmits unanswered entries. That would send everything twice to a peer whose disk is merely
// slow, and the same entries with every heartbeat to a peer that never answers. So the question has no entries.
void Raft::handle_heartbeat_timer(Leader& leader) {
  leader.heartbeat_due = now_ + options_.heartbeat_interval;
  leader.skipped_heartbeats = 0;
  leader.announced_at = now_;
  leader.losses +=
      std::erase_if(leader.peers, [&](const Progress& peer) { return peer.leaves && now_ >= *peer.leaves; });
  const bool was_silent_itself = std::exchange(leader.has_postponed_heartbeat, false);
  leader.is_cut_off = !was_silent_itself && lost_quorum(leader, now_ + options_.election_timeout / 2);
  send_heartbeats(leader);
  time_round_trips(leader);
  for (Progress& peer : leader.peers) {
    peer.measure_lag(log_.last().index, now_);
    if (peer.needs_reminder()) send_append(peer, {});
    peer.acked_since_heartbeat = false;
  }
  if (leader.transfer) leader.transfer->ask_again = true;
  hand_to_preferred(leader);
}

// Appends show that the leader is alive, and their replies show the same of its peers. Every fourth heartbeat is still
// sent, because its replies report the peers' clocks and fitness. The next heartbeat comes one interval after the last
// append, so no peer waits longer for a message than it would otherwise.
bool Raft::skip_heartbeat(Leader& leader) {
  constexpr unsigned most_in_a_row = 3;
  if (!leader.defers_notices || spaces_heartbeats_ || leader.skipped_heartbeats == most_in_a_row) return false;
  const Instant next = leader.appended_at + options_.heartbeat_interval;
  if (next <= now_ || leader.is_cut_off || leader.transfer || options_.lease > Duration()) return false;
  // Even if no reply comes until then, this leader must not seem to be cut off.
  const Instant heard_after = next + (options_.heartbeat_interval - options_.election_timeout) / 2;
  const bool all_keep_up = std::ranges::all_of(leader.peers, [&](const Progress& peer) {
    return peer.state == ReplicationState::pipeline && peer.is_fit && !peer.leaves && peer.next > log_.last().index &&
           peer.acked_since_heartbeat && peer.last_heard > heard_after;
  });
  if (!all_keep_up) return false;
  ++leader.skipped_heartbeats;
  leader.heartbeat_due = next;
  for (Progress& peer : leader.peers) {
    peer.measure_lag(log_.last().index, now_);
    peer.acked_since_heartbeat = false;
    peer.is_commit_due = true;
  }
  return true;
}

void Raft::handle_heartbeat_reply(const Message& message, const HeartbeatReply& reply) {
  Progress* peer = find_replying_peer(message);
  if (peer == nullptr) return;
  auto& leader = std::get<Leader>(role_);
  if (reply.round > leader.round) return reject(message, RejectReason::malformed);
  peer->round = std::max(peer->round, reply.round);
  peer->is_fit = reply.fitness == Fitness::fit;
  if (is_spacing(leader)) postpone_heartbeat(leader);
  if (reply.promise == Duration() || reply.promise < options_.lease) return;
  peer->promised_round = std::max(peer->promised_round, reply.round);
  extend_lease(leader);
}

// Raft, section 5.4.2: a leader commits only entries of its own term by counting replicas; earlier entries are
// committed with them (H1).
void Raft::maybe_commit(Leader& leader) {
  const Index reached = cluster().quorum_value([&](NodeId id) {
    if (id == options_.id) return log_.stable();
    const Progress* peer = leader.find(id);
    return peer == nullptr ? Index() : peer->match;
  });
  if (reached <= commit_ || log_.term_at(reached) != hard_state_.term) return;
  commit_to(reached);
}

// Entries that the others have committed stay in memory until they are durable here too, so they count until then.
void Raft::release_uncommitted_bytes(Leader& leader, Index ready) {
  constexpr std::size_t all = std::numeric_limits<std::size_t>::max();
  while (leader.released < ready) {
    const auto run = log_.cached({leader.released.next(), ready}, all, all);
    KEEL_ASSERT(!run.empty(), "a leader's entries stay in memory until they are committed and durable here");
    for (const Entry& entry : run)
      leader.uncommitted_bytes -= Log::cost(entry);
    leader.released = run.back().index;
  }
}

void Raft::defer_commit_notices(bool defers) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  leader->defers_notices = defers;
  has_input_ = has_input_ || !defers;
}

void Raft::hasten_commit_notices() {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  leader->prompt_until = log_.last().index;
  has_input_ = true;
}

// Without eager notices followers learn the commit index from the next append or heartbeat.
bool Raft::owes_commit_notice(const Leader& leader, const Progress& peer) const {
  if (!options_.eager_commit || peer.state != ReplicationState::pipeline) return false;
  if (leader.defers_notices && peer.commit_sent >= leader.prompt_until) return false;
  return std::min(commit_, peer.match) > peer.commit_sent;
}

void Raft::send_commit_notices(Leader& leader) {
  for (Progress& peer : leader.peers) {
    if (!owes_commit_notice(leader, peer)) continue;
    peer.commit_sent = std::min(commit_, peer.match);
    send_now(peer.id, Heartbeat{.commit = peer.commit_sent, .match = match_position(peer)});
  }
}

}  // namespace keel
