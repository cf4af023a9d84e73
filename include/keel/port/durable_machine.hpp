#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "keel/port/state_machine.hpp"

namespace keel {

// A state machine that keeps its state on disk, and stores some values for others in the same transactions: Keel
// keeps the table of sessions and the machine's timers there. SqliteStore and RocksdbStore are such machines.
class DurableMachine : public StateMachine {
 public:
  // Values by name. A name is text, a value any bytes. To store an empty value removes it.
  using Values = std::vector<std::pair<std::string, std::string>>;

  // Gets the replies to a batch, which it may change, and returns values to store.
  using Finish = std::move_only_function<Values(Replies& replies)>;
  // Like `apply`. After the last command and before the commit, calls `finish`, on any thread, and stores what it
  // returns in the same transaction as the commands' effects and `up_to`. There may be no commands.
  virtual void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) = 0;
  // Like `restore`. These values replace all others in the transaction that completes the state.
  virtual void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                            Completion<void> done) = 0;
  // All values. Called at most once, right after `applied`.
  virtual Result<Values> values() = 0;

  // These two are final, because Keel also calls the functions above directly.
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) final;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) final {
    restore_and_store(std::move(source), index, {}, std::move(done));
  }
  [[nodiscard]] DurableMachine* durable_part() override { return this; }
  [[nodiscard]] MachineTraits machine_traits() override { return {.parts = {.durable = this}}; }

  // For Keel's own machines: the three functions above, with Keel's values added or taken out.
  void apply_and_store(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done);
  void restore_and_store(std::unique_ptr<SnapshotSource> source, Index index, Values others, Completion<void> done);
  Result<Values> stored_values();

 private:
  friend class SessionMachine;
  friend class TimerMachine;
  // Whether `apply_with` stores the timers of Command::timers when it gets no `finish`.
  [[nodiscard]] virtual bool stores_timers_itself() const { return false; }

  std::weak_ptr<SessionTable> session_table_;  // set if a wrapper is around this machine
  std::shared_ptr<TimerTable> timer_table_;    // of the latest node
};

}  // namespace keel
