#pragma once

#include <array>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/port/disk.hpp"
#include "keel/sim/checks.hpp"
#include "keel/sim/clock.hpp"
#include "keel/sim/condition.hpp"
#include "keel/sim/counters.hpp"
#include "keel/sim/executor.hpp"
#include "keel/sim/network.hpp"
#include "keel/sim/random.hpp"
#include "keel/sim/trace.hpp"

namespace keel::sim {

// A run has failed: a check found a violation, or a condition did not hold in time. The text ends with the state of all
// nodes and the last events.
class Failed : public std::runtime_error {
 public:
  Failed(std::string check, const std::string& text)
      : std::runtime_error(check + ": " + text), check_(std::move(check)) {}
  [[nodiscard]] const std::string& check() const { return check_; }

 private:
  std::string check_;
};

// The nodes' log store.
enum class LogKind : std::uint8_t {
  write_ahead,  // WriteAheadLog on a simulated disk
  memory,       // MemoryLogStore: faster; a crash loses all writes that are not durable
};

// Called at each start of a node, also after a crash.
using MachineFactory = std::function<std::unique_ptr<StateMachine>(NodeId)>;
// Called at each start of a node, and a second time if the log turns out to be empty and the node is bootstrapped. The
// disk keeps its contents between calls.
using LogFactory = std::function<std::unique_ptr<LogStore>(NodeId, Disk&, Executor&)>;
// Called at each start of a node, before LogFactory. Returns a transport between the node and the network's own
// transport.
using TransportFactory = std::function<std::unique_ptr<Transport>(NodeId, Transport&, Executor&)>;

// Called at each start of a node. Returns the gate for data that is kept outside the log, or null.
using GateFactory = std::function<std::unique_ptr<AppendGate>(NodeId)>;

// A cluster: its size, options, state machines, network and disks.
struct WorldOptions {
  std::size_t nodes = 3;     // with ids 1..nodes
  std::size_t founders = 0;  // the first of them found the cluster; the others wait until they are added. 0: all
  std::uint64_t seed = 1;
  bool pre_vote = true;
  bool check_quorum = true;
  bool stickiness = true;                    // ignored without check_quorum, which it requires
  Duration lease = {};                       // ClusterSettings::lease from the beginning
  NodeOptions node = {.raft = {.seed = 0}};  // all other options; the World sets each node's id and seed
  Link link = {};
  LogKind log = LogKind::write_ahead;
  LogFactory make_log = {};              // your own log store, instead of `log`
  TransportFactory make_transport = {};  // by default nodes use the network's transports directly
  GateFactory make_gate = {};            // by default commands refer to no data outside the log
  Duration sync_latency = std::chrono::microseconds(200);
  Duration sync_jitter = {};  // on a simulated disk: each sync takes up to this much longer
  // Messages arrive and writes complete only at multiples of `grain`, so that a node handles several inputs in one
  // turn, as in a busy event loop. 0: at any time.
  Duration grain = {};
  std::uint64_t segment_bytes = 64u << 10;        // of the write-ahead log
  std::uint32_t snapshot_part_bytes = 64u << 10;  // with the write-ahead log, snapshots are files of this size
  std::size_t snapshot_piece_bytes = 64u << 10;   // the most that a snapshot store reads at once, from a peer too
  bool bootstrapped = true;     // the constructor returns only when the first entry is durable on every node
  bool encode = true;           // encode and decode every message
  MachineFactory machine = {};  // your own state machine; default: RegisterMachine
  // The longest time that state machines take for a batch of commands. 0: they apply every batch at once.
  Duration machine_latency = {};
  // State machines keep their state over restarts. After a crash the last batches may be missing, or include one whose
  // replies were never sent. Requires machines that reply immediately, and does not affect those that persist their
  // state themselves (`applied()` is not 0 after a restart).
  bool durable_machine = false;
  bool keep_events = true;  // record events for World::events; turn off in long runs
  std::size_t tail = 40;    // how many of the last trace lines a failure shows; 0 makes long runs faster
  std::uint64_t first_segment_bytes = 256u << 10;  // of the write-ahead log, if that is less than `segment_bytes`
};

// A point in a message's life.
enum class Moment : std::uint8_t {
  sent,
  held,
  delivered,  // and handled by the receiver
  lost,
};
[[nodiscard]] std::string_view to_string(Moment moment);

// A submitted command, to observe its outcome. Cheap to copy; must not outlive its World.
class SubmittedCommand {
 public:
  // Its position in the log. Throws Failed if the node it was submitted to has not appended it.
  [[nodiscard]] Index index() const { return position().index; }
  [[nodiscard]] Term term() const { return position().term; }
  [[nodiscard]] LogPosition position() const;
  [[nodiscard]] bool is_appended() const;

