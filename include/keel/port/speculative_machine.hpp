#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "keel/port/forwarding_machine.hpp"
#include "keel/port/simple_machine.hpp"

namespace keel {

// A state machine that can take back its latest commands. After each `execute`, either `undo` or `confirm` is called
// once.
class UndoableMachine : public SimpleMachine {
 public:
  // Takes back the latest command that is neither taken back nor confirmed.
  virtual void undo() = 0;
  // The oldest command that is neither taken back nor confirmed will stay. Forget how to take it back.
  virtual void confirm() = 0;
};

// Executes each command as soon as it is in this node's log, one round trip and one sync before it is committed, and
// takes it back if the log loses it. For work that is worth starting early, such as rendering or reserving.
//
//   Bookings bookings;  // an UndoableMachine
//   SpeculativeMachine machine(bookings);
//   auto replica = Replica::open(options, machine);
//
// Callers get their replies after the commit, as always. But whoever looks at the state sees commands that may still be
// taken back, in `Replica::read` too. Effects outside of the state, such as a message that was sent, cannot be taken
// back.
//
// Commands that were in the log when the node started are executed when they are committed, and so are all commands
// with sessions. `execute` gets no context. To take a snapshot or a digest, the commands that are not
// committed are taken back and executed again. Snapshots are made with the inner machine's `save` and `load`; if it has
// no `save`, with its `snapshot` and `restore`.
class SpeculativeMachine final : public detail::ForwardedHooks<SimpleMachine> {
 public:
  // `inner` must outlive this object.
  explicit SpeculativeMachine(UndoableMachine& inner) : ForwardedHooks(inner), inner_(inner) {}

  [[nodiscard]] bool wants_appended() const override { return true; }
  void appended(std::span<Command> commands, IndexRange range) override;
  void truncated(IndexRange range) override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Reply execute(const Command& command) override;
  [[nodiscard]] std::optional<std::string> save() const override;
  bool load(std::string_view state) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  void compute_digest(Completion<StateDigest> done) override;

 private:
  // In the log, but not applied yet.
  struct Early {
    explicit Early(const Command& from) : command(from), bytes(from.text()) {}
    [[nodiscard]] Command whole() const;

    Command command;  // without its bytes
    std::string bytes;
    std::optional<Reply> reply = {};  // once it is executed
  };
  void execute_early();
  void undo_early() const;
  void redo_early() const;
  void forget_state();

  UndoableMachine& inner_;
  std::deque<Early> early_;  // the first of them are executed, or all, or none
  Index first_ = Index(1);   // `early_` has all commands of the log from here on
  Index last_;               // of the log, as far as known
  Index applied_;
  bool knows_state_ = true;       // false after a snapshot, until it is known what that contained
  std::optional<bool> has_save_;  // the inner machine; known from the first restore on
};

}  // namespace keel
