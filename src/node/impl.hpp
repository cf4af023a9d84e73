#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "keel/node/node.hpp"
#include "node/applier.hpp"
#include "node/check_results.hpp"
#include "node/checks.hpp"
#include "node/commands.hpp"
#include "node/commit_times.hpp"
#include "node/completion_queue.hpp"
#include "node/entry_repair.hpp"
#include "node/events.hpp"
#include "node/forwarded_changes.hpp"
#include "node/forwards.hpp"
#include "node/founding_queue.hpp"
#include "node/gate.hpp"
#include "node/gate_census.hpp"
#include "node/health.hpp"
#include "node/log_clock.hpp"
#include "node/membership.hpp"
#include "node/outbox.hpp"
#include "node/peers.hpp"
#include "node/reads.hpp"
#include "node/scrub.hpp"
#include "node/snapshots.hpp"
#include "node/standing.hpp"
#include "node/transfers.hpp"

namespace keel {

// The events that the node itself handles; see `handle_raft_event`.
inline constexpr EventMask handled_events = bit_of<RoleChanged>() | bit_of<LeaderChanged>() |
                                            bit_of<EntriesTruncated>() | bit_of<TransferEnded>() |
                                            bit_of<EntriesLost>() | bit_of<JoinedLog>() | bit_of<FetchFailed>() |
                                            bit_of<StorageStalled>() | bit_of<ProtocolViolation>();

// The implementation of Node. Each job has its own class; this struct decides when Raft gets its input, and
// carries out its output. It is held by a shared_ptr, so that posted tasks and outstanding completions can outlive the
// Node and find out that it is gone.
struct Node::Impl final : std::enable_shared_from_this<Node::Impl>, ApplySink, GateHost {
  Impl(const NodeOptions& node_options, Pilot pilot_parts, Executor& loop, Raft core, Notes notes,
       Index machine_applied, std::uint32_t version);

  // node.cpp: start, failure, stop, status.
  void begin();
  // Stops all work permanently. Commands that may be in a log end with the code `waiting`.
  void fail_node(const Error& why, ErrorCode waiting);
  void stop();
  [[nodiscard]] NodeStatus status();
  [[nodiscard]] bool runs() const { return state == NodeState::running; }
  [[nodiscard]] std::weak_ptr<const void> alive() const { return weak_from_this(); }

  // pump.cpp: one turn of work.
  void wake() override;
  void pump();
  void run_turn();
  void do_work();
  [[nodiscard]] bool has_more() const;
  void handle_output(Output& out, const Route* route);
  void prepare_entries(std::vector<Entry>& entries);
  void start_write(Write& write);
  void frame_entries(std::vector<Entry>& entries);
  void write_finished(WriteId id, Result<void> result);
  void start_fetch(const Fetch& wanted);
  void arm_timer();
  void update_time();
  template <class Input>
  void guard(Input input);
  template <class Input>
  void feed(Input input);
  template <class Call>
  void call_at_stop(Call call);
  void receive(PeerMessage message, ReplyPath path);
  void receive_raft_message(Message message, const Route* route);
  [[nodiscard]] bool has_space_for(Message& message);
  [[nodiscard]] std::uint64_t free_bytes();
  [[nodiscard]] PeerMessage to_peer(NodeId to, decltype(PeerMessage::body) body);

  void store_failed(const Error& error);

  // identity.cpp: this node's identity, and which peers it accepts.
  void introduce();
  void begin_introductions();
  void write_notes(std::move_only_function<void()> then);
  void introduce_again(Instant now);
  void answer(const PeerMessage& message, const Route* route);
  [[nodiscard]] bool admits(const PeerMessage& message, const Route* route);
  void meet(const PeerMessage& message, const Route* route);
  void ask_who(NodeId peer, Run run);
  void refuse(Peers::Verdict verdict, const PeerMessage& message, const Route* route);
  void follow_directories();
  [[nodiscard]] bool knows_later_members(const PeerMessage& message) const;
  [[nodiscard]] bool is_from_elected(const PeerMessage& message) const;
  void entries_lost(const EntriesLost& event);
  void joined_log(const JoinedLog& event);
  void begin_repair(const std::optional<Error>& damage);
  void end_repair_if_done();
  [[nodiscard]] std::uint64_t draw_founding() const;
  void learn_founding(std::uint64_t founding);
  void recall_founding();

  // standing.cpp: whether this directory may found a cluster, or take part in one.
  void choose_start();
  void wait_to_be_added();
  void refused_by(Peers::Verdict verdict, const PeerMessage& message);
  void yield_to_earlier_cluster(const PeerMessage& message);
  void fail_when_noted(const Error& why);