  [[nodiscard]] bool answered() const;
  [[nodiscard]] bool ok() const;                   // answered with a reply of the state machine, not an error
  [[nodiscard]] const std::string& reply() const;  // throws Failed unless `ok`
  [[nodiscard]] std::optional<ErrorCode> error() const;
  [[nodiscard]] std::optional<Outcome> outcome() const;  // what the error says about the command

  [[nodiscard]] bool is_lost() const;    // the node it was submitted to crashed before answering
  [[nodiscard]] bool committed() const;  // some node knows it to be committed
  [[nodiscard]] bool applied(NodeArg node) const;
  // Waits until every node that is up has applied it. False if that takes longer than 10 election timeouts.
  [[nodiscard]] bool applied_everywhere() const;
  // The index at which some node applied it, whatever the caller was told; nullopt if no node did.
  [[nodiscard]] std::optional<Index> applied_at() const;
  // Conditions to wait for.
  [[nodiscard]] Condition is_answered() const;
  [[nodiscard]] Condition is_applied(NodeArg node) const;

 private:
  friend class World;
  SubmittedCommand(World& world, std::uint64_t id) : world_(&world), id_(id) {}
  World* world_;
  std::uint64_t id_;
};

// A submitted read, to observe its outcome. Cheap to copy; must not outlive its World.
class SubmittedRead {
 public:
  [[nodiscard]] bool answered() const;
  [[nodiscard]] bool ok() const;
  [[nodiscard]] const std::string& value() const;  // throws Failed unless `ok`
  [[nodiscard]] Index at() const;                  // the last command applied before the read was served
  [[nodiscard]] std::optional<ErrorCode> error() const;
  [[nodiscard]] bool is_lost() const;
  [[nodiscard]] Condition is_answered() const;

 private:
  friend class World;
  SubmittedRead(World& world, std::uint64_t id) : world_(&world), id_(id) {}
  World* world_;
  std::uint64_t id_;
};

class Host;  // a node with its clock, disk and state machine
class SimMedia;

// A cluster in virtual time: real Nodes with simulated disks, clocks and network. Every step is checked (SafetyChecks).
// Time advances only inside functions that wait or run.
//
// These functions throw Failed when a check finds a violation, and functions that wait also when the condition does not
// hold in time, so a test needs no error handling.
class World : private NetworkWatcher {
 public:
  explicit World(WorldOptions options = {});
  ~World() override;
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // Time.
  [[nodiscard]] SimTime now() const { return timeline_.now(); }
  [[nodiscard]] Duration election_timeout() const { return options_.node.raft.election_timeout; }
  bool step();  // runs one event; false if there is none
  void run_for(Duration time);
  void run_now();  // runs all events that are due now, including new ones
  // Runs until the condition holds. Throws Failed after `budget`, by default 20 election timeouts.
  void run_until(const Condition& condition, std::optional<Duration> budget = std::nullopt);
  // Runs until a matching message reaches this moment, and returns the message.
  PeerMessage run_until(const Messages& which, Moment moment = Moment::sent,
                        std::optional<Duration> budget = std::nullopt);
  // Runs until the condition holds, at most for `budget`. Returns whether it holds.
  bool holds_within(const Condition& condition, Duration budget);
  [[nodiscard]] bool holds(const Condition& condition) const { return condition.holds(*this); }
  // Runs for `time`. Throws Failed as soon as the condition does not hold.
  void run_while(const Condition& condition, Duration time);
  // Breakpoints. At the end of the step in which the condition holds, or a matching message reaches this moment, the
  // function that advances time throws Failed, with the check "breakpoint" and the text of `inspect`. Each breakpoint
  // fires once, and the run can continue afterwards.
  void break_at(Condition condition);
  void break_at(Messages which, Moment moment);
  // Runs until the nodes that are up have one ready leader and equal logs, have applied every entry, and every command
  // and read is answered.
  void settle();

