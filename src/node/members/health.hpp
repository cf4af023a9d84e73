#pragma once

#include <optional>

#include "keel/node/readiness.hpp"
#include "node/identity/founding.hpp"
#include "node/identity/identity.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/state/applier.hpp"
#include "node/state/catch_up.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/log_repair.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/progress_watch.hpp"
#include "node/storage/restorer.hpp"
#include "node/storage/snapshot_set.hpp"
#include "node/storage/versions.hpp"

namespace keel {

struct HealthNeeds {
  Runtime& node;
  const MetadataStore& metadata;
  const Outbox& outbox;
  const LogClock& clock;
  const Applier& applier;
  const CatchUp& catch_up;
  const Founding& founding;
  const MachineState& state;
  const SnapshotSet& snapshot_set;
  LogSpace& space;
  const Versions& versions;
  const DataGate& gate;
  const LogRepair& repair;
  const Restorer& restorer;
  const Identity& identity;
  const ProgressWatch& progress;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// What a client would get from this node now, and how well the node could lead.
class Health : private HealthNeeds {
 public:
  explicit Health(const HealthNeeds& needs) : HealthNeeds(needs) {}

  [[nodiscard]] Fitness fitness();
  [[nodiscard]] Readiness readiness();
  // `ready` if the node applies what is committed.
  [[nodiscard]] Readiness readiness_to_apply() const;
  // For a caller who would wait for a hung machine. Another node may serve it, or this one later.
  [[nodiscard]] std::optional<Error> why_hung() const;
  // For a node that would accept a command: what would refuse it later, or leave it waiting.
  [[nodiscard]] std::optional<Error> why_not_ready();

 private:
  [[nodiscard]] bool is_unproven_replica() const;
};

}  // namespace keel
