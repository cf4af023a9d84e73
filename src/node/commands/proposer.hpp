#pragma once

#include <cstddef>
#include <optional>

#include "node/commands/backlog.hpp"
#include "node/commands/founding_queue.hpp"
#include "node/identity/founding.hpp"
#include "node/state/applier.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/holds.hpp"
#include "node/storage/log_space.hpp"

namespace keel {

struct ProposerNeeds {
  Runtime& node;
  const StateMachine& machine;
  LogClock& clock;
  const Founding& founding;
  Holds& holds;
  LogSpace& space;
  const DataGate& gate;
  const Applier& applier;
  Raft& raft = node.raft();
};

// Appends a leader's entries, with their time. Commands for a cluster that is being founded wait here.
class Proposer : private ProposerNeeds {
 public:
  explicit Proposer(const ProposerNeeds& needs) : ProposerNeeds(needs) {}

  [[nodiscard]] Result<LogPosition> propose(EntryKind kind, Payload payload, Envelope envelope,
                                            std::optional<Term> expected);
  [[nodiscard]] bool must_await_founding() const;
  // `resume` submits the command again.
  void await_founding(std::size_t bytes, Task resume);
  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // Submits all waiting commands again.
  void release_all() { founding_queue_.release(); }

 private:
  [[nodiscard]] bool is_far_ahead_of_machine();

  FoundingQueue founding_queue_;
  Backlog backlog_;
};

}  // namespace keel