  // Nodes.
  [[nodiscard]] std::size_t size() const { return options_.nodes; }
  [[nodiscard]] std::vector<NodeId> all() const;
  [[nodiscard]] std::vector<NodeId> running() const;  // the nodes that are up, including paused ones
  [[nodiscard]] bool is_up(NodeArg node) const;
  [[nodiscard]] bool is_paused(NodeArg node) const;
  [[nodiscard]] Node& node(NodeArg node) const;  // throws Failed if it is down
  [[nodiscard]] const Raft& raft(NodeArg node) const { return this->node(node).raft(); }
  [[nodiscard]] StateMachine& machine(NodeArg node) const;
  NodeOptions& options(NodeArg node);  // changes take effect when the node restarts
  SimMedia& disk(NodeArg node);
  // Replaces the disk of a node that is down by an empty one or an older copy of it. Nodes that have met this node
  // since the copy was made will refuse its messages, and it may fail.
  void replace_disk(NodeArg node, SimMedia media);
  // Returns the disk of a node that is down to an earlier state since the node's last start, as if synced writes had
  // been lost. The node may report EntriesLost.
  void revert_disk(NodeArg node, SimMedia earlier);
  // Gives a node that is down, and has left the cluster, an empty disk. It can join again.
  void renew_disk(NodeArg node);
  // Puts another disk into a node that is down, and returns the one that it had: for a machine that was replaced and
  // returns, or a volume that is not mounted. Unlike after `replace_disk`, the first disk may come back.
  SimMedia swap_disk(NodeArg node, SimMedia media);
  [[nodiscard]] const Clock& clock(NodeArg node) const;
  void set_clock_rate(NodeArg node, std::int64_t parts_per_million);
  void jump_clock(NodeArg node, Duration ahead);
  void shift_wall_clock(NodeArg node, Duration by);  // in either direction; timers do not use wall time

  void crash(NodeArg node);  // power loss: unsynced writes may be lost
  Result<void> try_restart(NodeArg node);
  void restart(NodeArg node);  // throws Failed if it cannot start
  void stop(NodeArg node);     // gracefully
  void pause(NodeArg node);    // suspends its process; its clock keeps running
  void resume(NodeArg node);

  // Leadership.
  [[nodiscard]] NodeId leader() const;                  // the ready leader with the highest term, or `nobody`
  [[nodiscard]] std::vector<NodeId> followers() const;  // all other nodes that are up
  [[nodiscard]] NodeId some_follower() const;
  NodeId elect();            // waits for a leader that all nodes follow
  void elect(NodeArg node);  // makes this node the leader, by its election timer or a transfer
  void fire_timer(NodeArg node, Timer timer);
  void step_down(NodeArg node);
  // Waits until the transfer has ended.
  Result<void> transfer(NodeArg from, NodeArg to);
  // Changes the members, through the leader, and waits for the result.
  Result<Index> change_members(std::vector<MemberChange> changes, ChangeOptions options = {});
  // How many times a node became leader since the last `network().heal()`, or since the beginning.
  [[nodiscard]] std::size_t leader_changes_since_heal() const;
  [[nodiscard]] std::size_t leaderships() const { return leaderships_.size(); }

  // Commands and reads. Without a node they go to the leader, and wait until there is one.
  SubmittedCommand submit(std::string_view command);  // waits for the answer
  SubmittedCommand submit(NodeArg node, std::string_view command);
  SubmittedCommand submit_async(NodeArg node, std::string_view command, SubmitOptions options = {});
  // Called on the state machine when the read may be served. Returns the read's value.
  using Query = std::function<std::string(StateMachine&)>;
  SubmittedRead read_async(NodeArg node, ReadOptions options, Query query);
  // Linearizable reads of a RegisterMachine.
  SubmittedRead read_async(NodeArg node, std::string_view key);
  std::string read(NodeArg node, std::string_view key);  // waits for the value
  // For workloads that submit from within an event: time does not advance. `told` runs once, when the command or read
  // is answered or lost; never if the World is destroyed first.
  SubmittedCommand post_command(NodeArg node, std::string_view command, SubmitOptions options,
                                std::function<void()> told);
  SubmittedRead post_read(NodeArg node, ReadOptions options, Query query, std::function<void()> told);