  // entry_repair.cpp: single damaged entries. The handlers return whether the message was for them.
  bool repair_entry(Index index, const Error& why);
  void tend_entry_repair();
  void ask_for_entry(Index index);
  bool handle_entry_request(NodeId from, const DataRequest& request);
  bool handle_entry_part(NodeId from, const DataPart& part);
  void give_up_entries(Index first, const Error& why);

  // health.cpp
  [[nodiscard]] std::optional<Error> why_not_ready();

  // submit.cpp: incoming commands.
  void submit(ByteView bytes, SubmitOptions submitted, Completion<Applied> done);
  [[nodiscard]] std::optional<Error> check_command(ByteView bytes, const SubmitOptions& submitted) const;
  [[nodiscard]] std::optional<Error> check_space_for(EntryKind kind, ByteView command);
  Result<LogPosition> propose(EntryKind kind, Payload payload, Envelope envelope, std::optional<Term> expected);
  [[nodiscard]] std::optional<Error> check_forwarded_bytes(std::size_t bytes) const;
  [[nodiscard]] Error not_leader_error() const;
  void forward(ByteView bytes, SubmitOptions submitted, Completion<Applied> done);
  void submit_with_data(ByteView bytes, SubmitOptions submitted, Completion<Applied> done);
  void handle_forward_request(NodeId from, ForwardRequest request, const Route* route);
  void take_forwarded(NodeId from, ForwardRequest request, const Route* route);
  [[nodiscard]] bool must_await_founding();
  void release_founding_queue();
  void answer_forward(NodeId from, const ForwardRequest& request, const Result<void>& data, const Route* route);
  void handle_forward_reply(NodeId from, const ForwardReply& reply);
  void reject(NodeId from, std::string_view type, RejectReason reason);

  // change_requests.cpp: changes of the members or the leadership that are forwarded to the leader.
  [[nodiscard]] bool can_forward_change() const;
  void forward_change(ChangeRequest request, Completion<Index> done);
  void handle_change_request(NodeId from, const ChangeRequest& request);
  void answer_change(NodeId to, std::uint64_t tag, Result<Index> result);
  void handle_change_reply(NodeId from, Incarnation directory, const ChangeReply& reply);

  // gate.cpp: data that is kept outside the log.
  Result<void> open_gate();
  void close_gate(const Error& why);
  [[nodiscard]] bool has_data(const Entry& entry) const;
  [[nodiscard]] bool may_enter(const Entry& entry) const;
  [[nodiscard]] Result<void> confirm(const Entry& entry, Result<void> fetched) const;
  void want_data(const Entry& entry, NodeId from);
  [[nodiscard]] bool is_ready(const Entry& entry) override;
  [[nodiscard]] bool pass_gate(Message& message);
  void want_held_data();
  void release_held();
  void tend_gate();
  void announce_gate();
  [[nodiscard]] NodeId gated_voter() const;
  [[nodiscard]] std::optional<Error> check_gate_for(EntryKind kind) const;
  void end_late_calls(Instant now);
  void fetch_data(LogPosition position);
  void data_fetched(LogPosition position, Result<void> fetched);
  void check_log_for_data();
  [[nodiscard]] bool lacks_data(Index after) const;
  [[nodiscard]] bool blocks_the_others() const;
  [[nodiscard]] Entry next_entry(EntryKind kind, ByteView command) const;
  [[nodiscard]] bool must_fetch_for(EntryKind kind, ByteView command) const;
  void await_data(const Entry& entry, NodeId from, Instant deadline,
                  std::move_only_function<void(Result<void> data)> go_on);
  void end_proposal(std::uint64_t number, Result<void> fetched);
  [[nodiscard]] Executor& loop() override { return executor; }
  [[nodiscard]] std::vector<NodeId> sources() const override;
  void read_from(NodeId member, std::string_view name, std::uint64_t offset, std::size_t max_bytes,
                 Completion<DataPiece> done) override;
  void end_read(std::uint64_t tag, Result<DataPiece> piece);
  void handle_data_request(NodeId from, const DataRequest& request);
  void handle_data_part(NodeId from, const DataPart& part);

