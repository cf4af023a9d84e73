#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/raft/cluster.hpp"
#include "keel/raft/configurations.hpp"
#include "keel/raft/fallback.hpp"
#include "keel/raft/log.hpp"
#include "keel/raft/options.hpp"
#include "keel/raft/output.hpp"
#include "keel/raft/random.hpp"
#include "keel/raft/roles.hpp"
#include "keel/raft/write_queue.hpp"

namespace keel {

// The timers that `expire` can fire.
enum class Timer : std::uint8_t { election, heartbeat, check_quorum, transfer, write_stall };

// What a leader knows about one peer: see Progress.
struct PeerStatus {
  NodeId id;
  ReplicationState state = ReplicationState::probe;
  Index match;
  Index next;
  std::optional<Instant> last_heard;
  std::optional<Instant> synced_at = {};  // the peer has everything that the log had at this time; unset: not known yet
};

// A snapshot of the protocol's state.
struct RaftStatus {
  NodeId id;
  RoleName role = RoleName::follower;
  bool pre_vote = false;  // a candidate that still asks for pre-votes
  Term term;
  NodeId vote{};
  NodeId leader{};
  Index commit;
  Index applied;
  Index stable;  // the last index that is durable here
  Index last;
  Index first;
  bool ready = false;  // leader: has applied its term-start entry
  NodeId transferring_to{};
  std::vector<PeerStatus> peers;     // only a leader has these
  LogEnd log_end = LogEnd::certain;  // see Doubt
  bool falls_back = false;           // it uses its own timeouts, because the cluster's are too short: see Fallback
  bool gave_way = false;             // its entries did not reach the others when it last led, a short while ago
};

// The Raft protocol for one group on one node, as a state machine without I/O, clock or threads; its only randomness is
// seeded. Equal inputs give equal outputs, byte for byte. Not thread-safe.
//
// Call inputs, then `take_output` once, and process everything in it:
//   * `write` goes to the log store; call `written` with its id once it is durable. Writes become durable in order. If
//     one fails, discard the messages that wait for it and this object; start again from what the store then finds.
//   * `send` may be sent at once; each message in `send_after_write` only once its write is durable.
//   * `apply` is a range of entries that are committed and durable here; call `applied` when they are applied. Each
//     range starts after the one before it, or after the snapshot given to `install`.
//   * `fetch`: read each range from the store and call `fetched` or `fetch_failed`, at any later time.
//   * `send_snapshot`: send this node's newest snapshot to each of these peers by any means; Raft detects completion.
//   * `reads_ready` completes reads requested with `read`, each id once, possibly in a later turn.
//   * `members`, when set, is the new configuration: for the transport.
// Call `advance` no later than `next_deadline`.
//
// An input throws InvariantBroken if an internal invariant is violated; the object must not be used afterwards.
//
// A Raft is a value: a copy continues independently. Take the output before comparing or fingerprinting.
//
// Hazard ids such as (H13) refer to docs/internals/hazards.md.
class Raft {
 public:
  // Continues from what the store found; `now` is the current time. If entries are damaged, the log ends before the
  // first of them, as after `lose_from`. Fails with `invalid` if the options are invalid, and with `corrupt` if the
  // recovered state contradicts itself.
  static Result<Raft> make(RaftOptions options, const Recovered& recovered, Instant now);
  // First start of a founding voter with an empty log: its first write holds term 1 and the genesis entry. Call it only
  // once in a voter's life: a voter that has lost its log must not vote again. Only members of the genesis bootstrap;
  // nodes that join later start with an empty log. Fails with `invalid` if options or genesis are invalid, or if this
  // node is not a member.
  static Result<Raft> bootstrap(RaftOptions options, const Genesis& genesis, Instant now);

