#include "keel/raft/raft.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/raft/max_term.hpp"
#include "core/raft/overloaded.hpp"
#include "core/raft/spaced_heartbeats.hpp"

namespace keel {

namespace {

constexpr IndexRange nothing_to_apply{Index(1), Index(0)};

// Most of these vectors are empty in most turns. The others are swapped, so that their memory is reused.
template <class T>
inline void take_vector(std::vector<T>& done, std::vector<T>& next) {
  if (!done.empty()) done.clear();
  if (!next.empty()) done.swap(next);
}

// Moves all output except the write, which `take_output` gets from the queue.
void hand_over(Output& next, Output& output) {
  take_vector(output.send, next.send);
  take_vector(output.send_after_write, next.send_after_write);
  output.apply = std::exchange(next.apply, nothing_to_apply);
  take_vector(output.fetch, next.fetch);
  take_vector(output.send_snapshot, next.send_snapshot);
  take_vector(output.reads_ready, next.reads_ready);
  if (output.members != nullptr || next.members != nullptr) output.members = std::move(next.members);
  take_vector(output.events, next.events);
}

}  // namespace

Progress* Leader::find(NodeId id) {
  const auto found = std::ranges::find(peers, id, &Progress::id);
  return found == peers.end() ? nullptr : &*found;
}

namespace {

// Each election raises the term by one, so a term this far ahead is an error. Adopting it could use up the cluster's
// terms.
constexpr std::uint64_t max_term_jump = std::uint64_t{1} << 37;
// No log grows this much while a node is away: it would take a million entries per second for 285 years.
constexpr std::uint64_t max_index_jump = std::uint64_t{1} << 53;

}  // namespace

// Rules for all servers (Raft, Figure 2): a higher term makes this node a follower; a lower one is answered with ours.
void Raft::receive(Message&& message) {
  has_input_ = true;
  if (!is_acceptable(message)) return;
  if (is_asleep_ && is_woken_by(message)) wake();
  fallback_.on_answer();
  if (std::holds_alternative<VoteRequest>(message.body) || std::holds_alternative<VoteReply>(message.body)) {
    note_voter_present(message.from);
  }
  // A reported removal is valid in any term. Without PreVote a removed node is ahead of the others' term.
  if (const auto* ballot = std::get_if<VoteReply>(&message.body)) learn_removal(ballot->removed_at);
  if (message.term < hard_state_.term) return answer_old_term(message);
  if (message.term > hard_state_.term && should_adopt_term(message)) adopt_term(message);
  std::visit(Overloaded{
                 [&](const VoteRequest& body) { handle_vote_request(message, body); },
                 [&](const VoteReply& body) { handle_vote_reply(message, body); },
                 [&](AppendRequest& body) { handle_append_request(message, body); },
                 [&](const AppendReply& body) { handle_append_reply(message, body); },
                 [&](const Heartbeat& body) { handle_heartbeat(message, body); },
                 [&](const HeartbeatReply& body) { handle_heartbeat_reply(message, body); },
                 [&](const TimeoutNow& body) { handle_timeout_now(message, body); },
                 [&](const ReadIndexRequest& body) { handle_read_index_request(message, body); },
                 [&](const ReadIndexReply& body) { handle_read_index_reply(message, body); },
             },
             message.body);
}

// A single voter can raise the term by at most max_term_jump. Larger jumps need a quorum: this node may have been away
// for a long time, or the others may have adopted a faulty high term while it was.
bool Raft::is_credible(const Message& message) {
  if (message.term <= hard_state_.term + max_term_jump) {
    if (!implausible_terms_.empty()) implausible_terms_.erase(message.from);
    return true;
  }
  if (message.term > max_term || !cluster().is_voter(message.from)) return false;
  implausible_terms_[message.from] = message.term;
  const Term agreed = cluster().quorum_value([&](NodeId id) {
    const auto claim = implausible_terms_.find(id);
    return claim == implausible_terms_.end() ? hard_state_.term : claim->second;
  });
  return message.term <= agreed + max_term_jump;
}

bool Raft::is_possible(Index index) const { return index <= log_.last().index + max_index_jump; }

// Whether a correct node could have sent this: log positions in messages are used without further checks.
bool Raft::is_consistent(const Message& message) const {
  const auto exists = [&](LogPosition at) {
    return at.term <= message.term && is_possible(at.index) && (at.term == Term()) == (at.index == Index());
  };
  if (const auto* vote = std::get_if<VoteRequest>(&message.body)) return exists(vote->last);
  if (const auto* ballot = std::get_if<VoteReply>(&message.body)) return exists(ballot->removed_at);
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) return exists(append->previous);
  if (const auto* reply = std::get_if<AppendReply>(&message.body)) return exists(reply->hint);
  if (const auto* now = std::get_if<TimeoutNow>(&message.body)) return exists(now->last);
  if (const auto* read = std::get_if<ReadIndexReply>(&message.body)) return is_possible(read->index);
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr) return true;
  if (heartbeat->match == LogPosition{}) return is_possible(heartbeat->commit);
  return exists(heartbeat->match) && heartbeat->commit <= heartbeat->match.index;
}

