#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "keel/port/state_machine.hpp"

namespace keel {

// A state machine that keeps its state on disk, and stores some values for others in the same transactions: a
// SessionMachine keeps its table there, and the node the machine's timers. SqliteStore and RocksdbStore are such
// machines.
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

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    apply_and_store(commands, up_to, {}, std::move(done));
  }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    restore_and_store(std::move(source), index, {}, std::move(done));
  }
  [[nodiscard]] DurableMachine* durable_part() override { return this; }
  [[nodiscard]] MachineTraits machine_traits() override { return {.parts = {.durable = this}}; }

  // For Keel's own machines: the three functions above, with the values of the timers added or taken out.
  void apply_and_store(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done);
  void restore_and_store(std::unique_ptr<SnapshotSource> source, Index index, Values others, Completion<void> done);
  Result<Values> stored_values();

 private:
  friend class TimerMachine;
  std::shared_ptr<TimerTable> timer_table_;  // of the latest node
};

}  // namespace keel