  // Messages. Rules remain in force until `network().clear_rules()`.
  [[nodiscard]] Network& network() { return network_; }
  [[nodiscard]] const Network& network() const { return network_; }
  RuleId hold(Messages which) { return network_.hold(std::move(which)); }
  RuleId drop(Messages which) { return network_.drop(std::move(which)); }
  // Delivers the oldest matching message, held or in transit, and lets the receiver handle it. Waits for one if there
  // is none yet.
  void deliver_one(const Messages& which);
  // Delivers all matching messages that are held or in transit now.
  void deliver_all(const Messages& which);
  void drop_one(const Messages& which);
  void release();  // removes all rules and sends all held messages on

  // The events that nodes have reported since the beginning or the last `forget_events`.
  [[nodiscard]] const std::vector<Event>& events(NodeArg node) const;
  template <class E>
  [[nodiscard]] std::vector<E> events_of(NodeArg node) const;
  template <class E>
  [[nodiscard]] std::size_t count_of() const;  // on all nodes
  void forget_events();

  [[nodiscard]] SafetyChecks& checks() { return checks_; }
  [[nodiscard]] const SafetyChecks& checks() const { return checks_; }
  // For the end of a run. Throws Failed unless every command was answered or its node crashed, and every successful one
  // was applied at the index that its caller was given.
  void check_commands();
  [[nodiscard]] std::uint64_t steps() const { return timeline_.steps(); }
  // How often things happened: roles, elections, messages by type, rejections, faults, outcomes.
  [[nodiscard]] Counters counters() const;
  // A digest of everything that has happened so far: equal for equal runs.
  [[nodiscard]] std::uint64_t digest() const { return digest_; }
  // Sends all events from now on to `sink`, which must outlive the last step; the World's destructor sends none. If the
  // sink wants states, it first receives the current state of each node and the current partitions.
  void add_sink(TraceSink& sink);
  // Adds an event of your own to the trace. `name` is for programs, `text` for people.
  void note(TraceKind kind, NodeId node, std::string_view text, std::string_view name = {});
  // The state of all nodes, one line per node.
  [[nodiscard]] std::string describe() const;
  // `describe`, and the leaders' progress of each peer, wrong clocks, partitions, and all messages held or in transit.
  [[nodiscard]] std::string inspect() const;
  [[noreturn]] void fail(std::string_view check, const std::string& text) const;

  [[nodiscard]] Timeline& timeline() { return timeline_; }
  [[nodiscard]] const Timeline& timeline() const { return timeline_; }

 private:
  friend class Host;
  friend class SubmittedCommand;
  friend class SubmittedRead;
  struct CommandRecord {
    NodeId node{};
    LogPosition position{};  // index 0: not known to be appended
    bool answered = false;
    bool lost = false;  // the node crashed before answering
    std::optional<Error> error{};
    std::string reply{};
    Index applied_at{};            // 0: not applied
    std::function<void()> told{};  // runs when the command is answered or lost
  };
  struct ReadRecord {
    NodeId node{};
    bool answered = false;
    bool lost = false;
    std::optional<Error> error{};
    std::string value{};
    Index at{};
    std::function<void()> told{};
  };
  struct Tallies {
    std::array<std::uint64_t, std::variant_size_v<RaftEvent>> events{};
    std::array<std::uint64_t, std::variant_size_v<MessageBody>> messages{};
    std::array<std::uint64_t, std::variant_size_v<decltype(PeerMessage::body)>> peer_messages{};
    std::array<std::uint64_t, 8> rejected{};         // by RejectReason
    std::array<std::uint64_t, 8> stepped_down{};     // by StepDownReason
    std::array<std::uint64_t, 8> transfers{};        // by TransferEnd
    std::array<std::uint64_t, 32> command_errors{};  // by ErrorCode
    std::array<std::uint64_t, 32> read_errors{};
    std::array<std::uint64_t, 3> roles{};  // by RoleName: how often a node took this role
    std::uint64_t pre_votes = 0;
    std::uint64_t truncated = 0;
    std::uint64_t failed_nodes = 0;
    std::uint64_t crashes = 0;
    std::uint64_t leader_crashes = 0;
    std::uint64_t gathered = 0;  // turns that handled both a message and a completed write
    std::uint64_t reads_under_lease = 0;
    std::uint64_t repairs_begun = 0;
    std::uint64_t repairs_ended = 0;
    std::uint64_t snapshots_taken = 0;
    std::uint64_t snapshots_installed = 0;  // received from a leader
    std::uint64_t snapshots_restored = 0;
    std::uint64_t snapshots_failed = 0;
    std::uint64_t snapshots_damaged = 0;
    std::uint64_t transfers_interrupted = 0;
    std::uint64_t restores_interrupted = 0;
    std::uint64_t logs_compacted = 0;
  };
  // The kinds of input that a node has received for its next turn.
  struct Inputs {
    bool message = false;
    bool write = false;
  };
  struct Leadership {
    std::uint64_t step;
    NodeId node;
    Term term;
  };

