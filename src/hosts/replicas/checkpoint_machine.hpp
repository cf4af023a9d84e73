#pragma once

#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "keel/port/executor.hpp"
#include "keel/port/forwarding_machine.hpp"

namespace keel::multi {

// Can keep one snapshot of a state machine in memory, and roll the machine back to it. No completion runs once the node
// has stopped.
class CheckpointMachine final : public ForwardingMachine {
 public:
  using ForwardingMachine::ForwardingMachine;

  // Calls `then` as soon as no snapshot or digest is in progress.
  void after_readers(Task then);
  // Call this between two commands, and apply nothing until `then`. If the machine gives no snapshot, only `roll_back`
  // says so.
  void take_checkpoint(Task then);
  // `roll_back` and `drop_checkpoint` both consume the checkpoint. `index` is the last entry before the checkpoint.
  void roll_back(Index index, Completion<void> done);
  void drop_checkpoint() { checkpoint_.reset(); }
  // Presents a child's state as a snapshot to the SessionMachine above, so that the child gets the session table too.
  void set_next_snapshot(std::unique_ptr<SnapshotSource> child) { child_ = std::move(child); }

  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void compute_digest(Completion<StateDigest> done) override;
  void use_node_executor(Executor* executor) override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  [[nodiscard]] MachineTraits machine_traits() override {
    MachineTraits traits = ForwardingMachine::machine_traits();
    ++traits.parts.host_wrappers;
    return traits;
  }

 private:
  struct Checkpoint {
    Task then;
    std::unique_ptr<SnapshotSource> source = {};  // null once the snapshot has been read
    Result<std::deque<std::string>> pieces = {};
  };

  void begin_reading();
  void read_more();
  void end_reading(const Result<void>& result);

  Executor* executor_ = nullptr;
  std::unique_ptr<SnapshotSource> child_;
  std::shared_ptr<Checkpoint> checkpoint_;
  std::shared_ptr<Task> waiting_;  // for the readers to end
  // Shared with each snapshot and digest in progress. A machine has one source at a time, and a restore would spoil a
  // digest.
  const std::shared_ptr<void> readers_ = std::make_shared<bool>();
};

}  // namespace keel::multi