  // First start of a node that joins a cluster later, or again after it was removed and lost its disk. `genesis` is the
  // cluster's first entry, and becomes this log's. The node neither votes nor campaigns before it has the entries that
  // the leader had when it first wrote to this node; its directory may have had an earlier life under the same id
  // (H30).
  // Errors: `invalid` if options or genesis are invalid.
  static Result<Raft> join(RaftOptions options, const Genesis& genesis, Instant now);

  // Inputs.
  void advance(Instant now);
  void receive(Message&& message);
  // Appends an entry; leader only. If `expected` is given, it must be the current term.
  // Errors: `not_leader`, `no_leader` (none known, or a leadership transfer is in progress), `wrong_term`, `too_large`,
  // `overloaded`, `invalid` (a kind that only Raft creates). After an error nothing was appended.
  Result<LogPosition> propose(EntryKind kind, Payload payload, std::optional<Term> expected = std::nullopt);
  void written(WriteId id);
  void applied(Index index);
  // `entries` are the first entries of the fetched range, at least one. Anything else counts as a failure.
  void fetched(const Fetch& fetch, std::vector<Entry> entries);
  // The range could not be read. With `compacted` the peer gets a snapshot; any other error emits FetchFailed and
  // pauses replication to the peer until its next reply (H49).
  void fetch_failed(const Fetch& fetch, const Error& why);
  // A snapshot that contains the entries up to `base` is durable here: drops them from the log. Does nothing if the log
  // starts later. `base` is at most the last entry given to `applied`.
  void compact(const LogBase& base);
  // A snapshot from another member is durable here. If this log needs it, it is replaced by an empty one after `base`:
  // then this returns true, the next write has a `reset_to`, and once that is durable the caller must restore its state
  // machine from the snapshot. Otherwise it returns false; the entries up to `base` may then be committed.
  bool install(const LogBase& base);
  // Whether this is a restored cluster's provisional log. No leader gets ready in it, and `propose` and `change_members`
  // return the error below. It ends with `install` of a snapshot at the chosen position.
  [[nodiscard]] bool is_start_pending() const { return configurations_.current()->pending_start.has_value(); }
  [[nodiscard]] static std::unexpected<Error> pending_start_error();
  // The entries from `first` on, which is not applied yet, cannot be read from the store any more. Removes them from
  // the log, even if they are committed: the leader will send them again. Until then this node does not campaign, and
  // votes only for candidates that have them.
  // Discard all messages that wait for a write before this call: they may acknowledge these entries.
  // Does nothing if the log ends before `first`.
  void lose_from(Index first);
  // After a restart: the state machine's files, or a snapshot, contain the effects of this log's entries up to `last`.
  // A leader that would replace one of them causes a ProtocolViolation, as for a committed entry. The commit index
  // stays: if the files are the wrong ones, that must not make other nodes apply anything.
  void protect_applied(Index last);
  // Requests a linearizable read (thesis 6.4), answered in Output::reads_ready. Ids must be unique.
  // Errors: `no_leader`, `overloaded`.
  Result<void> read(ReadId id);
  // Hands leadership to `target` (thesis 3.10). Proposals are refused until the transfer succeeds or is given up after
  // an election timeout. Errors: `not_leader`, `no_leader`, `invalid` (a non-member, this node, or a member that cannot
  // lead).
  Result<void> transfer_leadership(NodeId target) { return transfer_with_reason(target, TransferReason::asked); }
  // The same, with the reason that appears in TransferStarted.
  Result<void> transfer_with_reason(NodeId target, TransferReason reason);
  // The current transfer, if there is one, is not given up before `until`.
  void prolong_transfer(Instant until);
  // Changes the members; leader only. All changes take effect together (thesis 4.3), and the leader of the moment
  // completes them: they are done when a configuration after the returned position, and not joint, is committed. A new
  // voter must be a learner that has caught up. `expected` is Configurations::changed_at as the caller has seen it
  // last.
  // Errors, after which nothing was appended: `not_leader`; `no_leader` (a transfer is in progress, or the leader is
  // new: try again); `conflict` (another change is in progress, or `expected` is not in force); `invalid` (also for
  // timeouts that the measured round trips and writes rule out); `no_quorum` (a new voter has not caught up, or no
  // majority of the voters before or after the change is alive).
  // For a join also `exists` (the directory that has the id answers) and `wrong_version` (format level 1).
  // `changes` may be empty if `cluster` changes something; both take effect together, and so do `records`.
  Result<LogPosition> change_members(std::span<const MemberChange> changes,
                                     std::optional<Index> expected = std::nullopt, const ClusterChange& cluster = {},
                                     const Records& records = {});
  // Appends a configuration with these records and no other change; leader only. Errors: as for `change_members`.
  Result<LogPosition> record(const Records& records);
  // This node starts no campaign before `until`, unless it hears a leader or votes first.
  void delay_campaign(Instant until);
  // Before `until`, silence makes no follower leave its leader, and no leader step down. Replaces the last such time.
  // Leases and votes are not affected.
  void excuse_silence(Instant until) { excused_until_ = until; }
  // As `advance`, after a time in which the caller was blocked and could report no finished write.
  void advance_after_pause(Instant now);
  // While this is set the node does not campaign, but votes as usual: it cannot read an entry that it would have to
  // replicate.
  void suspend_campaigns(bool suspended) { is_suspended_ = suspended; }
  // From now on this node is like one that was started with `join`: it neither leads nor votes before a leader has sent
  // it the log.
  void wait_to_be_added();
  // Ends that wait for a first member without entries. The caller must know that no node counts on a vote or an entry
  // of another directory with this id.
  void become_founder();
  // Makes this node give up leadership at once; does nothing if it does not lead.
  void step_down();
  // Messages to this peer may have been lost: a leader probes it again.
  void unreachable(NodeId id);
  // This peer's process seems to have ended. If it is this follower's leader, the follower forgets it, and soon asks
  // for pre-votes. Safe if it is wrong: members that hear the leader refuse, and every promise for a lease is kept.
  void peer_stopped(NodeId id);
  // The leader may have dropped this follower's messages until now, so a read that waits asks it again at once.
  void repeat_reads();
  // From now on this node makes no longer promise for a lease. The caller has recorded the time durably, and passes it
  // to the next start as Recovered::longest_promise, so that the promise outlasts whatever happens to the log. Record
  // at least `longest_promise`. Without this call there is no limit.
  void limit_promises(Duration longest) { promise_limit_ = longest; }
  // Stops heartbeats and the election timer of an idle group, and drops the cached entries. Does nothing unless
  // `is_idle`. Input that needs work wakes it again. The caller must `wake` a follower whose leader has failed or does
  // not sleep in the same term, and a leader that cannot reach a quorum; otherwise the group may stay without a leader.
  // No mistake in that is unsafe.
  void sleep();
  // The same for a follower that cannot catch up for now. It need not know that its entries are committed.
  void sleep_while_lagging();
  void wake();
  // While this is set, followers learn of several commits at once, with an append or a heartbeat, and at most two
  // heartbeat intervals late. They still hear at once of entries of other kinds, and of those that their reads wait
  // for. Without leases, appends that all peers acknowledge also replace up to three heartbeats in a row. The deferral
  // ends with the leadership and with sleep. Other nodes ignore the call.
  void defer_commit_notices(bool defers);
  // From now on, while notices are deferred and all peers answer, up to 0.4 election timeouts may pass between two
  // messages to a peer, and before it learns of a commit. Heartbeats may then be 1.6 election timeouts apart.
  void space_heartbeats() { spaces_heartbeats_ = true; }
  // The commits of the entries that the log has now are announced at once, because a follower waits for one of them.
  void hasten_commit_notices();
  // Drops applied entries from the cache until it has at most `bytes`.
  void trim_cache(std::size_t bytes) { log_.evict(applied_, bytes); }
  // Acts as if this timer had expired, whether it is armed or not. For tests.
  void expire(Timer timer);

