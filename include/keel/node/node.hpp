#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/base/latency.hpp"
#include "keel/node/internal_options.hpp"
#include "keel/node/readiness.hpp"
#include "keel/node/space_row.hpp"
#include "keel/node/state_check.hpp"
#include "keel/port/calls.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/pilot.hpp"
#include "keel/port/start.hpp"
#include "keel/raft/raft.hpp"

namespace keel {

// Options of one submitted command.
struct SubmitOptions {
  // The kind of the log entry: a command, or a kind of the application's own.
  EntryKind kind = EntryKind::command;
  Context context = nullptr;               // passed to `apply` on this node only, while the caller waits
  std::optional<Term> expected_term = {};  // fail with `wrong_term` in any other term
  // How long to wait for the result. After that the command ends with `timed_out`, but it may still apply. Give a
  // duration or a time on this node's clock; if both are set, the earlier one counts. If it has already expired, the
  // command ends with `invalid` and nothing is appended.
  std::optional<Duration> timeout = {};
  // The same limit as `timeout`, as a time on this node's clock.
  std::optional<Instant> deadline = {};
  bool forward = true;  // on a follower: forward to the leader; otherwise fail with `not_leader`
  // Stored with the command and passed to every state machine. With Pilot::sessions a command that is submitted again
  // is applied once: `keel/port/session_machine.hpp` says what to set. 0: no session.
  std::uint64_t session = 0;
  // The command's number in its session, made by `session_sequence`.
  std::uint64_t sequence = 0;
  // Called with the command's log position once it is appended, before it is committed.
  std::move_only_function<void(LogPosition)> appended = {};
};

// Options of a change of the members.
struct ChangeOptions {
  // The configuration that the caller has seen (NodeStatus::members_index). If another one is in force, nothing
  // changes: so two operators cannot undo each other's work unnoticed.
  std::optional<Index> expected = {};
  // Changes what all members share, in the same step. A new format level is refused with `wrong_version` unless all
  // members can read it.
  ClusterChange cluster = {};
  Duration timeout = std::chrono::minutes(1);  // for new voters to catch up, and for the change to be committed
};

inline constexpr std::size_t reject_reasons = static_cast<std::size_t>(RejectReason::wrong_role) + 1;

// `failed`: it stopped working after an error (NodeStatus::failure) and must be replaced by a new Node. `stopping`: it
// still answers what is pending.
enum class NodeState : std::uint8_t { running, failed, stopping, stopped };
[[nodiscard]] std::string_view to_string(NodeState state);

// How much more a cluster can lose, as its leader sees it. A voter counts if it answers, has caught up and can store
// entries.
struct Redundancy {
  std::size_t failures_tolerated =
      0;                         // so many of these voters, whichever they are, may fail, and the rest is a majority
  std::vector<NodeId> can_stop;  // the members that the cluster can do without now, one at a time
};

// A snapshot of a node's state and counters.
struct NodeStatus {
  NodeState state = NodeState::running;
  std::optional<Error> failure;  // set if the node or its state machine has failed
  RaftStatus raft;
  std::string leader_address;  // empty if unknown
  std::string leader_data;
  std::shared_ptr<const Configuration> members;  // in force on this node
  Index members_index;                           // of the entry that last changed them
  bool is_member = true;                         // false: it was removed, or has not been added yet
  LogStats log;
  std::size_t peers_met = 0;  // members whose data directory is recorded here, so that a lost one is noticed
  std::map<NodeId, Fitness> peer_fitness;  // on a leader: each peer's last report
  LatencyHistogram commit_times = {};      // how long entries took from this node's log to their commit while it led
  std::size_t commands_waiting = 0;
  std::size_t reads_waiting = 0;
  Index snapshot;                    // the last entry in the newest snapshot; 0: there is none
  std::uint64_t snapshot_bytes = 0;  // its size
  bool saving_snapshot = false;
  bool restoring = false;                   // the state machine is being restored from a snapshot
  std::uint64_t snapshot_bytes_wanted = 0;  // of a snapshot that is being received; 0: none is
  std::uint64_t snapshot_bytes_received = 0;
  std::uint64_t events = 0;  // number of the last event
  std::uint64_t rejected_messages = 0;
  std::array<std::uint64_t, reject_reasons> rejected{};  // `rejected_messages` by RejectReason
  std::uint64_t caught_exceptions = 0;  // thrown by observers, completions or the transport, and ignored
  // Why a command that is submitted here now would be refused, or wait for long; empty if the node can serve. Limits
  // that only a burst of commands reaches do not count.
  std::optional<Error> not_ready = {};
  std::optional<Redundancy> redundancy = {};  // only a leader knows it
  Incarnation directory = {};                 // identifies this node's data: see Member::directory
  bool is_joining = false;                    // it waits for a leader to send it the log, and neither votes nor leads
  std::optional<StateCheck> check = {};       // the latest comparison of the members' states since this node started
  Index differs_at = {};  // the check that has found this node's state to differ: it serves no more. 0: none has
  std::uint32_t machine_version = 1;            // of this node's program; the cluster's is in `members`
  std::uint64_t timers = 0;                     // of the state machine, which have not fired yet
  std::map<std::string, Index> consumers = {};  // that hold the log here, each with the first entry that it needs
  HistoryRecord history = {};                   // see Node::history
  std::vector<SpaceRow> space = {};             // how `log.left` is divided; empty for a group, which shares its host's
  std::string log_holder = {};  // for people: who keeps entries that this node no longer needs; empty if nobody does
  Readiness readiness = Readiness::ready;  // the reason of `not_ready`, for programs
  std::string why_no_leader = {};  // the known causes, for people; empty if there are none, or a leader is known
  // For people: how this node's results or state have differed from the leader's, and what to do. Empty if they have not.
  // See MachineTraits::records_results.
  std::string release_difference = {};
};

// How many entries of a leader's log this peer does not have yet, as far as the leader knows.
[[nodiscard]] inline std::uint64_t lag_of(const RaftStatus& leader, const PeerStatus& peer) {
  return leader.last > peer.match ? leader.last - peer.match : 0;
}

// What a node knows when it decides whether to take a snapshot. It asks after each batch of commands that it has
// applied, and otherwise about once per heartbeat interval.
struct SnapshotSituation {
  std::uint64_t log_bytes = 0;       // of the entries applied since the newest snapshot
  std::uint64_t snapshot_bytes = 0;  // size of the newest snapshot; 0: there is none
  Duration age{};                    // of the log time since the newest snapshot, or without one since the start
  LogStats log;
};

// The protocol's options, and the limits of the node around it.
struct NodeOptions {
  // The options of the Raft protocol: see RaftOptions.
  RaftOptions raft;
  // Peers whose data directory is accepted at their next contact even if it is not the recorded one. Set this after
  // replacing a peer's disk, and remove it afterwards: as long as it is set, another loss of that peer's data can go
  // unnoticed.
  std::vector<NodeId> forget = {};
  // Members to connect to, besides those in the log, until this node is a member. A joining node needs them if the
  // first members have moved or are gone.
  std::vector<Member> contacts = {};
  // How many commands may wait for their results. Further ones fail with `overloaded`.
  std::size_t max_waiting_commands = 1u << 16;
  // Bytes of commands that were forwarded to a leader and have no result yet; above this: `overloaded`. A single
  // command is always accepted. Keep this below the transport's queue limit for one peer, because a full queue is
  // dropped as a whole.
  std::size_t max_forwarded_bytes = 32u << 20;
  // How many reads may wait. Further ones fail with `overloaded`.
  std::size_t max_waiting_reads = 1u << 16;
  // The maximum size of one batch of entries for the state machine. Batches also become smaller while their replies
  // exceed this.
  std::size_t max_apply_bytes = 1u << 20;
  // The maximum number of entries in one batch for the state machine. A machine in memory gets at most 256.
  std::size_t max_apply_entries = 4096;
  // A snapshot is taken when this many bytes of entries were applied since the last one, or as many as its state has if
  // that is more; earlier if the log store is half full, whether its own limit or the disk's free space is the reason;
  // and if commands were applied after the last one, when `snapshot_interval` has passed (0: never). See also
  // `snapshot_log_ratio`.
  std::uint64_t snapshot_log_bytes = 64u << 20;
  // A snapshot is also taken this long after the last one, if commands were applied since. 0: never.
  Duration snapshot_interval = std::chrono::hours(24);
  // Replaces these three rules: true if a snapshot is worth taking. The node still takes one if a peer may need it or
  // `take_snapshot` asks for it, and waits after a failure.
  std::function<bool(const SnapshotSituation&)> snapshot_policy = {};
  // Bytes of snapshots that this node sends to all peers together, each second; 0: no limit. Other messages never wait
  // for them, but share the network.
  std::uint64_t snapshot_bytes_per_second = 0;
  // The node reads through its own log and snapshots once in this time, in small pieces, to find damage while other
  // nodes still have what is lost. 0: never.
  Duration scrub_interval = std::chrono::hours(24);
  std::uint64_t min_free_bytes = 4u << 20;  // the log store must have this many free bytes to accept a command
  // Repairs a log whose time is far ahead because a clock was wrong: while this node leads and the log's time is more
  // than ten seconds ahead of most voters' clocks, it is set back to theirs. Enable this only for the repair, because
  // state machines may rely on a time that never goes back.
  bool let_time_go_back = false;
  // Makes it safe to call `bootstrap` whenever the log is empty. If this is set, a leader accepts commands only once
  // its cluster has at least format level 4; otherwise the level is 1 until the first change of the configuration. A
  // node asks no other server. With `join_or_found` it only listens for an earlier cluster before it campaigns, and
  // with `new_cluster` it campaigns at once. So a majority of empty logs can found a second cluster, unless they start
  // as `existing`.
  std::optional<Start> start = {};
  // While this node leads, the members compare their states this often, if the log has grown. Less often if that would
  // use more than a hundredth of the time. 0: only on request (`verify`).
  Duration check_interval = std::chrono::minutes(5);
  // The index of a command that crashes every replica; 0: none. The node stops applying before it. When a majority of
  // the voters waits there, the leader records that in the log, and every member goes on after the command. See "Skip a
  // command that crashes" in docs/guide/troubleshooting.md.
  Index skip_entry = {};

