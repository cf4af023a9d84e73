#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "keel/port/durable_machine.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "keel/port/session_machine.hpp"

namespace keel {

// Gives a state machine its table of sessions. The table and the state must be of the same moment after a restart, so a
// machine on disk stores the table in its own transactions. If a shared_ptr owns this object, the inner machine may
// complete a batch after its node is gone.
class SessionMachine final : public ForwardingMachine, public std::enable_shared_from_this<SessionMachine> {
 public:
  // `inner` must outlive this object. Without `limits` the program has not asked for sessions, so the table is not
  // assumed to be in use.
  explicit SessionMachine(StateMachine& inner, const std::optional<SessionLimits>& limits = SessionLimits());

  Index applied() override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  // The inner machine hears of no command before its commit: only then is it known whether the command is a repetition.
  [[nodiscard]] bool wants_appended() const override { return false; }
  void appended(std::span<Command>, IndexRange) override {}
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  void compute_digest(Completion<StateDigest> done) override;
  void use_format_level(std::uint32_t level) override;
  void use_node_executor(Executor* executor) override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  [[nodiscard]] MachineTraits machine_traits() override;

 private:
  // How the table reaches a disk.
  enum class Storing : std::uint8_t { unknown, never, directly, through_wrapper };

  void find_store();
  void resume();
  void collect();
  void apply_collected();
  bool keep(Replies& replies);
  void take(Result<Replies> replies);

  const std::shared_ptr<SessionTable> table_;
  DurableMachine* durable_ = nullptr;  // null if the inner machine keeps its state in memory
  Storing storing_ = Storing::unknown;
  bool is_stopped_ = false;

  // The batch that is being applied.
  std::span<Command> commands_;
  Index up_to_;
  Completion<Replies> done_;
  Replies replies_;
  std::size_t next_ = 0;             // the first command that was not looked at
  Index passed_;                     // up to which the inner machine has the state
  std::span<Command> collected_;     // for the inner machine, which gets them together
  std::vector<Command> copies_;      // of those, if they are not next to each other in the batch
  std::vector<std::size_t> places_;  // of their replies
  bool has_kept_ = false;            // the table has their replies
  bool is_asking_ = false;           // the inner machine's `apply` has not returned
  bool was_answered_ = false;        // before it returned
};

}  // namespace keel
