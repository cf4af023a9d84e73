#pragma once

#include <cstddef>
#include <optional>

#include "node/commands/reads.hpp"
#include "node/members/health.hpp"
#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/progress_watch.hpp"
#include "node/storage/restorer.hpp"

namespace keel {

struct ReaderNeeds {
  Runtime& node;
  const Applier& applier;
  const MachineState& state;
  const Restorer& restorer;
  const Health& health;
  ProgressWatch& progress;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Answers each read once the state machine has applied the entries that the read's ReadLevel requires.
class Reader : private ReaderNeeds {
 public:
  explicit Reader(const ReaderNeeds& needs) : ReaderNeeds(needs) {}

  void read(const ReadOptions& wanted, Completion<Index> done);
  // Asks Raft for an index for the new reads. Call this after the turn's other inputs.
  void ask_raft();
  [[nodiscard]] bool has_new() const { return reads_.has_new(); }
  void handle_ready(const ReadReady& ready);
  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const { return reads_.next_deadline(); }
  void end_all(const Error& why) { reads_.end_all(why, node.completions()); }
  [[nodiscard]] std::size_t waiting() const { return reads_.size(); }

 private:
  [[nodiscard]] std::optional<Index> known_index(const ReadOptions& wanted) const;

  Reads reads_;
};

}  // namespace keel
