#pragma once

#include <cstdint>
#include <optional>

#include "node/state/applier.hpp"
#include "node/state/digester.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/restorer.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

struct ProgressWatchNeeds {
  Runtime& node;
  StateMachine& machine;
  const Applier& applier;
  const MachineDigester& digester;
  const MachineState& state;
  const SnapshotSet& snapshot_set;
  const Restorer& restorer;
};

// Notices a state machine that has work, and has finished none of it for NodeOptions::max_machine_stall.
//
// The node sees batches and restores end. It does not see queries, and a snapshot or a digest may rightly take long
// beside the commands. What counts for those is whether they block the machine, so the watch then sends an empty query
// after them: a probe.
class ProgressWatch : private ProgressWatchNeeds {
 public:
  explicit ProgressWatch(const ProgressWatchNeeds& needs) : ProgressWatchNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return !look_at_ && !digester.is_busy() && !snapshot_set.is_saving(); }
  [[nodiscard]] std::optional<Instant> next_deadline() const { return earliest(look_at_, probe_at_); }
  // A caller was told that it may read the state.
  void query_may_follow();

  [[nodiscard]] Duration stalled_for() const { return stalled_for_; }
  [[nodiscard]] bool is_hung() const { return bound_ > Duration() && stalled_for_ >= bound_; }
  // Whether the state machine is hung in a way that blocks queries too.
  [[nodiscard]] bool blocks_queries() const { return is_hung() && is_probing_; }
  // Whether the state machine is halfway to being hung, or was so a moment ago.
  [[nodiscard]] bool is_nearly_hung() const { return node.now() < faltering_until_; }

 private:
  // Changes whenever the machine finishes something other than a batch.
  struct Mark {
    std::uint64_t steps = 0;
    std::uint64_t pieces_restored = 0;
    std::uint64_t late_probes = 0;

    bool operator==(const Mark&) const = default;
  };

  [[nodiscard]] Mark mark() const;
  [[nodiscard]] Duration interval() const;
  void probe();
  void measure(Instant now);

  const Duration bound_ = node.options().max_machine_stall;
  Mark seen_;
  std::optional<Index> batch_after_;  // the applier's position, if a batch was in progress at the last `measure`
  Duration stalled_for_{};
  Instant looked_at_{};
  std::optional<Instant> look_at_;  // set while the machine has work
  Instant faltering_until_ = Instant::min();

  std::optional<Instant> probe_at_;
  bool is_probing_ = false;
  bool is_asking_ = false;        // inside `run_read_query`
  bool answers_at_once_ = false;  // the machine runs queries on the node's executor, so probes show nothing
  std::uint64_t late_probes_ = 0;
};

}  // namespace keel
