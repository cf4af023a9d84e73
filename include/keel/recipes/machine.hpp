#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "keel/port/forwarding_machine.hpp"

namespace keel {

// The limits of the recipes. They are constants, because all replicas must apply the same rules.
struct RecipeBounds {
  static constexpr std::size_t name_bytes = 1u << 10;     // of a name, a key or a prefix
  static constexpr std::size_t value_bytes = 256u << 10;  // of a value or a job's payload
  static constexpr std::size_t lock_value_bytes = 4u << 10;
  // Of all maps, of all queues, and of all counters. An item counts with
  // its value, twice its name and key, and `item_bytes`.
  static constexpr std::uint64_t state_bytes = 128u << 20;
  // Beyond `state_bytes`, an object may still grow while it is smaller than what is left of this.
  static constexpr std::uint64_t reserve_bytes = 32u << 20;
  static constexpr std::uint64_t lock_bytes = 16u << 20;  // of all holders and waiters of locks
  static constexpr std::uint64_t item_bytes = 160;
  static constexpr std::size_t waiters_per_lock = 1024;
  static constexpr std::size_t changes = 65'536;  // that a map keeps for watchers; all together keep twice as much
  static constexpr std::uint64_t change_bytes = 16u << 20;
  static constexpr std::size_t page_items = 1000;       // of one list of items or changes, which also ends after 1 MiB
  static constexpr std::size_t pending_calls = 65'536;  // of one Recipes object, with 64 MiB at most
};

// The state machine of keel::Recipes: maps, locks, queues and counters, in memory. It runs alone, or around your own
// machine, which then gets none of its commands, timers and snapshot bytes.
//
//   RecipeMachine machine(own);
//   options.clients.answer = machine.answerer(own_answer);  // only for clients
//   auto replica = Replica::open(options, machine);
//   Recipes recipes(*replica, machine);
//
// You can add it to a running cluster: restart every replica with it, and only then use the recipes. From then on, a
// replica without it stops its state machine, and says why.
//
// The inner machine must say that its state is in memory, as a SimpleMachine does, and must not be speculative.
// Otherwise the replica does not start. A ThreadedMachine may be on either side.
class RecipeMachine final : public ForwardingMachine {
 public:
  using Answerer = std::function<std::string(std::string_view query)>;

  // Without a machine of your own. Other commands are refused with `invalid`, and you cannot add a machine later.
  RecipeMachine();
  // `inner` must outlive this object.
  explicit RecipeMachine(StateMachine& inner);
  ~RecipeMachine() override;

  // For ClientPortOptions::answer. The result answers the queries of the recipes, and passes all others to `own`. It is
  // safe on any thread, while this object exists.
  [[nodiscard]] Answerer answerer(Answerer own = {}) const;

  Index applied() override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  [[nodiscard]] bool frees_space(ByteView command) const override;
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  void compute_digest(Completion<StateDigest> done) override;
  [[nodiscard]] std::uint64_t steps_finished() const override;
  [[nodiscard]] MachineTraits machine_traits() override;

 private:
  class Impl;
  explicit RecipeMachine(std::unique_ptr<StateMachine> empty);

  const std::unique_ptr<StateMachine> empty_;  // the inner machine, if the program has none
  const std::unique_ptr<Impl> impl_;
};

}  // namespace keel