  // Outputs. `output` is cleared first; its memory is reused.
  void take_output(Output& output);
  // Whether there was any input since the last `take_output`. `applied` only counts if it has consequences.
  [[nodiscard]] bool has_output() const { return has_input_; }
  // A cheap substitute for `take_output` after inputs that usually have no consequence, such as `written` on a
  // follower. If it returns true, the output would have been empty, and counts as taken. Otherwise it has changed
  // nothing.
  [[nodiscard]] bool skip_empty_output();
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // The oldest of the last few sentences for an operator that have not been taken yet.
  [[nodiscard]] std::optional<std::string> take_warning();

  // The first entries of `range` if they are in memory, committed or not: as many as are contiguous and cost at most
  // `max_bytes` (see Log::cost), at least one. Empty if `range.first` is after the log's end or only in the store.
  // Valid until the next input.
  [[nodiscard]] std::span<const Entry> cached(IndexRange range, std::size_t max_bytes) const;

  // The base for a snapshot of the state after the entry at `index`, which is the last one that was applied. Raft does
  // not know the log's time.
  [[nodiscard]] LogBase base_at(Index index) const;

  // What a read must see that is served under this leader's lease: its commit index. Empty if this node has no lease at
  // `now`, which must be a fresh time of its clock.
  [[nodiscard]] std::optional<Index> lease_index(Instant now) const;
  // Whether this node votes for nobody else for a while, because another one may have a lease.
  [[nodiscard]] bool has_promised_other_than(NodeId candidate) const;
  // How long from now a promise may last that this node has made, or would make with the settings in force.
  [[nodiscard]] Duration longest_promise() const;
  [[nodiscard]] Duration promise_limit() const { return promise_limit_; }

