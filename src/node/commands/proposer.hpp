#pragma once

#include <cstddef>
#include <optional>

#include "node/commands/backlog.hpp"
#include "node/commands/founding_queue.hpp"
#include "node/commands/log_space.hpp"
#include "node/follow/holds.hpp"
#include "node/gate/data_gate.hpp"
#include "node/identity/founding.hpp"
#include "node/log_clock.hpp"
#include "node/machine/applier.hpp"
#include "node/runtime.hpp"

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
