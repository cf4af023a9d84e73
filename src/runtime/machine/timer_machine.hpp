#pragma once

#include <cstddef>
#include <memory>
#include <set>
#include <span>
#include <utility>

#include "keel/port/forwarding_machine.hpp"
#include "runtime/machine/machine_executor.hpp"
#include "runtime/machine/stack.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel {

// Gives a state machine its timers and its executor. Every node puts one around the machine that it is given.
//
// A timer fires through an entry of its own, which the leader appends when the timer is due. By the time that entry is
// applied, the timer may be gone: a command has cancelled it, or an earlier leader's entry has fired it. Then the
// machine does not get it.
//
//   10  command  schedule("a", 12:00)
//   11  command  cancel("a")           appended, but not yet applied, when the leader sees that "a" is due
//   12  timer    "a" of entry 10       passed over
//
// A machine that takes batches of timers asks for that verdict itself, right before each one (Command::claim). For any
// other, each timer entry begins a part of the batch, and is judged here when the part before it is done. A
// ThreadedMachine does that on its own thread instead (TimerParts).
class TimerMachine final : public ForwardingMachine, public std::enable_shared_from_this<TimerMachine> {
 public:
  // `table`: the timers that belong to the machine's present state, if an earlier node of this process has run it.
  // Otherwise null.
  TimerMachine(StateMachine& inner, std::shared_ptr<TimerTable> table)
      : ForwardingMachine(inner), table_(std::move(table)) {}

  Index applied() override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  void compute_digest(Completion<StateDigest> done) override;
  void use_node_executor(Executor* executor) override;
  [[nodiscard]] std::uint64_t steps_finished() const override { return inner().steps_finished() + parts_applied_; }
  void use_history(std::uint64_t number) override;
  [[nodiscard]] std::uint64_t applied_history() override;

  // `failed` gets the exceptions of the machine's own tasks, until the node stops.
  void on_failed_task(std::function<void(const Error&)> failed) { failed_ = std::move(failed); }
  // As MachineExecutor::drop_pending.
  bool drop_tasks() { return tasks_ != nullptr && tasks_->drop_pending(); }

  // The cluster skips this entry of the next batch. Its timer is dropped, or the leader would fire it again.
  void skip(Index entry) { skipped_.insert(entry); }

  // From now on the machine hears of the end of each batch, even if that has only timers which do not fire.
  void pass_empty_batches() { passes_empty_batches_ = true; }

  // The next three functions are valid only after `applied`.
  [[nodiscard]] const MachineStack& stack() const { return stack_; }
  [[nodiscard]] const TimerTable& table() const { return *table_; }
  void allow_unreadable_timers() { table_->results().allow_unreadable(); }
  [[nodiscard]] const PassedOver& timers_passed_over() const { return table_->passed_over(); }

 private:
  void load_stored(DurableMachine* durable, DurableMachine* database);
  void apply_parts();
  bool fires(Command& entry);
  [[nodiscard]] std::span<Command> take_part();
  void apply_part(std::span<Command> part, Index up_to);
  void part_applied(std::size_t count, Result<Replies> replies);

  std::shared_ptr<TimerTable> table_;
  MachineStack stack_;
  std::shared_ptr<MachineExecutor> tasks_;
  std::function<void(const Error&)> failed_;
  bool is_stopped_ = false;
  bool passes_empty_batches_ = false;
  std::set<Index> skipped_;
  std::uint64_t parts_applied_ = 0;  // progress that the node would not see, because its own batch goes on

  // A batch with timer entries, which is applied in parts.
  std::span<Command> left_;
  Index up_to_;
  Index passed_;  // the `up_to` of the last part
  Completion<Replies> done_;
  Replies replies_;
  TimerRef fired_;             // keeps the bytes of the part's first command alive
  bool is_asking_ = false;     // the inner machine's `apply` has not returned
  bool was_answered_ = false;  // the inner machine answered before its `apply` returned
};

}  // namespace keel