  [[nodiscard]] RaftStatus status() const;
  [[nodiscard]] Instant now() const { return now_; }  // the time of the last `advance`
  [[nodiscard]] bool is_asleep() const { return is_asleep_; }
  // Whether it knows a leader, has committed its whole log, and has nothing in progress. A follower may still be
  // applying, and a leader's peers may still lag.
  [[nodiscard]] bool is_idle() const;
  [[nodiscard]] bool is_stalled() const { return stalled_; }  // its oldest write exceeds write_stall_timeout
  // Whether the log lacks entries that this node may have acknowledged, so that it must not lead.
  [[nodiscard]] bool lacks_entries() const { return log_.last() < vote_floor_ || doubt_.end == LogEnd::lost; }
  // While this is set, pass no Heartbeat to `receive` that was sent when its sender could still accept an AppendReply
  // from before this node's start.
  [[nodiscard]] const Doubt& doubt() const { return doubt_; }
  // Whether this node is a member, as far as it knows. If it was removed while it was away, the first member that it
  // reaches tells it (H26).
  [[nodiscard]] bool is_member() const { return cluster().is_member(options_.id) && !was_removed(); }
  // Whether the others have told it so. Until its log has the entry `removed_at`, which it gets if it is added again.
  [[nodiscard]] bool was_removed() const { return log_.last() < removed_at_; }
  [[nodiscard]] LogPosition removed_at() const { return removed_at_; }
  [[nodiscard]] Term term() const { return hard_state_.term; }
  [[nodiscard]] NodeId leader() const;
  // The best target for a transfer: of the peers that can lead, also after a change in progress, and were heard within
  // an election timeout, the one with the longest matching log, and a fit one among equals.
  // `nobody` if there is none or this node does not lead.
  [[nodiscard]] NodeId best_successor() const;
  // Whether any member's log can have come this far. Check an index from another node before you store it or pass it to
  // `install`; `receive` checks those in its messages.
  [[nodiscard]] bool is_possible(Index index) const;
  [[nodiscard]] RoleName role() const { return static_cast<RoleName>(role_.index()); }
  [[nodiscard]] Index commit() const { return commit_; }
  [[nodiscard]] Index last_applied() const { return applied_; }
  [[nodiscard]] const Log& log() const { return log_; }
  [[nodiscard]] const HardState& hard_state() const { return hard_state_; }
  [[nodiscard]] const Cluster& cluster() const { return configurations_.cluster(); }
  [[nodiscard]] const Configurations& configurations() const { return configurations_; }
  [[nodiscard]] const Role& role_state() const { return role_; }
  // With the cluster's settings in place of this node's own options.
  [[nodiscard]] const RaftOptions& options() const { return options_; }
  [[nodiscard]] const Genesis* genesis() const { return configurations_.genesis().get(); }

