#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "keel/port/state_machine.hpp"

namespace keel {

// A state machine that is one function, for state in memory and commands that are answered immediately. Override `save`
// and `load` too, so that snapshots can replace the beginning of the log; without them a Replica or Host refuses the
// machine (MachineTraits::keeps_whole_log). Each `open` needs an object that has executed nothing yet. For more state than you want to copy at once, override `snapshot` and `restore`
// instead (keel/port/snapshot_source.hpp). Derive from StateMachine itself for state on disk. For slow work, see
// ReplicaOptions::machine_thread.
class SimpleMachine : public StateMachine {
 public:
  // Applies one committed command and returns its reply. Called for every command, in log order, on every replica, so
  // state and reply must depend on the commands alone: no clock except `Command::time`, no randomness, no threads of
  // its own. An exception stops this replica's state machine, and normally that of every other replica, because each
  // applies the same command. Answer a malformed command with a reply that says so.
  virtual Reply execute(const Command& command) = 0;

  // The whole state as bytes; nullopt if the machine has no snapshots. Called once by `open`, and then every few
  // million commands. Nothing else is done meanwhile.
  virtual std::optional<std::string> save() const { return std::nullopt; }
  // Replaces the whole state with what `save` has returned, here or on another replica. False if the bytes are not
  // valid.
  virtual bool load(std::string_view state) {
    (void)state;
    return false;
  }

  Index applied() final { return Index(0); }
  [[nodiscard]] bool state_is_in_memory() const override { return true; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  [[nodiscard]] std::uint64_t steps_finished() const override {
    return std::atomic_ref(commands_finished_).load(std::memory_order_relaxed);
  }

 private:
  // Not a std::atomic, so that a machine can still be copied.
  alignas(std::atomic_ref<std::uint64_t>::required_alignment) mutable std::uint64_t commands_finished_ = 0;
};

}  // namespace keel
