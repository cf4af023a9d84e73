#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/completion.hpp"
#include "keel/port/machine_traits.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/raft/entry.hpp"
#include "keel/wire/envelope.hpp"

namespace keel {

// A state machine's reply to a command. An application error is a reply like any other. Reply on every node, also where
// no caller waits: any node may answer a command that is repeated.
using Reply = std::string;

// The caller's own object, passed along with a command. `apply` receives it on the node where the command was
// submitted, and it is returned with the reply. It is never sent to other nodes, where it is null.
using Context = std::shared_ptr<void>;

class DurableMachine;
class Executor;
class MachineAdmission;
class TimerTable;

// One committed entry that is not Raft's own: a command, a timer that fires, or an entry of a kind that the application
// defines.
struct Command {
  Index index;
  Term term;
  EntryKind kind;
  ByteView bytes;  // valid until the batch is done
  Envelope envelope;
  Context context;
  // The cluster's machine version at this entry, the same on every node: all members had at least this one
  // (StateMachine::machine_version). Give a command a new meaning only from the version on that introduced it.
  std::uint32_t version = 1;
  // Likewise the cluster's format level, on which Keel's own machines base their rules. Only the node sets it.
  std::uint32_t format_level = newest_format;
  std::string_view timer_id = {};  // of the timer that fires; valid like `bytes`
  TimerTable* timers = nullptr;    // only the node sets it

  // The bytes as text.
  [[nodiscard]] std::string_view text() const { return {reinterpret_cast<const char*>(bytes.data()), bytes.size()}; }
  // When the leader appended the command, in log time: the same on every node, and never earlier than the time of the
  // previous command. The only clock that a state machine may use.
  [[nodiscard]] WallTime time() const { return envelope.wall_time; }

  // Sets a timer, or replaces the one with this id. When the log's time has reached `when`, the state machine gets a
  // command of its own for it, with this `timer_id` and these bytes: once, at the same index on every replica, also if
  // nobody writes. Timers fire in the order of their times, but may pass a few timers that keep setting each other and
  // never reach the present (docs/guide/timers.md). They are replicated state, which Keel keeps in snapshots and
  // stores.
  //
  // Call it while this command is executed, on any thread. Errors are the same on every replica, and change nothing:
  // - `invalid`: the id is empty. `too_large`: it has more than 1 KiB, or `data` more than 1 MiB.
  // - `overloaded`: all timers together would take more than 1 GiB, counting 200 bytes for each besides id and data.
  // - `wrong_version`: the cluster is at format level 1.
  // - `unsupported`: Keel cannot keep timers for this machine (StateMachine::state_is_in_memory), or it is speculative.
  Result<void> schedule(std::string_view id, WallTime when, std::string_view data = {}) const;
  // Removes the timer with this id, which then does not fire. False if there is none.
  bool cancel(std::string_view id) const;
  // For a machine with MachineTraits::records_results: names the result of this command, usually its reply. Call it
  // while the command is executed. Only the first call counts, so a typed command can leave out what compatible
  // releases may change, such as the text of an error.
  void record_result(std::string_view result) const;
  // Whether this is a timer that fires. The timer is gone then, and its id is free again.
  [[nodiscard]] bool is_timer() const { return kind == EntryKind::timer; }
  // For a machine whose `takes_timer_batches` is true: call this right before each command is executed, and before its
  // bytes are read. False for a timer that an earlier command has cancelled or overtaken: do not execute that one, and
  // give it an empty reply.
  [[nodiscard]] bool claim() { return !is_timer() || claim_timer(); }
  // Only `claim` calls this.
  [[nodiscard]] bool claim_timer();
};

// The state that a read sees: the one after the command at `applied`. `time` is that command's time in the log (the
// epoch if no command was applied since this replica started).
struct ReadPoint {
  Index applied;
  WallTime time;
};

// One reply for each command of the batch, in order.
using Replies = std::vector<Reply>;

// A stream of bytes that holds a machine's state at one index. Read piece by piece on the node's executor, one read at
// a time. May be destroyed before its end.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;
  // The next bytes, at most `max_bytes`; none only at the end. `done` may be called immediately. A source that is
  // destroyed calls no more.
  virtual void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) = 0;
};