  // apply.cpp: committed entries.
  Context context_of(const Entry& entry, const Envelope& envelope) override;
  void applied(const Entry& entry, const Envelope* envelope, Reply* reply) override;
  void skipped(const Entry& entry) override;
  void machine_failed(Index first, Error error) override;
  void stop_applying(const Error& why);
  [[nodiscard]] Error why_machine_stopped() const;
  void log_unreadable(Index first, Error error) override;
  void announce(const std::vector<Entry>& entries);
  void handle_truncation(IndexRange range);
  template <class Call>
  void tell_machine(std::string_view function, Index first, Call call);

  // checks.cpp: comparing the members' states.
  void tend_checks();
  void exchange_reports();
  [[nodiscard]] MachineFacts own_facts() const;
  [[nodiscard]] CheckResults::Members checked_members() const;
  void handle_machine_report(NodeId from, const Sender& sender, const MachineReport& report);
  [[nodiscard]] bool needs_check();
  void check_state(Index index, std::uint32_t format_level) override;
  void digest_finished(const DigestAt& digest);
  void stop_as_different(Index index);
  [[nodiscard]] bool differs() const { return peers.notes().differs_at != Index(); }
  void verify(Duration timeout, Completion<StateCheck> done);
  void answer_verifiers();
  void note_snapshot_digest(const DigestAt& digest);
  void note_received_digest(NodeId sender, Index index);
  [[nodiscard]] Result<void> check_restored(Index index);

  // versions.cpp: the version of the state machine, and commands to skip.
  [[nodiscard]] bool has_level_two() const {
    return raft.configurations().current()->format_level >= format_with_directories;
  }
  [[nodiscard]] const Configuration& committed_configuration() const;
  [[nodiscard]] bool is_being_founded();
  [[nodiscard]] std::uint32_t version_of_all() const;
  [[nodiscard]] std::optional<Error> check_version(EntryKind kind, ByteView command);
  [[nodiscard]] bool must_hold(Index index) const;
  [[nodiscard]] bool may_apply(const Entry& entry);
  [[nodiscard]] bool skips(Index index) const override;
  [[nodiscard]] Index entry_to_skip() const;
  void resume_if_skipped();

  // snapshots.cpp: taking, keeping and restoring snapshots.
  void tend_snapshots();
  [[nodiscard]] std::optional<Instant> snapshot_deadline() const;
  void drop_from_log(std::optional<Index>& entry);
  void compact_to(const LogBase& base);
  [[nodiscard]] bool needs_snapshot();
  [[nodiscard]] bool is_log_half_full() const;
  [[nodiscard]] bool has_snapshots() const { return pilot.snapshots != nullptr && !snapshots.unsupported; }
  void save_snapshot();
  void snapshot_saved(const SnapshotInfo& saved);
  void snapshot_failed(const Error& why);
  void drop_old_snapshots();
  [[nodiscard]] bool is_in_use(Index index) const;
  void drop_snapshot(Index index);
  void remove_obsolete(Index up_to);
  void remove_from_store(Index index);
  void retry_removal();
  void take_snapshot(Completion<Index> done);
  void answer_snapshot_callers();
  void read_snapshot(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done);
  void snapshot_unreadable(Index index, const Error& why);
  void read_for_caller(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done);
  void install(const SnapshotInfo& info);
  void log_replaced();
  void restore_if_due();
  [[nodiscard]] std::unique_ptr<SnapshotSource> source_for(const std::shared_ptr<SnapshotRestore>& attempt);
  void end_restore(const std::shared_ptr<SnapshotRestore>& attempt, const Result<void>& result);
  void restored(const SnapshotInfo& info);
  void restore_failed(const SnapshotRestore& attempt, const Error& why);
  void lose_state(const Error& why);
  template <class T, class Call>
  Result<T> call_machine(Call call);

  // snapshot_space.cpp: freeing space for the log and for snapshots.
  void tend_space();
  [[nodiscard]] bool may_make_room() const;
  void make_room();
  void end_making_room(bool has_freed);
  [[nodiscard]] Instant space_settles_at() const;
  void prepare_space_for_save();
  void set_space_aside();
  [[nodiscard]] bool frees_space(EntryKind kind, ByteView command);
  [[nodiscard]] bool refuse_entries(AppendRequest& append);
  [[nodiscard]] Instant snapshot_did_not_fit(const Error& why, bool is_own);
  [[nodiscard]] std::uint64_t free_bytes_for_commands() { return snapshots.space.allowed(free_bytes()); }

  // scrub.cpp: looking for damage.
  void start_scrubbing();
  [[nodiscard]] Duration scrub_pause() const;
  void scrub_if_due();
  void scrub_log();
  void scrub_next_snapshot();
  void scrub_snapshot();
  void entry_unreadable(Index index, const Error& why);

