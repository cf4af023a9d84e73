#pragma once

#include <chrono>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "runtime/machine/machine_executor.hpp"
#include "runtime/machine/machine_workers.hpp"

namespace keel {

// Lets a machine on another thread finish its call before the node stops. The node would wait for that, and block the
// executor.
class MachineDrain final : public ForwardingMachine {
 public:
  static constexpr Duration longest_wait = std::chrono::seconds(30);

  MachineDrain(StateMachine& inner, Executor& executor) : ForwardingMachine(inner), executor_(executor) {}

  // Passes on no further work, and runs `done` when the machine has finished its pending calls. After `longest_wait`, only
  // a call that has begun is waited for. For a machine on the executor, `done` runs at once. The node must stop then.
  void drain(Task done);

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (!is_draining_) inner().apply(commands, up_to, std::move(done));
  }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    if (!is_draining_) inner().restore(std::move(source), index, std::move(done));
  }
  void appended(std::span<Command> commands, IndexRange range) override {
    if (!is_draining_) inner().appended(commands, range);
  }
  void truncated(IndexRange range) override {
    if (!is_draining_) inner().truncated(range);
  }
  void compute_digest(Completion<StateDigest> done) override {
    if (!is_draining_) inner().compute_digest(std::move(done));
  }
  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) override {
    if (timer_ != TimerId()) return late_reads_.push_back(std::move(then));
    inner().run_read_query(point, std::move(query), std::move(then));
  }
  void use_node_executor(Executor* executor) override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }

 private:
  void halt();
  void finish();

  Executor& executor_;
  std::shared_ptr<MachineExecutor> tasks_;
  MachineWorkers workers_;
  Task done_;
  TimerId timer_;                 // set if the machine was busy
  std::vector<Task> late_reads_;  // destroyed when the node stops, which answers their callers
  bool is_draining_ = false;
  bool is_idle_ = false;
};

}  // namespace keel