  // A hash of the protocol state. Ignores what makes no difference to the protocol: exact times (a timer is armed or
  // expired), absolute counters and randomness.
  [[nodiscard]] std::uint64_t fingerprint() const;
  bool operator==(const Raft& other) const;
  // Selects the events to emit from now on; ProtocolViolation is always emitted.
  void want_events(EventMask events) { options_.events = own_options_.events = events; }

 private:
  explicit Raft(const RaftOptions& options) : options_(options), own_options_(options) {}
  void begin_log(const Genesis& genesis);

  // raft.cpp: checks and dispatches messages, drives timers, collects output.
  bool is_acceptable(const Message& message);
  bool is_credible(const Message& message);
  [[nodiscard]] bool is_consistent(const Message& message) const;
  void answer_old_term(const Message& message);
  bool should_adopt_term(const Message& message) const;
  void adopt_term(const Message& message);
  [[nodiscard]] std::unexpected<Error> not_leader_error() const;
  Message& post(WriteId after, NodeId to);
  Message& post(WriteId after, NodeId to, MessageBody&& body);
  void send_now(NodeId to, MessageBody&& body);
  void send_now(NodeId to, VoteReply) = delete;    // a promise: must use send_when_durable
  void send_now(NodeId to, AppendReply) = delete;  // likewise
  void send_when_durable(NodeId to, MessageBody&& body);
  [[gnu::cold]] void reject(const Message& message, RejectReason reason);
  template <class E>
  void emit(E event) {
    constexpr EventMask always = bit_of<ProtocolViolation>();
    if (((options_.events | always) & bit_of<E>()) != 0) out_.events.emplace_back(std::move(event));
  }
  void warn(std::string what);
  void check_disk_stall();
  void finish_turn();  // does the work that is batched per turn, just before the output is taken

  // election.cpp
  void handle_vote_request(const Message& message, const VoteRequest& request);
  void handle_vote_reply(const Message& message, const VoteReply& reply);
  void campaign(bool for_transfer);
  void start_pre_vote();
  void start_election(bool for_transfer);
  void become_candidate(Candidate candidate);
  void send_vote_requests(const Candidate& candidate, Term term);
  void record_ballot(Ballot ballot);
  void decide_election();
  void become_follower(Term term, NodeId leader);
  void become_leader();
  bool accept_leader(NodeId leader);
  void leave_leadership(StepDownReason reason);
  void hand_over_and_step_down(StepDownReason reason);
  void refuse_vote(const Message& request, Refusal why);
  void reset_election_deadline();
  [[nodiscard]] bool hears_leader_other_than(NodeId id) const;
  [[nodiscard]] bool is_loyal_to_other_than(NodeId id) const;
  [[nodiscard]] bool may_campaign() const;
  [[nodiscard]] bool may_lead() const;
  [[nodiscard]] bool campaigns_in_vain() const;
  [[nodiscard]] LogPosition removal_of(NodeId id) const;
  void learn_removal(LogPosition at);
  [[nodiscard]] bool is_reluctant() const;
  [[nodiscard]] bool lost_quorum(const Leader& leader, Instant at) const;
  [[nodiscard]] std::optional<Instant> quorum_deadline(const Leader& leader) const;

