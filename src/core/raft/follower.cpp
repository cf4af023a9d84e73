// The follower's side of log replication (Raft, Figure 2, AppendEntries), and what every role does with a commit.
#include <algorithm>

#include "core/base/assert.hpp"
#include "keel/raft/raft.hpp"

namespace keel {

void Raft::handle_append_request(const Message& message, AppendRequest& request) {
  Index expected = request.previous.index;
  Term before = request.previous.term;
  for (const Entry& entry : request.entries) {
    if (entry.index != ++expected || entry.term < before || entry.term > message.term) {
      return reject(message, RejectReason::malformed);
    }
    before = entry.term;
  }
  if (!accept_leader(message.from)) return;
  if (vote_floor_ == unknown_end) learn_join_point(request.previous);

  // Everything up to our base is committed, so every leader has it, and no entry of a later term in its place.
  const Index end = request.previous.index + request.entries.size();
  std::span<Entry> entries(request.entries);
  if (request.previous.index < log_.base().index) {
    const std::size_t compacted = std::min<std::size_t>(entries.size(), log_.base().index - request.previous.index);
    if ((compacted == 0 ? request.previous.term : entries[compacted - 1].term) > log_.base().term)
      return report_committed_conflict(message, request.previous.index + compacted);
    entries = entries.subspan(compacted);
  } else if (!log_.has(request.previous)) {
    if (request.previous.index <= commit_) return report_committed_conflict(message, request.previous.index);
    return refuse_append(message, request.previous);
  }
  if (!append_missing(message, entries)) return;
  // Commit only what this message verified: our log may continue with entries of an old leader (H3).
  commit_to(std::min(request.commit, end));
  // What a snapshot covers is committed, so the leader need not send it again. But a leader that has committed less
  // may have lost those entries, and its next ones show that.
  const Index covered = request.commit >= log_.base().index ? log_.base().index : Index();
  send_when_durable(message.from, AppendReply{.accepted = true, .index = std::max(end, covered), .hint = {}});
}

// Deviation: Raft, section 5.3, goes back one entry per refusal, or one conflicting term of the follower. The hint lets
// both sides skip a whole term per probe; see the example at AppendReply.
void Raft::refuse_append(const Message& message, LogPosition previous) {
  send_when_durable(message.from, AppendReply{.accepted = false,
                                              .index = previous.index,
                                              .hint = log_.last_not_above(previous.index, previous.term)});
}

// Entries that we already have stay: a late, shorter append must not remove what a later one verified (H5).
bool Raft::append_missing(const Message& message, std::span<Entry> entries) {
  std::size_t known = 0;
  while (known < entries.size() && log_.has({entries[known].term, entries[known].index}))
    ++known;
  entries = entries.subspan(known);
  if (entries.empty()) return true;

  const Index first = entries.front().index;
  // The genesis entry is always committed. A different one belongs to another cluster.
  if (first <= std::max({commit_, protected_, genesis() != nullptr ? Index(1) : Index()})) {
    report_committed_conflict(message, first);
    return false;
  }
  if (first <= log_.last().index) truncate_from(first);
  bool reconfigured = false;
  for (Entry& entry : entries) {
    if (entry.kind == EntryKind::configuration || entry.kind == EntryKind::genesis) {
      if (auto taken = configurations_.append(entry); !taken) {
        emit(ProtocolViolation{"entry " + std::to_string(entry.index.value()) + ": " + taken.error().message});
        return false;
      }
      reconfigured = true;
    }
    writes_.append(entry);
    log_.append(std::move(entry));
  }
  emit(EntriesAppended{{first, log_.last().index}, hard_state_.term});
  if (reconfigured) configuration_changed();
  return true;
}

void Raft::report_committed_conflict(const Message& message, Index index) {
  emit(ProtocolViolation{"node " + std::to_string(message.from.value()) + " has a different entry at index " +
                         std::to_string(index.value()) +
                         ", which is committed here. The other members may have lost acknowledged writes: keep this "
                         "node's files (docs/guide/troubleshooting.md)"});
}

void Raft::truncate_from(Index index) {
  KEEL_ASSERT(index > commit_, "committed entries are never truncated");
  const IndexRange gone{index, log_.last().index};
  writes_.truncate_from(index);
  log_.truncate_from(index);
  const bool reconfigured = configurations_.truncate_from(index);
  emit(EntriesTruncated{gone});
  if (reconfigured) configuration_changed();
}

void Raft::configuration_changed() {
  take_up_configuration();
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  // The promises so far may be too short for the new lease, or come from nodes that are no quorum any more.
  leader->lease = {.given_up = leader->lease.given_up};
  update_peers(*leader);
}

// The running timers were set with the options before. With a shorter timeout, a leader must not take its peers for
// dead, and with a longer heartbeat interval, a follower must not take its leader for dead.
void Raft::apply_settings() {
  if (!configurations_.has_any()) return;
  const RaftOptions before =
      std::exchange(options_, fallback_.options(own_options_, configurations_.current()->settings));
  auto* leader = std::get_if<Leader>(&role_);
  if (options_.election_timeout == before.election_timeout &&
      options_.heartbeat_interval == before.heartbeat_interval) {
    return;
  }
  if (leader == nullptr) return reset_election_deadline();
  leader->heartbeat_due = std::min(leader->heartbeat_due, now_ + options_.heartbeat_interval);
  for (Progress& peer : leader->peers) {
    if (now_ < peer.last_heard + before.election_timeout) peer.last_heard = now_;
  }
}

void Raft::commit_to(Index index) {
  if (index <= commit_) return;
  KEEL_ASSERT(index <= log_.last().index, "only entries in the log can be committed");
  commit_ = index;
  emit(CommitAdvanced{index});
}

void Raft::protect_applied(Index last) { protected_ = std::min(last, log_.last().index); }

void Raft::lose_from(Index first) {
  KEEL_ASSERT(first > applied_, "an applied entry is not needed any more");
  KEEL_ASSERT(first > Index(1), "without its first entry a log belongs to no cluster");
  if (first > log_.last().index) return;
  has_input_ = true;
  if (role() == RoleName::leader) hand_over_and_step_down(StepDownReason::entries_lost);
  if (role() == RoleName::candidate) become_follower(hard_state_.term, nobody);
  vote_floor_ = std::max(vote_floor_, log_.last());
  out_.send_after_write.clear();  // held replies may acknowledge entries that are now lost
  commit_ = std::min(commit_, first.previous());
  apply_until_ = std::min(apply_until_, first.previous());
  protected_ = std::min(protected_, first.previous());
  truncate_from(first);
  emit(EntriesLost{log_.last().index, vote_floor_, first});
}

// Deviation: in Raft a disk never loses data. Here the leader counts on entries that this log no longer has. It must
// stop counting them, and this node must not vote until it has them again, or it could elect a leader without them.
void Raft::report_lost_entries(const Message& message, Index acknowledged) {
  const LogPosition reach{hard_state_.term, acknowledged};
  if (vote_floor_ < reach) {
    vote_floor_ = reach;
    // Nothing changes, but the reply below waits for this write, and with it for everything the caller adds to it.
    writes_.save(hard_state_);
    emit(EntriesLost{log_.last().index, reach});
  }
  send_when_durable(message.from, AppendReply{.lost = true, .index = acknowledged, .hint = log_.last()});
}

// A leader probes a new member from the end of its log, so its first request names a position after the entry that made
// this node a member. Whoever has that entry knows that an earlier life of this id has ended, and does not count on its
// votes and acknowledgements (H30).
void Raft::learn_join_point(LogPosition end) {
  vote_floor_ = end;
  // As in report_lost_entries: the reply waits for what the caller writes first.
  writes_.save(hard_state_);
  emit(JoinedLog{end});
}

void Raft::handle_heartbeat(const Message& message, const Heartbeat& heartbeat) {
  if (!accept_leader(message.from)) return;
  if (heartbeat.match.index > log_.base().index && !log_.has(heartbeat.match)) {
    // Commit nothing: an old entry that had been replaced may be back at this index.
    report_lost_entries(message, heartbeat.match.index);
  } else if (heartbeat.commit > log_.last().index) {
    // The leader has compacted the last entry that it knows we had, so it can only send the index.
    report_lost_entries(message, heartbeat.commit);
  } else {
    // The leader announces at most what it knows we have, so this is within what its appends verified (H4).
    commit_to(heartbeat.commit);
  }
  resolve_doubt(heartbeat);
  if (heartbeat.round == 0) return;
  const Duration promise = promise_to(message.from, heartbeat.promise);
  send_now(message.from, HeartbeatReply{.round = heartbeat.round, .promise = promise});
  auto& follower = std::get<Follower>(role_);
  // The read request or its answer may have been lost.
  follower.ask_again = !follower.reads.empty() && now_ >= follower.last_asked + 2 * options_.heartbeat_interval;
}

}  // namespace keel