  // snapshot_transfer.cpp: sending and receiving them.
  void offer_snapshots();
  void ask_for_snapshot();
  void offer_on_request(NodeId peer, Index first_useful);
  void handle_snapshot_offer(NodeId from, const SnapshotOffer& offer);
  void receive_snapshot(NodeId from, const SnapshotOffer& offer, LogBase base);
  void snapshot_received(const SnapshotTransfer& transfer, const SnapshotInfo& saved);
  void receipt_failed(const SnapshotTransfer& transfer, const Error& why);
  void snapshot_arrived(const SnapshotInfo& info);
  void handle_snapshot_part(NodeId from, const SnapshotPart& part);
  void continue_snapshot_transfer();
  void end_snapshot_transfer(Error why);
  void handle_snapshot_request(NodeId from, const SnapshotRequest& request);
  void answer_snapshot_requests();
  void read_snapshot_part(NodeId to, const SnapshotRequest& request, Bytes so_far, int reads_left);
  void send_snapshot_part(NodeId to, const SnapshotRequest& request, ByteView bytes);

  // lead.cpp: Raft's events, leadership transfers, reads.
  void handle_raft_event(const RaftEvent& event);
  void transfer_leadership(NodeId target, Completion<void> done);
  void read(const ReadOptions& wanted, Completion<Index> done);
  [[nodiscard]] std::optional<Index> known_index(const ReadOptions& wanted) const;
  void request_reads();
  void handle_read_ready(const ReadReady& ready);

  // change_members.cpp: changes of the members that a caller waits for.
  void change_members(std::vector<MemberChange> changes, ChangeOptions change, Completion<Index> done);
  [[nodiscard]] Result<void> check_format(std::uint32_t level) const;
  [[nodiscard]] std::vector<MemberChange> new_learners(const MembershipChange& change) const;
  void continue_members_changes();
  [[nodiscard]] ChangeEnd continue_members_change(MembershipChange& change);
  [[nodiscard]] ChangeEnd follow_step(MembershipChange& change);
  [[nodiscard]] ChangeEnd propose_members_change(MembershipChange& change);
  [[nodiscard]] Error give_up_members_change(const MembershipChange& change) const;
  void remove_added_learners(const MembershipChange& change);
  void end_members_changes(const Error& why);

  // membership.cpp: the configuration in force, what a leader records in it, and who this node stays connected to.
  [[nodiscard]] Records records();
  void write_records();
  void note_format_level(std::uint32_t level);
  void members_changed(const Configuration& configuration);
  void follow_settings();
  void connect_members();
  void look_after_members();

  // hand_over.cpp: handing leadership to a node that can serve better.
  [[nodiscard]] Fitness fitness();
  [[nodiscard]] std::uint64_t free_bytes_to_lead() const;
  [[nodiscard]] bool has_space_to_lead();
  void check_free_bytes();
  void set_disk_full(bool now_full);
  void hand_over_if_unfit();
  [[nodiscard]] const char* why_not_applying() const;
  [[nodiscard]] NodeId fitter_peer(Fitness own, const RaftStatus& status) const;
  void hand_over_at_once();
  void record_peer_report(const Message& message);
  void add_own_report(Message& message);
  void compare_clocks();

  struct Question {
    Run run;  // that it has shown
    Instant at;
  };

  const NodeOptions options;
  Pilot pilot;
  Executor& executor;
  Raft raft;
  const ClusterId cluster;
  const Term term_at_start;  // this node may have led this term, or an earlier one, before it was restarted

  Peers peers;
  const Instant started_at;
  std::optional<Instant> introduction_due;  // when to introduce this start again; unset once all members know it
  Duration introduction_pause{};            // until the next one
  std::set<NodeId> knows_us;                // members that know this start
  std::map<NodeId, Instant> met;            // when each peer's current run was first seen, since this start
  std::set<NodeId> meeting;                 // peers whose current run is not recorded on disk yet
  std::map<NodeId, Question> asked;         // the last question to a peer with an unknown run, to limit their rate
  std::map<NodeId, Instant> refused;        // peers that this node refuses, and when an event last reported it
  std::set<NodeId> refusing;                // peers that refuse this node
  bool began_joining = false;               // this start has found the node waiting to be added
  bool is_failing = false;                  // it takes no part any more, and fails when the notes are written