  // fast_failover.cpp
  [[nodiscard]] bool is_in_fast_failover() const {
    return fast_campaigns_ > 0 && fast_failover_term_ == hard_state_.term;
  }
  [[nodiscard]] Duration failover_step() const;
  [[nodiscard]] int rank_without(NodeId leader) const;
  void campaign_in_fast_failover();

  // spaced_heartbeats.cpp
  [[nodiscard]] bool is_spacing(const Leader& leader) const { return spaces_heartbeats_ && leader.defers_notices; }
  void announce_with_next_append(Leader& leader);
  void postpone_heartbeat(Leader& leader);

  // sleep.cpp
  [[nodiscard]] bool has_nothing_in_progress() const;
  void fall_asleep();
  void sleep_until(Instant now);
  [[nodiscard]] bool is_woken_by(const Message& message) const;

  // doubt.cpp
  void begin_doubt(const Recovered& recovered);
  void end_doubt();
  void resolve_doubt(const Heartbeat& heartbeat);
  void note_voter_present(NodeId id);
  void stop_waiting_if_due();
  [[nodiscard]] VoteReply vote_for(const Message& message, const VoteRequest& request) const;
  [[nodiscard]] Ballot read_ballot(NodeId voter, const VoteReply& reply) const;
  [[nodiscard]] bool has_all_committed(const Candidate& candidate) const;

  // give_way.cpp
  [[nodiscard]] bool must_give_way(Leader& leader);
  void give_way();
  [[nodiscard]] bool has_given_way() const { return now_ < gave_way_until_; }

  // timeouts.cpp
  void time_round_trips(Leader& leader) const;
  void measure_round_trip(Progress& peer, const Message& reply) const;
  void measure_write();
  [[nodiscard]] Result<void> check_timeouts(const Leader& leader, const ClusterSettings& settings) const;
  void fall_back_if_due();
  void take_up_configuration();

  // replication.cpp: the leader's side.
  void handle_append_reply(const Message& message, const AppendReply& reply);
  void handle_heartbeat_reply(const Message& message, const HeartbeatReply& reply);
  void append(EntryKind kind, Payload payload);
  void gather_last_entry(Leader& leader, std::size_t bytes);
  void replicate(Leader& leader);
  void replicate_to(Leader& leader, Progress& peer);
  void request_fetch(Leader& leader, Progress& peer);
  void request_snapshot(Progress& peer);
  void send_append(Progress& peer, Entries&& entries);
  [[nodiscard]] Index commit_to_send(Progress& peer);
  void send_heartbeats(Leader& leader);
  void handle_heartbeat_timer(Leader& leader);
  [[nodiscard]] bool skip_heartbeat(Leader& leader);
  void pause_replication(Progress& peer);
  void report_state_change(const Progress& peer, ReplicationState before);
  Progress* find_replying_peer(const Message& message);
  [[nodiscard]] LogPosition match_position(const Progress& peer) const;
  void maybe_commit(Leader& leader);
  void release_uncommitted_bytes(Leader& leader, Index ready);
  [[nodiscard]] bool owes_commit_notice(const Leader& leader, const Progress& peer) const;
  void send_commit_notices(Leader& leader);

  // follower.cpp: the follower's side, and commits in every role.
  void handle_append_request(const Message& message, AppendRequest& request);
  void handle_heartbeat(const Message& message, const Heartbeat& heartbeat);
  void refuse_append(const Message& message, LogPosition previous);
  void learn_join_point(LogPosition end);
  void report_lost_entries(const Message& message, Index acknowledged);
  bool append_missing(const Message& message, std::span<Entry> entries);
  void report_committed_conflict(const Message& message, Index index);
  void commit_to(Index index);
  void truncate_from(Index index);
  void configuration_changed();
  void apply_settings();