  // Named consumers keep at most this many bytes of entries from compaction, and none when the log store is half full,
  // or a host's disk is nearly full.
  std::uint64_t max_held_log_bytes = 1ull << 30;

  // A state machine that has work and finishes none of it for this long counts as hung. The node is then not ready, and
  // hands its leadership over. Set this above the time of your slowest batch of commands. 0: no limit.
  Duration max_machine_stall = std::chrono::seconds(10);

  // Lets this release change the results of stored entries up to this one (MachineTraits::records_results). For a
  // Replica, the environment variable KEEL_ACCEPT_RESULTS sets it.
  Index accept_results_up_to = {};
  // A hash of what ReplicaOptions::release describes. 0: the same default as there.
  std::uint64_t release = 0;
  // A snapshot that is due by the log's size waits until the entries since the last one are this many times the state.
  // It waits only while the log takes at most a fifth of its space, and while the further entries would add less than
  // ten seconds to a replay. It never waits with a `snapshot_policy`, in the groups of a Host, or if LogStats::left is
  // unlimited, as for a log in memory. 0: 4, or 1 if `snapshot_log_bytes` is changed.
  std::uint32_t snapshot_log_ratio = 0;
  bool hold_differing_release = false;    // as in ReplicaOptions
  detail::InternalOptions internal = {};  // only Keel sets these
};

// A part of the log, for a consumer that follows it.
struct AppliedEntries {
  std::vector<Entry> entries;  // the commands and timers that the state machine has executed, in order; perhaps none
  Index next;                  // where the next part begins
  std::optional<Entry> split = {};  // the first entry of that kind before `next`; only in the groups of a Host
};

// Takes the replies to one received message, for transports that reply in place (RPC) instead of through
// Transport::send.
//
// It is called on the executor, never from inside `receive`, and any number of times, including none. It gets every
// message to the sender that follows directly from the received one, even if that is a request. A reply that has to
// wait for a disk write keeps its path until it is sent. A reply that depends on a later message follows from that
// message: a follower's ReadIndexRequest, for example, is answered once other nodes have confirmed it, so normally
// through the transport. An exception thrown by a path is caught and counted; for Raft the message is lost.
using ReplyPath = std::function<void(PeerMessage)>;

// One running replica: runs a Raft on an executor, with the transport, log store and state machine of a Pilot. It owns
// no thread and no socket. In each turn of the event loop it first takes all input and then does the resulting work
// together: one log write, one write per peer, one batch for the state machine.
//
// Threading: call everything on the executor. A call from another thread throws InvariantBroken and changes nothing. No
// completion runs inside the call that it was passed to, and none runs after `stop`. Pass an empty completion if you do
// not need the result. A node may be stopped or destroyed from inside any of its callbacks.
class Node final : private TransportReceiver {
 public:
  // Opens the log and starts the node. Errors: those of LogStore::open; `invalid` for invalid options, or if the state
  // machine is ahead of the log; those of SnapshotStore::open; `not_found` if the log is empty (see
  // `bootstrap`); `wrong_version` if the program is too old for the cluster; `failed` if a part throws. What is damaged
  // is no error if other nodes can replace it (RepairStarted).
  // Otherwise: `corrupt`; `compacted` if the log starts after the state machine's next entry and there is no snapshot
  // to restore it from.
  //
  // Options are checked before the log store is opened. After an error, a log store that was opened is closed again;
  // one whose `open` failed is not touched.
  static Result<std::unique_ptr<Node>> start(const NodeOptions& options, Pilot pilot, Executor& executor);
  // Like `start`, for the first start of a new cluster's initial voters: writes the cluster's first log entry, which
  // must be the same on each of them. Further errors: `invalid` if this node is not among the members; `exists` if the
  // log has entries or a vote.
  //
  // Bootstrap a voter only once. A voter that has lost its log has also lost its votes, and must not come back this
  // way.
  static Result<std::unique_ptr<Node>> bootstrap(const Genesis& genesis, const NodeOptions& options, Pilot pilot,
                                                 Executor& executor);
  // First start of a node that joins an existing cluster, with an empty log. `genesis` is the cluster's first entry.
  // The node waits until the leader adds it (`change_members`), and then gets the log or a snapshot. This is also how a
  // member that lost its disk comes back under its old id, after it was removed. Errors: as for `bootstrap`.
  static Result<std::unique_ptr<Node>> join(const Genesis& genesis, const NodeOptions& options, Pilot pilot,
                                            Executor& executor);
  ~Node() override;