bool Raft::is_acceptable(const Message& message) {
  if (message.group != options_.group || message.to != options_.id) {
    reject(message, RejectReason::not_for_us);
    return false;
  }
  if (message.from == options_.id || message.from == nobody || !is_credible(message) || !is_consistent(message)) {
    reject(message, RejectReason::malformed);
    return false;
  }
  // Deviation: Figure 2 adopts a higher term from any reply. Only members are ever asked, so replies from others are
  // ignored. Requests are different: our configuration may be older than the sender's.
  const bool answers = std::holds_alternative<VoteReply>(message.body) ||
                       std::holds_alternative<AppendReply>(message.body) ||
                       std::holds_alternative<HeartbeatReply>(message.body);
  auto* leader = std::get_if<Leader>(&role_);
  const auto leaves = [&] { return leader != nullptr && leader->find(message.from) != nullptr; };
  if (answers && !cluster().is_member(message.from) && !leaves()) {
    reject(message, RejectReason::non_member);
    return false;
  }
  return true;
}

// No node is in the term of a pre-vote yet (thesis 9.6). Real vote requests are ignored while a leader is heard, or a
// returning node could depose it (thesis 4.2.3), unless the leader itself started a transfer.
bool Raft::should_adopt_term(const Message& message) const {
  if (const auto* request = std::get_if<VoteRequest>(&message.body)) {
    if (request->pre_vote) return false;
    return request->for_transfer || !is_loyal_to_other_than(message.from);
  }
  const auto* reply = std::get_if<VoteReply>(&message.body);
  return reply == nullptr || !(reply->pre_vote && reply->granted);
}

// A witness that campaigns or leads has already given the others time to campaign. If it must stop only because its
// term is old, it tries again soon. Otherwise a node that lacks entries, but campaigns more often, could keep the
// cluster without a leader.
void Raft::adopt_term(const Message& message) {
  const bool was_active = role() != RoleName::follower && !std::holds_alternative<VoteRequest>(message.body);
  become_follower(message.term, nobody);
  const Duration half = options_.election_timeout / 2;
  if (was_active && is_reluctant()) election_due_ = now_ + half + random_.below(half);
}

// An old leader, or a candidate with an old term, learns our term from the reply, so that nodes stuck at different
// terms can rejoin (H15, H16). When the reply arrives, the sender may lead or campaign in this very term. The reply
// therefore contains nothing about the request, or it could be mistaken for a reply to a current one.
void Raft::answer_old_term(const Message& message) {
  reject(message, RejectReason::old_term);
  if (std::holds_alternative<VoteRequest>(message.body)) {
    refuse_vote(message, Refusal::old_term);
  } else if (std::holds_alternative<AppendRequest>(message.body)) {
    send_when_durable(message.from, AppendReply{});
  } else if (const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
             heartbeat != nullptr && heartbeat->round != 0) {
    send_now(message.from, HeartbeatReply{});
  }
}

// `after` is 0 if the message need not wait for a write.
// The message is built where it stays, because moving it costs more than building it.
Message& Raft::post(WriteId after, NodeId to) {
  if (after == WriteId()) return out_.send.emplace_back(options_.group, options_.id, to, hard_state_.term);
  Message& message = out_.send_after_write.emplace_back(after).message;
  message.group = options_.group;
  message.from = options_.id;
  message.to = to;
  message.term = hard_state_.term;
  return message;
}

Message& Raft::post(WriteId after, NodeId to, MessageBody&& body) {
  Message& message = post(after, to);
  message.body = std::move(body);
  return message;
}

// Every message contains our term, which must be durable first (R6).
void Raft::send_now(NodeId to, MessageBody&& body) { post(writes_.hard_state_gate(), to, std::move(body)); }

void Raft::send_when_durable(NodeId to, MessageBody&& body) { post(writes_.gate(), to, std::move(body)); }

void Raft::reject(const Message& message, RejectReason reason) {
  emit(MessageRejected{message.from, name_of(message.body), reason});
}

void Raft::warn(std::string what) {
  constexpr std::size_t max_warnings = 8;
  if (warnings_.size() == max_warnings) warnings_.erase(warnings_.begin());
  warnings_.push_back(std::move(what));
}

std::optional<std::string> Raft::take_warning() {
  if (warnings_.empty()) return std::nullopt;
  std::string oldest = std::move(warnings_.front());
  warnings_.erase(warnings_.begin());
  return oldest;
}