  // read.cpp
  void handle_read_index_request(const Message& message, const ReadIndexRequest& request);
  void handle_read_index_reply(const Message& message, const ReadIndexReply& reply);
  void start_read_round(Leader& leader);
  void complete_reads(Leader& leader);
  void send_read_index_request(Follower& follower);
  void fail_reads();

  // lease.cpp
  void recall_promise(const Recovered& recovered);
  Duration promise_to(NodeId leader, Duration wanted);
  void ask_for_lease(Leader& leader);
  void extend_lease(Leader& leader);
  static void give_up_lease(Leader& leader);

  // membership.cpp
  [[nodiscard]] Result<void> check_may_change(std::optional<Index> expected) const;
  [[nodiscard]] Result<void> check_new_voters(const Leader& leader, const Configuration& joint) const;
  [[nodiscard]] Result<void> check_replaced(const Leader& leader, const Configuration& joint) const;
  [[nodiscard]] bool has_caught_up(const Progress& peer) const;
  void append_configuration(Configuration next, Index changed_at);
  void promote_joined(Leader& leader);
  void update_peers(Leader& leader);
  void add_peer(Leader& leader, NodeId id) const;
  void continue_change(Leader& leader);

  // transfer.cpp (snapshot.cpp has only public calls)
  void handle_timeout_now(const Message& message, const TimeoutNow& request);
  void continue_transfer(Leader& leader);
  void end_transfer(Leader& leader, TransferEnd end);
  void hand_to_preferred(Leader& leader);

  RaftOptions options_;      // in force: own_options_ and the cluster's settings
  RaftOptions own_options_;  // given to this node
  Instant now_{};
  Random random_;
  HardState hard_state_;
  Log log_;
  WriteQueue writes_;
  Configurations configurations_;
  Index commit_;
  Index applied_;      // set by `applied`
  Index apply_until_;  // the last entry that was ever put into Output::apply; at least `applied_`
  Index protected_;    // set by `protect_applied`
  // The last entry that this node may have acknowledged before it lost it. Set at start from Recovered::acknowledged,
  // by `lose_from`, and when a heartbeat shows a loss. Until the log reaches this position the node does not campaign,
  // and it never votes for a candidate whose log ends before it.
  LogPosition vote_floor_;
  Doubt doubt_;                         // about entries after `vote_floor_`
  std::vector<NodeId> present_;         // with a torn log: the voters that were heard in an election
  std::optional<Instant> waits_until_;  // for the others, once those are a quorum
  Term led_term_;                       // the last term that this node has led since its start
  Instant gave_way_until_{};            // until then it leaves elections to the others
  Duration write_time_{};               // what a write usually takes
  Fallback fallback_;
  std::vector<std::string> warnings_;
  LogPosition removed_at_;   // see VoteReply
  Instant election_due_{};   // follower, candidate: when the next campaign starts
  Term behind_since_;        // the first term since the last leader in which a voter found this log too short; 0: none
  Instant delayed_until_{};  // see delay_campaign
  Instant excused_until_{};  // see excuse_silence
  int fast_campaigns_ = 0;   // still to come in `fast_failover_term_`, whose leader has stopped
  Term fast_failover_term_;
  // This node votes for nobody but `promised_to_` before this time.
  Instant promised_until_{};
  NodeId promised_to_{};
  Duration promise_limit_ = Duration::max();
  bool stalled_ = false;            // the oldest write exceeds write_stall_timeout; no campaign while it is set
  std::uint64_t read_context_ = 0;  // of the last ReadIndexRequest sent
  // Implausibly high terms, by the voter that sent one. They are only believed once a quorum agrees (see is_credible).
  std::map<NodeId, Term> implausible_terms_;
  bool is_suspended_ = false;  // see suspend_campaigns
  bool is_asleep_ = false;
  bool spaces_heartbeats_ = false;
  bool has_input_ = false;  // set by every input, cleared by take_output
  Role role_;
  Output out_;
  TransferPause priority_pause_;
};

}  // namespace keel
