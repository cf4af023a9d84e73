#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "node/commands/reader.hpp"
#include "node/members/release_reports.hpp"
#include "node/storage/restorer.hpp"

namespace keel {

struct StateReloadNeeds {
  Runtime& node;
  const Applier& applier;
  MachineState& state;
  SnapshotSet& snapshot_set;
  const Restorer& restorer;
  const Reader& reader;
  const ReleaseReports& reports;
  const Raft& raft = node.raft();
};

// Fetches a new snapshot of the leader for a provisional state, at a bounded rate. The snapshot replaces a state that
// differs. Otherwise it only takes the place of the one that this node may not save.
//
// The state stays until the snapshot is durable here, and the node goes on with it if the leader is lost.
class StateReload : private StateReloadNeeds {
 public:
  explicit StateReload(const StateReloadNeeds& needs) : StateReloadNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return state.fetch() == StateFetch::none && !has_copy_; }
  [[nodiscard]] bool is_idle() const { return needed() == StateFetch::none; }
  [[nodiscard]] std::optional<Instant> next_deadline() const;

  // The state is not known to differ, but its digest cannot show that it is equal.
  void request() { is_requested_ = true; }
  [[nodiscard]] bool is_wanted() const {
    return is_possible() && (is_requested_ || state.trust().differs() || is_leader());
  }
  [[nodiscard]] bool is_possible() const;
  // A leader fetches the state of this member; `nobody`: of none.
  void use_source(NodeId member) {
    if (std::exchange(source_, member) != member) node.wake();
  }
  [[nodiscard]] bool is_receiving() const { return snapshot_set.is_receiving(); }
  // The next reload needs no rest, because it may be the last one.
  void hurry() {
    pause_ = {};
    rests_until_ = {};
  }

 private:
  [[nodiscard]] bool is_leader() const { return raft.role() == RoleName::leader; }
  [[nodiscard]] StateFetch needed() const;
  [[nodiscard]] Instant due_at() const;
  void begin(StateFetch fetch);
  void finish(StateFetch fetch);

  StateFetch begun_ = StateFetch::none;
  bool is_requested_ = false;
  bool has_copy_ = false;  // the older snapshots have yet to go
  bool ran_era_ = false;
  NodeId source_ = nobody;
  Term term_;
  Instant asked_at_{};
  Instant finished_at_ = Instant::min();
  Instant rests_until_{};
  Duration pause_{};  // while nobody waits
};

}  // namespace keel