// A hash of a machine's whole state. Equal states must give equal values, whatever their history and order in memory.
struct StateDigest {
  // Names the way in which `value` is computed, from 1 to 2^31 - 1; change it when that changes. Digests are compared
  // only if their methods are equal, so a release with another one raises no false alarm.
  std::uint32_t method = 1;
  std::uint64_t value = 0;

  bool operator==(const StateDigest&) const = default;
};

// The application's state machine. In each run it receives every committed command once, in log order, on every node;
// what it does must depend on nothing else. All calls are made on the node's executor; `done` may be called
// immediately.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Called once, before anything else. Returns the index up to which the machine already holds all effects; those
  // entries are not delivered again. A machine that keeps nothing on disk returns Index(0). In a new data directory, a
  // snapshot replaces any such state; a node that joins with a state, and whose machine has no snapshots, does not
  // start.
  virtual Index applied() = 0;

  // Applies a batch of commands; only one batch is outstanding at a time. An error (or an exception) means that the
  // machine is broken: the node stops applying and reports it. `up_to` is the index reached when the batch is done. It
  // may be higher than the last command's, because Raft's own entries lie between and after the commands; a durable
  // machine stores it together with its changes. The span and the bytes in it are valid until `done` is called.
  virtual void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) = 0;

  // Returns a consistent source of the state after the last applied batch, without blocking. It is read while further
  // commands are applied, and must not show their effects. Called between two batches; at most one source exists at a
  // time, and the machine outlives it. Equal states must give equal bytes. `unsupported` if the machine has no
  // snapshots, which a Replica or Host accepts only with MachineTraits::keeps_whole_log. To find out, they ask an empty
  // machine for a source at the start, and do not read it.
  virtual Result<std::unique_ptr<SnapshotSource>> snapshot() {
    return fail(ErrorCode::unsupported, "this state machine has no snapshots");
  }
  // Replaces the whole state with the contents of `source`, which is the state at `index`. Nothing is applied until
  // `done` is called. After an error (of the source, or because the bytes are not valid), the state is undefined, and
  // `restore` may be called again with another source. A machine that keeps its state on disk must not return a higher
  // `applied` after a crash than what it really contains.
  //
  // An error or exception of the machine never counts as damage. The node keeps the snapshot and tries the one before;
  // if none loads, it reports MachineFailed and removes nothing, so that another release can start from the same
  // directory.
  virtual void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
    (void)source, (void)index;
    done(fail(ErrorCode::unsupported, "this state machine cannot restore snapshots"));
  }

  // For machines that act as soon as a command is in this node's log, before it is durable or committed; most should
  // not. See SpeculativeMachine.
  //
  // Whether to call `appended`.
  [[nodiscard]] virtual bool wants_appended() const { return false; }
  // The entries in `range` are in the log from now on. These are the commands among them, without context; the span and
  // its bytes are valid during the call. Entries that the log has when the node starts, or that a snapshot covers, are
  // not announced. Also called while a batch is being applied or a snapshot restored, and again for entries that were
  // already applied, if the disk had lost them.
  virtual void appended(std::span<Command> commands, IndexRange range) { (void)commands, (void)range; }
  // These entries were removed from the end of this node's log before they were committed here. They may return:
  // another node may still have them and become leader. Undo their effects, starting with the last entry.
  virtual void truncated(IndexRange range) { (void)range; }

  // Whether this command can only make the state smaller. A leader that refuses other commands for lack of space still
  // accepts such a one, from its reserve: so a state that has outgrown the disk can be deleted. `command` may be any
  // bytes.
  [[nodiscard]] virtual bool frees_space(ByteView command) const { return (void)command, false; }

  // For upgrades: see docs/guide/upgrades.md. A machine that wraps another passes on all of the following.
  //
  // The newest version of the machine that this program has, 1 or more; constant. When all members have a higher one
  // than the cluster, the cluster's version rises through the log, for good. A node with a lower one then fails with
  // `wrong_version`.
  [[nodiscard]] virtual std::uint32_t machine_version() const { return 1; }
  // The lowest version that understands this command, which may be any bytes. While the cluster's is lower, the command
  // is refused with `wrong_version`, and is not appended. Must not depend on the state.
  [[nodiscard]] virtual std::uint32_t version_needed_for(ByteView command) const { return (void)command, 1; }

  // For noticing that replicas differ: see docs/guide/state-machines.md. A machine with neither function is compared by
  // the hash of its snapshot, which raises an alarm but stops no member.
  //
  // The digest of the state after the last applied batch, if that takes a few milliseconds at most. Called between two
  // batches. Each snapshot is also stored with it, and a restore must give the same one.
  [[nodiscard]] virtual std::optional<StateDigest> quick_digest() const { return std::nullopt; }
  // The same for a state that takes longer. Called between two batches, one call at a time. Further commands are
  // applied and snapshots are taken meanwhile, and must not show in the result. After a call of `restore`, `done` is
  // still called, with any result. A machine without a digest reports `unsupported` before it returns.
  virtual void compute_digest(Completion<StateDigest> done) {
    const std::optional<StateDigest> digest = quick_digest();
    if (digest) return done(*digest);
    done(fail(ErrorCode::unsupported, "this state machine has no digest"));
  }

  // Whether the whole state ends with the process, so that `applied` always returns 0; constant. Timers need a machine
  // that says so, as a SimpleMachine does, or a DurableMachine: any other could keep its state over a restart and lose
  // its timers.
  [[nodiscard]] virtual bool state_is_in_memory() const { return false; }

  // Whether `apply` calls Command::claim for each command; constant. Then a batch may have many timers. Otherwise each
  // timer begins a batch of its own, because any command before it may cancel it. That costs little for a state in
  // memory. SimpleMachine::apply makes those calls, so a SimpleMachine that does not override it may return true.
  [[nodiscard]] virtual bool takes_timer_batches() const { return false; }
  // For a machine that works beside the node's executor: a number that rises with each command or other piece of work
  // that it finishes. While it rises, a long batch does not count as hung (NodeOptions::max_machine_stall). Called at
  // any time, also while another thread runs the machine. A SimpleMachine and the database stores count their commands.
  [[nodiscard]] virtual std::uint64_t steps_finished() const { return 0; }

  // For Keel's own machines.
  //
  // The cluster's format level at the last applied entry. Called before each `compute_digest`, and before each
  // `snapshot`, which must then write only what release 0.6 can load, unless the level is above 4.
  virtual void use_format_level(std::uint32_t level) { (void)level; }
  // This machine or the one that it wraps, if that is a DurableMachine.
  [[nodiscard]] virtual DurableMachine* durable_part() { return nullptr; }
  // An executor for the machine's own tasks, before the node calls anything else; null when the node has stopped, and
  // the executor must not be used any more. An exception in a task, timer or watch fails the machine like one in
  // `apply`. No task runs after that, or after the stop.
  virtual void use_node_executor(Executor* executor) { (void)executor; }
  // Runs `query` where the state may be read, with the point that the state has reached there, which is `point` or
  // later. Then runs `then` on the node's executor. Neither throws.
  virtual void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) {
    query(point);
    then();
  }

  // For machines that keep their state in files of their own, so that a node notices files from before a restore or
  // recovery.
  //
  // Everything that the machine gets from now on belongs to this history (HistoryId::number). Store the number with
  // each later batch or restored snapshot. Called soon after the start, and once more in a cluster that has just been
  // restored.
  virtual void use_history(std::uint64_t number) { (void)number; }
  // The number that was stored with the state that `applied` has reported; 0 if there is none. Called once, after
  // `applied`. From format level 3 on, a node whose log is of another history then fails to start, with
  // `wrong_cluster`.
  [[nodiscard]] virtual std::uint64_t applied_history() { return 0; }

  // What else Keel must know of this machine; constant. Called before `applied`, by the node and by Keel's wrappers. A
  // wrapper amends the answer of ForwardingMachine::machine_traits.
  [[nodiscard]] virtual MachineTraits machine_traits() { return {}; }

 private:
  friend class MachineAdmission;
  // A Replica or Host has changed the state. A copy of the machine has that state too.
  mutable bool has_served_ = false;
};

}  // namespace keel