void Raft::advance(Instant now) {
  if (is_asleep_) return sleep_until(now);
  now_ = std::max(now_, now);
  if (fallback_.ends(now_)) take_up_configuration();
  const auto due = next_deadline();
  if (!due || now_ < *due) return;
  has_input_ = true;
  if (auto* leader = std::get_if<Leader>(&role_)) excuse_postponement(*leader, options_, now_);
  if (now_ < excused_until_ && now_ >= election_due_ && role() == RoleName::follower && leader() != nobody)
    election_due_ = now_ + options_.heartbeat_interval + random_.below(options_.election_timeout);
  fall_back_if_due();
  check_disk_stall();
  if (auto* leader = std::get_if<Leader>(&role_)) {
    if (lost_quorum(*leader, now_)) return leave_leadership(StepDownReason::lost_quorum);
    if (leader->transfer && now_ >= leader->transfer->deadline) end_transfer(*leader, TransferEnd::timed_out);
    if (now_ >= leader->heartbeat_due && must_give_way(*leader)) return give_way();
    if (now_ >= leader->heartbeat_due && !skip_heartbeat(*leader)) handle_heartbeat_timer(*leader);
    if (leader->gathered && now_ >= leader->gathered->until) leader->gathered.reset();
  } else if (now_ >= election_due_) {
    campaign(false);
  }
}

void Raft::advance_after_pause(Instant now) {
  writes_.restart_clock(now);
  advance(now);
}

void Raft::expire(Timer timer) {
  has_input_ = true;
  auto* leader = std::get_if<Leader>(&role_);
  switch (timer) {
    case Timer::election:
      if (leader == nullptr) campaign(false);
      return;
    case Timer::heartbeat:
      if (leader != nullptr) handle_heartbeat_timer(*leader);
      return;
    case Timer::check_quorum:
      if (leader != nullptr && quorum_deadline(*leader)) leave_leadership(StepDownReason::lost_quorum);
      return;
    case Timer::transfer:
      if (leader != nullptr && leader->transfer) end_transfer(*leader, TransferEnd::timed_out);
      return;
    case Timer::write_stall:
      if (writes_.current_since() && !stalled_) {
        stalled_ = true;
        emit(StorageStalled{true});
        if (leader != nullptr) hand_over_and_step_down(StepDownReason::disk_stalled);
      }
      return;
  }
}

// Deviation: the thesis has no hanging disks. A leader with one would delay the whole cluster, so it hands over, and no
// node campaigns while its disk hangs (H53).
void Raft::check_disk_stall() {
  const auto since = writes_.current_since();
  const bool stalled =
      options_.write_stall_timeout > Duration::zero() && since && now_ >= *since + options_.write_stall_timeout;
  if (stalled == stalled_) return;
  stalled_ = stalled;
  emit(StorageStalled{stalled});
  if (stalled && role() == RoleName::leader) hand_over_and_step_down(StepDownReason::disk_stalled);
}

void Raft::written(WriteId id) {
  has_input_ = true;
  fallback_.on_answer();
  measure_write();
  const WriteId before = writes_.hard_state_gate();
  log_.set_stable(writes_.written(id, now_));
  check_disk_stall();
  if (auto* leader = std::get_if<Leader>(&role_)) {
    leader->gathered.reset();
    maybe_commit(*leader);  // our own log counts only once it is durable
  } else if (auto* candidate = std::get_if<Candidate>(&role_)) {
    // Our own vote counts only once it is durable, and only in the campaign that cast it (H12, H13).
    const bool vote_durable = before != WriteId() && writes_.hard_state_gate() == WriteId();
    if (!candidate->pre_vote && vote_durable) record_ballot({options_.id, true, options_.id});
  }
}

// A leader may become ready, and earlier configurations are no longer needed.
void Raft::applied(Index index) {
  KEEL_ASSERT(index <= apply_until_, "only entries from Output::apply can be applied");
  applied_ = std::max(applied_, index);
  configurations_.forget_before(applied_);
  if (auto* leader = std::get_if<Leader>(&role_);
      leader != nullptr && !leader->ready && applied_ >= leader->term_start && !is_start_pending()) {
    has_input_ = leader->ready = true;
    emit(LeaderReady{hard_state_.term});
  }
}