  // Replicates a command. `done` gets the state machine's reply once the command is applied on this node, or an error
  // of one of three classes (see `outcome_of`): not appended, discarded, unknown. The bytes are copied before the call
  // returns.
  //
  // A command does not end when this node loses its leadership or its uncommitted entries. It waits until this node
  // applies it, or applies an entry proving that it never will (`discarded`): one of another term at its index, or one
  // of a later term before it. The first entry of each new leader is such an entry. Set a deadline if you do not want
  // to wait for a node that is cut off. Without a deadline, a forwarded command ends with `timed_out` after ten
  // election timeouts, and a command appended here ends when its outcome is known or the node stops.
  //
  // A forwarded command is appended at most once, and only in the term of the leader that it was sent to; duplicates
  // created by the network are dropped. If the node fails, commands end with `storage_failed` or `failed` (unknown), or
  // with `stopping` if they are in no log.
  void submit(ByteView command, SubmitOptions options, Completion<Applied> done);

  // Once `done` gets an index, the state machine may serve the read in its current state. Errors: `no_leader`,
  // `leadership_lost`, `overloaded`, `timed_out`, `stopping`, `failed`. A read can always be retried safely.
  void read(ReadOptions options, Completion<Index> done);

  // Reads the log from the entry `from` on, as far as this node has applied it: about `max_bytes` of entries, but at
  // least one. If `from` is not applied yet, waits up to `wait` for that, and then returns no entries. Errors:
  // `compacted`, with Error::first_available; `corrupt`, `io`, `overloaded`, `stopping`, `failed`.
  void read_applied(Index from, std::size_t max_bytes, Duration wait, Completion<AppliedEntries> done);
  // Makes all members keep the entries from `from` on for this consumer, up to NodeOptions::max_held_log_bytes.
  // Index(0) ends that. Works on any member. Errors: as for `submit`.
  void hold_log(std::string consumer, Index from, Duration timeout, Completion<void> done);

