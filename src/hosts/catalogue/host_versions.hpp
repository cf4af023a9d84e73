#pragma once

#include "hosts/replicas/loop_versions.hpp"
#include "hosts/replicas/replica_reconciler.hpp"

namespace keel::multi {

// Records the versions of this host's state machines in the catalogue, and passes those of the other hosts on to the
// loops. A group then need not wait for the report of a host that is down. Lives on the host's executor.
//
// Only a machine knows its version, and `make_machine` may have effects. So a host knows the versions in its options,
// and those of the machines that it has had since its start. New groups do not wait for a host that has had none.
class HostVersions {
 public:
  struct Needs {
    Executor& executor;
    const HostOptions& options;
    const Catalogue& catalogue;
    CallQueue& catalogue_calls;
    const ReplicaReconciler& reconciler;
    const HostLinks& links;
    Loops& loops;
  };
  explicit HostVersions(const Needs& needs);

  // A machine of this kind has this version. Call `run` afterwards.
  void note(std::uint64_t kind, std::uint32_t version);
  void run();

 private:
  [[nodiscard]] Program record() const;
  void announce();
  [[nodiscard]] VersionTable make_table() const;

  const Needs needs_;
  Program own_;
  bool has_versions_ = false;  // some machine is above version 1
  Instant next_announcement_{};
  std::shared_ptr<const VersionTable> table_;  // that the loops have
};

}  // namespace keel::multi