// Batching happens here: appends, reads and commit notices are sent once per turn.
void Raft::finish_turn() {
  if (is_asleep_ && !has_nothing_in_progress()) wake();
  if (doubt_ && log_.last().term > doubt_.term) end_doubt();  // that term's leader had all committed entries
  // Deviation: Figure 2 applies everything that is committed. Here it must also be durable on this node, so that a
  // state machine with durable state is never ahead of its log.
  const Index ready = std::min(commit_, log_.stable());
  if (auto* leader = std::get_if<Leader>(&role_)) continue_change(*leader);
  if (auto* leader = std::get_if<Leader>(&role_)) {
    release_uncommitted_bytes(*leader, ready);
    start_read_round(*leader);
    complete_reads(*leader);
    continue_transfer(*leader);
    replicate(*leader);
    send_commit_notices(*leader);
  } else if (auto* follower = std::get_if<Follower>(&role_)) {
    send_read_index_request(*follower);
  }
  if (ready > apply_until_) {
    out_.apply = {apply_until_.next(), ready};
    apply_until_ = ready;
  }
  log_.evict(ready, options_.log_cache_bytes);
}

// Each step of `finish_turn` must have a condition here. Bytes are released and evicted only after a commit or an append.
bool Raft::skip_empty_output() {
  if (is_asleep_ || doubt_ || commit_ > apply_until_ || writes_.has_pending() || !out_.empty()) return false;
  if (const auto* leader = std::get_if<Leader>(&role_)) {
    if (leader->settled_at != configurations_.current_index() || !leader->reads.empty() || leader->transfer)
      return false;
    const auto has_all = [&](const Progress& peer) {
      return peer.state == ReplicationState::pipeline && peer.next > log_.last().index &&
             !owes_commit_notice(*leader, peer);
    };
    if (!std::ranges::all_of(leader->peers, has_all)) return false;
  } else if (const auto* follower = std::get_if<Follower>(&role_); follower == nullptr || !follower->reads.empty()) {
    return false;
  }
  has_input_ = false;
  return true;
}

void Raft::take_output(Output& output) {
  finish_turn();
  hand_over(out_, output);
  if (output.write) writes_.reuse(std::move(output.write->batch.entries));
  writes_.issue_into(output.write, now_);
  has_input_ = false;
}

std::optional<Instant> Raft::next_deadline() const {
  std::optional<Instant> next;
  if (is_asleep_) return next;
  const auto sooner = [&](Instant at) { next = next ? std::min(*next, at) : at; };
  if (const auto* leader = std::get_if<Leader>(&role_)) {
    sooner(leader->heartbeat_due);
    if (leader->gathered) sooner(leader->gathered->until);
    if (leader->transfer) sooner(leader->transfer->deadline);
    // Usually the next heartbeat is due before any peer has been silent for long.
    const bool hears_all = leader->peers.size() + 1 >= cluster().members().size() &&
                           std::ranges::all_of(leader->peers, [&](const Progress& peer) {
                             return peer.last_heard + options_.election_timeout >= leader->heartbeat_due;
                           });
    if (const auto due = hears_all ? std::nullopt : quorum_deadline(*leader)) sooner(*due);
  } else {
    sooner(election_due_);
  }
  if (const auto since = writes_.current_since();
      since && !stalled_ && options_.write_stall_timeout > Duration::zero()) {
    sooner(*since + options_.write_stall_timeout);
  }
  return next;
}

std::span<const Entry> Raft::cached(IndexRange range, std::size_t max_bytes) const {
  return log_.cached(range, max_bytes, log_.last().index.value());
}

std::unexpected<Error> Raft::not_leader_error() const {
  const NodeId known = leader();
  if (known == nobody) return fail(ErrorCode::no_leader, "no leader known; try again");
  return std::unexpected(
      Error{ErrorCode::not_leader, "node " + std::to_string(known.value()) + " leads", known.value()});
}

NodeId Raft::leader() const {
  if (const auto* follower = std::get_if<Follower>(&role_)) return follower->leader;
  return role() == RoleName::leader ? options_.id : nobody;
}

RaftStatus Raft::status() const {
  RaftStatus status{.id = options_.id,
                    .role = role(),
                    .term = hard_state_.term,
                    .vote = hard_state_.vote,
                    .leader = leader(),
                    .commit = commit_,
                    .applied = applied_,
                    .stable = log_.stable(),
                    .last = log_.last().index,
                    .first = log_.first(),
                    .peers = {},
                    .log_end = doubt_.end,
                    .falls_back = fallback_.is_on(),
                    .gave_way = has_given_way()};
  if (const auto* candidate = std::get_if<Candidate>(&role_)) status.pre_vote = candidate->pre_vote;
  if (const auto* leader = std::get_if<Leader>(&role_)) {
    status.ready = leader->ready;
    if (leader->transfer) status.transferring_to = leader->transfer->target;
    for (const Progress& peer : leader->peers) {
      status.peers.push_back({peer.id, peer.state, peer.match, peer.next, peer.last_heard, peer.synced_at});
    }
  }
  return status;
}

}  // namespace keel