  // Transfers leadership to `target`, or to the member with the most complete log if that is `nobody`; completes when
  // this node hears that it leads. Works on any member, which asks the leader. Errors:
  // - `not_leader`, `no_leader`: no leader is known, or it has changed. Try again.
  // - `invalid`: the target cannot lead, or leads already; or a newer transfer has replaced this one.
  // - `not_found`: the target has left the cluster.
  // - `no_quorum`: no target was given, and no other member can lead now.
  // - `timed_out`: the target did not take over within an election timeout, and this node still leads; or this node's
  //   leadership has ended, and no leader was heard from for two election timeouts.
  // - `leadership_lost`: another node leads.
  // - `stopping`, `failed`.
  void transfer_leadership(NodeId target, Completion<void> done);

  // Changes the members of the cluster. Works on any member, which asks the leader. All changes take effect together.
  // New voters are first added as learners, and promoted when they have caught up. `done` gets the index of the new
  // configuration once it is committed. A leader may remove itself: it hands over its leadership first. While a change
  // waits for a new voter, others can be made. A join (MemberChange::directory) waits for its turn, and is done when
  // the node is a learner.
  // Errors after which nothing has changed:
  // - `not_leader`, `no_leader`, `leadership_lost`: no leader is known, or it has changed. Try again. After the last
  //   one, new voters may remain as learners.
  // - `conflict`: another change is in progress or has removed the new voter, or ChangeOptions::expected is out of
  //   date.
  // - `invalid`: an unknown member, nothing to change, no voter left, fewer voters than Genesis::min_election_voters,
  //   an address that another member has.
  // - `exists`: a join under the id of a member that has answered within two election timeouts.
  // - `denied`: a new member's id is held out (MemberChange::hold).
  // - `wrong_version`: a join or a hold at format level 1, or a format level that some member cannot read.
  // - `no_quorum`: no majority of the voters before or after the change is alive.
  // - `discarded`: the leader changed.
  // - `timed_out`, if the message says so: a new voter did not catch up.
  // Otherwise the change may still be completed: `timed_out` (also if the leader did not answer), `stopping`, `failed`.
  void change_members(std::vector<MemberChange> changes, ChangeOptions options, Completion<Index> done);