  Host& host(NodeArg node) const;
  [[nodiscard]] std::vector<Member> everyone() const;
  [[nodiscard]] bool tracing() const { return !sinks_.empty(); }
  void trace(TraceEvent event);
  [[nodiscard]] NodeView state_of(const Host& host) const;
  void trace_state(Host& host);
  void trace_life(NodeId node, std::string_view name, std::string_view text = {});
  void trace_client(NodeId node, std::uint64_t id, std::string_view name, std::string_view text = {});
  void mix_in(std::uint64_t value);
  void check_step();
  void check(Host& host);
  [[nodiscard]] bool bootstrapping();
  void look_for(Moment moment, const PeerMessage& message);
  void check_breaks();
  void touch(NodeId node) { touched_ = node; }
  void gather(NodeId node, bool Inputs::* input);
  void process_gone(NodeId node);
  void count(const NodeEvent& event);
  void answer(std::uint64_t id, Result<Applied> result);
  void answer_read(std::uint64_t id, const Query& query, const Result<Index>& result);

  // Called by the hosts.
  void on_event(NodeId node, const Event& event, const Raft* raft);
  void on_opened(NodeId node, const Recovered& found);
  void on_write(NodeId node, const WriteBatch& batch);
  void on_durable(NodeId node);
  void on_applied(NodeId node, const Command& command, std::string_view reply);
  // NetworkWatcher
  void on_sent(const PeerMessage& message, MessageId id) override;
  void on_delivered(const PeerMessage& message, MessageId id) override;
  void on_lost(const PeerMessage& message, MessageId id, Loss why) override;
  void on_held(const PeerMessage& message, MessageId id) override;
  void on_cut(NodeId from, NodeId to, bool cut) override;

  WorldOptions options_;
  Genesis genesis_;
  Timeline timeline_;
  Random random_;
  Network network_;
  SafetyChecks checks_;
  std::vector<std::unique_ptr<Host>> hosts_;
  std::vector<CommandRecord> commands_;
  std::vector<ReadRecord> reads_;
  std::vector<Leadership> leaderships_;
  Tallies tallies_;
  std::vector<TraceSink*> sinks_;
  bool wants_states_ = false;     // at least one sink does
  std::vector<NodeView> states_;  // by node: the last state sent to the sinks
  std::unique_ptr<TailTrace> tail_;
  std::uint64_t digest_ = 0;
  NodeId touched_{};
  std::vector<Inputs> inputs_;  // by node
  bool has_input_ = false;      // a node has received an input in this step
  // A message that a script or a breakpoint waits for.
  struct Wanted {
    Messages which;
    Moment moment;
    std::optional<PeerMessage> seen{};
  };
  std::optional<Wanted> wanted_;
  std::vector<Condition> breaks_;
  std::vector<Wanted> message_breaks_;
};

template <class E>
std::vector<E> World::events_of(NodeArg node) const {
  std::vector<E> found;
  for (const Event& event : events(node)) {
    if constexpr (!std::is_constructible_v<RaftEvent, E>) {
      if (const E* one = std::get_if<E>(&event.what)) found.push_back(*one);
    } else if (const auto* protocol = std::get_if<RaftEvent>(&event.what)) {
      if (const E* one = std::get_if<E>(protocol)) found.push_back(*one);
    }
  }
  return found;
}

template <class E>
std::size_t World::count_of() const {
  std::size_t count = 0;
  for (const NodeId id : all())
    count += events_of<E>(id).size();
  return count;
}

}  // namespace keel::sim
