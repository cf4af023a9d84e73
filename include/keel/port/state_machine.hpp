#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/completion.hpp"
#include "keel/raft/entry.hpp"
#include "keel/wire/envelope.hpp"

namespace keel {

// A state machine's reply to a command: bytes, the same on every node. An application error is a reply like any other.
// If callers give every command a context, a machine may return an empty reply where the context is null: no caller
// waits there.
using Reply = std::string;

// The caller's own object, passed along with a command. `apply` receives it on the node where the command was
// submitted, and it is returned with the reply. It is never sent to other nodes, where it is null.
using Context = std::shared_ptr<void>;

// One committed entry that is not Raft's own: a command, or an entry of a kind that the application defines.
struct Command {
  Index index;
  Term term;
  EntryKind kind;
  ByteView bytes;  // valid until the batch is done
  Envelope envelope;
  Context context;

  // The bytes as text.
  [[nodiscard]] std::string_view text() const { return {reinterpret_cast<const char*>(bytes.data()), bytes.size()}; }
  // When the leader appended the command, in log time: the same on every node, and never earlier than the time of the
  // previous command. The only clock that a state machine may use.
  [[nodiscard]] WallTime time() const { return envelope.wall_time; }
};

// One reply for each command of the batch, in order.
using Replies = std::vector<Reply>;

// A stream of bytes that holds a machine's state at one index. Read piece by piece on the node's executor, one read at a
// time. May be destroyed before its end.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;
  // The next bytes, at most `max_bytes`; none only at the end. `done` may be called immediately. A source that is
  // destroyed calls no more.
  virtual void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) = 0;
};

// The application's state machine. In each run it receives every committed command once, in log order, on every node;
// what it does must depend on nothing else. All calls are made on the node's executor; `done` may be called
// immediately.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Called once, before anything else. Returns the index up to which the machine already holds all effects; those
  // entries are not delivered again. A machine that keeps nothing on disk returns Index(0).
  virtual Index applied() = 0;

  // Applies a batch of commands; only one batch is outstanding at a time. An error (or an exception) means that the
  // machine is broken: the node stops applying and reports it. `up_to` is the index reached when the batch is done. It
  // may be higher than the last command's, because Raft's own entries lie between and after the commands; a durable
  // machine stores it together with its changes. The span and the bytes in it are valid until `done` is called.
  virtual void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) = 0;

  // Returns a consistent source of the state after the last applied batch, without blocking. It is read while further
  // commands are applied, and must not show their effects. Called between two batches; at most one source exists at a
  // time, and the machine outlives it. Equal states must give equal bytes. `unsupported` if the machine has no
  // snapshots: then the log is never compacted.
  virtual Result<std::unique_ptr<SnapshotSource>> snapshot() {
    return fail(ErrorCode::unsupported, "this state machine has no snapshots");
  }
  // Replaces the whole state with the contents of `source`, which is the state at `index`. Nothing is applied until
  // `done` is called. After an error (of the source, or because the bytes are not valid), the state is undefined, and
  // `restore` may be called again with another source. A machine that keeps its state on disk must not return a higher
  // `applied` after a crash than what it really contains.
  //
  // An error or exception of the machine never counts as damage. The node keeps the snapshot and tries the one before; if none
  // loads, it reports MachineFailed and removes nothing, so that another release can start from the same directory.
  virtual void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
    (void)source, (void)index;
    done(fail(ErrorCode::unsupported, "this state machine cannot restore snapshots"));
  }

  // For machines that act as soon as a command is in this node's log, before it is durable or committed; most should not.
  // See SpeculativeMachine.
  //
  // Whether to call `appended`.
  [[nodiscard]] virtual bool wants_appended() const { return false; }
  // The entries in `range` are in the log from now on. These are the commands among them, without context; the span and
  // its bytes are valid during the call. Entries that the log has when the node starts, or that a snapshot covers, are not
  // announced. Also called while a batch is being applied or a snapshot restored, and again for entries that were already
  // applied, if the disk had lost them.
  virtual void appended(std::span<Command> commands, IndexRange range) { (void)commands, (void)range; }
  // These entries were removed from the end of this node's log before they were committed here. They may return:
  // another node may still have them and become leader. Undo their effects, starting with the last entry.
  virtual void truncated(IndexRange range) { (void)range; }

  // Whether this command can only make the state smaller. A leader that refuses other commands for lack of space still accepts
  // such a one, from its reserve: so a state that has outgrown the disk can be deleted. `command` may be any bytes.
  [[nodiscard]] virtual bool frees_space(ByteView command) const { return (void)command, false; }
};

}  // namespace keel