  // Lets all members compare their states now. Works on any member. `done` gets the result when each has reported or
  // does not answer, or after `timeout` with what is known then. Errors: `timed_out` (no member has finished),
  // `wrong_version` (format level 1), `overloaded`, `stopping`, `failed`.
  void verify(Duration timeout, Completion<StateCheck> done);

  // Replaces NodeOptions::contacts.
  void set_contacts(std::vector<Member> contacts);
  // Makes a node fail with this error (NodeFailed) if the cluster has refused for good to let it join.
  void give_up_joining(const Error& why);

  // Takes a snapshot now, in addition to those that the node takes by itself. `done` gets the index of the last entry
  // in it once it is durable. It includes everything that this node had applied before the call. Errors: `unsupported`
  // (no snapshot store, or the state machine has no snapshots), `no_leader` (the cluster is being founded, a restarted
  // node hears of no commit, or the state machine hangs: see NodeOptions::max_machine_stall), those of
  // SnapshotStore::save, `stopping`, `failed`.
  void take_snapshot(Completion<Index> done);
  // The snapshots that this node has, oldest first.
  [[nodiscard]] std::vector<SnapshotInfo> snapshots() const;
  // Reads bytes of a snapshot's state, like SnapshotStore::read: for a backup while the node serves. A snapshot that is
  // being read is kept for a few election timeouts when newer ones replace it, unless the log is short of space.
  // Errors: `not_found` (it was replaced), `corrupt`, `io`, `stopping`, `failed`.
  void read_snapshot(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<std::vector<std::byte>> done);