  CompletionQueue completions;
  Events events;
  Outbox outbox;
  LogClock clock;
  Commands commands;
  CommitTimes commit_times;
  FoundingQueue founding_queue;
  Forwards forwards;
  SeenForwards seen_forwards;
  ForwardedChanges forwarded_changes;
  SeenForwards seen_changes;
  SentChangeReplies sent_change_replies;
  Reads reads;
  Gate gate;
  GateCensus gate_census;
  Applier applier;
  Transfers transfers;
  Snapshots snapshots;
  Scrub scrub;
  EntryRepair entry_repair;
  std::size_t entries_served = 0;  // reads in progress for the repair of peers
  CatchUp catch_up;
  std::list<MembershipChange> members_changes;  // oldest first
  std::vector<Member> known_members;            // of the configuration in force
  std::vector<FormerMember> former_members;
  std::map<NodeId, std::uint16_t> formats;   // the newest one that each member can read, as far as it was heard
  std::vector<Member> contacts;              // see NodeOptions::contacts
  bool was_member = false;                   // at the start, then in the last committed configuration
  std::vector<PeerMessage> queued_forwards;  // forwarded commands, sent at the start of the next turn

  const std::uint32_t machine_version;
  MachineReports reports;
  std::shared_ptr<const Configuration> reported_to;  // whose members `reports` informs
  MachineDigester digester;
  CheckSchedule check_schedule;
  CheckResults check_results;
  Verifiers verifiers;
  DigestAt own_digest;                  // at the latest check that this node has digested
  Index state_restored_at;              // the state came up to here without digests: from disk, a snapshot or a replay
  Index held_at;                        // applying waits before this command until the cluster skips it
  Index last_skipped;                   // the latest command that this node has skipped
  std::optional<Index> skipped_in_log;  // the same, until a snapshot has replaced it

  NodeState state = NodeState::running;
  std::optional<Error> failure;
  bool machine_broken = false;  // it has failed, or differs: nothing is applied
  bool warned_of_options = false;
  bool disk_full = false;                  // as last reported by StorageFull
  std::uint64_t free_bytes_wanted = 0;     // needed by the last dropped append request; none is answered before
  bool repairing = false;                  // entries are missing or damaged; RepairEnded follows
  std::optional<Index> unreadable_from;    // this entry cannot be read; a lagging peer may need it
  const Index last_index_at_start;         // the log's last entry when this node started
  std::map<NodeId, Fitness> peer_fitness;  // as reported to this node since it leads
  bool asked_for_fitness = false;          // whether a heartbeat was sent early to get these reports
  std::optional<Instant> loading_since;    // set while it leads but still applies the entries from before its start
  Instant next_hand_over{};
  Instant next_clock_comparison{};

  Output output;                                 // reused
  LogPosition last_issued;                       // the last entry that was handed to the log store or to peers
  Index reported_applied;                        // the index last reported to Raft
  WallTime last_command_time{};                  // of the last applied command
  std::optional<std::uint64_t> free_bytes_left;  // asked for once per turn; what the turn accepts is subtracted
  bool time_updated = false;                     // Raft has been given the time of this turn
  bool pump_posted = false;
  bool in_turn = false;
  LogStats stats_at_stop;            // read when it stopped
  std::uint64_t caught_at_stop = 0;  // exceptions thrown while it stopped
  TimerId timer;
  Instant timer_at{};
};

// Calls Raft or code that carries out its output. An exception means that an invariant is violated: it fails the node,
// never the process.
template <class Input>
void Node::Impl::guard(Input input) {
  if (!runs()) return;
  try {
    update_time();
    input();
  } catch (const std::exception& e) {
    fail_node({ErrorCode::failed, std::string("internal invariant violated: ") + e.what()}, ErrorCode::failed);
  } catch (...) {
    fail_node({ErrorCode::failed, "internal invariant violated: unknown exception"}, ErrorCode::failed);
  }
}

// For the last calls of the pilot's parts. Their exceptions are counted, and must not keep the callers waiting.
template <class Call>
void Node::Impl::call_at_stop(Call call) {
  try {
    call();
  } catch (...) {
    ++caught_at_stop;
  }
}

template <class T, class Call>
Result<T> Node::Impl::call_machine(Call call) {
  try {
    return call();
  } catch (const std::exception& e) {
    return fail(ErrorCode::failed, std::string("the state machine threw: ") + e.what());
  } catch (...) {
    return fail(ErrorCode::failed, "the state machine threw an unknown exception");
  }
}

// Gives Raft one input. Its output is carried out when the turn's other inputs are in.
template <class Input>
void Node::Impl::feed(Input input) {
  guard(std::move(input));
  wake();
}

}  // namespace keel
