// Replaces the groups of a running cluster that have lost their majority. hosts/backups/recoveries.hpp has the
// part of the hosts.
#pragma once

#include <span>

#include "hosts/offline/host_ports.hpp"

namespace keel {

struct LostGroup {
  InventoryGroup group;
  // The most complete replicas, and their group. That is another one if they have missed the split that made this range.
  std::vector<std::uint64_t> survivors = {};
  std::uint64_t source = 0;
  LogPosition last = {};
  // Lost ranges whose keys a survivor of this one still has. This one stays until they are recovered or removed.
  std::vector<std::uint64_t> waits_for = {};
};

// The groups without a majority, in the order of their recovery. `hosts` are the full lists of the hosts that answer.
// Error: `invalid` if a host is missing that is up, and may have a survivor.
[[nodiscard]] Result<std::vector<LostGroup>> plan_recovery(std::span<const Inventory> hosts);

struct GroupRecoveryOptions {
  std::uint64_t group = 0;   // 0: all
  std::uint64_t new_id = 0;  // these two need `group`, and are as in RecoverRequest
  std::uint64_t last_index = 0;
  Duration patience = std::chrono::minutes(1);  // for each group
};

class GroupRecovery {
 public:
  GroupRecovery(HostPorts& ports, const GroupRecoveryOptions& options)
      : options_(options), hosts_(ports, options.patience) {}

  // Changes nothing. Returns the groups that `run` would try to replace.
  [[nodiscard]] Result<std::vector<LostGroup>> plan();
  // Carries out that plan, and returns how many of its groups are still lost. `report` gets each outcome.
  [[nodiscard]] std::size_t run(std::span<const LostGroup> plan, const ReportStep& report);

 private:
  [[nodiscard]] Result<std::string> recover(const LostGroup& lost);
  [[nodiscard]] Result<std::uint64_t> replace(const LostGroup& lost);

  const GroupRecoveryOptions options_;
  ReachedHosts hosts_;
};

// What the plan says about a group, for people.
[[nodiscard]] std::string describe_recovery(const LostGroup& lost);

}  // namespace keel