  // Acts as if the timer had expired, whether it is armed or not. For tests, and to start an election early.
  void expire(Timer timer);
  // Makes a leader step down at once. Does nothing on other nodes.
  void step_down();

  // For programs with many nodes; a keel::Host does this itself. Lets an idle node sleep, as Raft::sleep, whose rules
  // the caller must follow. False if the node has work to do. Otherwise `woken` runs once, when a call, a message or
  // `wake` has ended the sleep.
  [[nodiscard]] bool sleep(Task woken);
  // The same for a follower that cannot catch up for now. It is not ready until it has applied `leader_commit`.
  [[nodiscard]] bool sleep_while_lagging(Index leader_commit, Task woken);
  // `leader_is_gone`: as TransportReceiver::on_stopped for a follower's leader, also if the node is awake.
  void wake(bool leader_is_gone = false);
  // For nodes that share a budget of memory: as Raft::trim_cache.
  void trim_cache(std::size_t bytes);

  // Handles a message from a peer. The attached Transport calls this too; call it yourself only for messages that
  // arrive in another way.
  void receive(PeerMessage message, ReplyPath reply_path = {});

  // Adds an observer, in addition to the pilot's. It must stay valid until it is removed or the node has stopped. May
  // be called from inside `on_event`. Adding an observer again, including the pilot's, only asks it again which events
  // it wants.
  void add_observer(Observer& observer);
  void remove_observer(Observer& observer);

  [[nodiscard]] NodeStatus status() const;
  // The log's time at the last command applied since this node started; the epoch if there was none.
  [[nodiscard]] WallTime log_time() const;
  // The history that this node's log belongs to. Its number is 0 until the node has heard that from a leader.
  [[nodiscard]] HistoryRecord history() const;
  // The latest events that are errors (`is_error`), oldest first. Their number is bounded.
  [[nodiscard]] std::vector<Event> recent_errors() const;
  [[nodiscard]] const Raft& raft() const;

  // Stops the node. Before this returns, all waiting calls end with `stopping` (not yet appended) or `leadership_lost`
  // (unknown). Afterwards neither their completions nor the pilot's parts are called. Calls made later end with
  // `stopping`, in a separate task on the executor.
  void stop();

 private:
  friend class NodeInternals;
  friend class SharedNode;
  struct Impl;
  explicit Node(std::shared_ptr<Impl> impl);
  struct FirstStart {
    const Genesis* genesis = nullptr;  // null: not the first start
    bool joins = false;                // an existing cluster
  };
  static Result<std::unique_ptr<Node>> open(FirstStart first, const NodeOptions& options, Pilot pilot,
                                            Executor& executor);
  void on_message(PeerMessage message) override;
  void on_unreachable(NodeId peer) override;
  void on_stopped(NodeId peer) override;
  std::shared_ptr<Impl> impl_;  // shared with posted tasks, so that a callback may destroy the node
};

}  // namespace keel
