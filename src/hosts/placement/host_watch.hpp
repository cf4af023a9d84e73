#pragma once

#include <map>
#include <set>

#include "hosts/placement/planner.hpp"

namespace keel::multi {

// Decides which of the hosts that are down count as dead. Every host watches the others all the time, so a new leader of
// the catalogue need not begin again.
class HostWatch {
 public:
  // Sets PlacementHost::is_dead. Call it regularly.
  void judge(Sites& sites, Instant now, Duration dead_after);
  // Set while so many hosts are missing that a partition is more likely than their death. No further host dies then, and
  // that time counts for nobody. The time before does, or brief absences of other hosts could keep a dead one alive.
  [[nodiscard]] const std::optional<Error>& alarm() const { return alarm_; }

 private:
  // The time that a host was down, less the time that it has been up since. So a host that crashes soon after each start
  // dies too.
  struct Absence {
    Duration time;
    Instant judged_at;
  };

  std::map<NodeId, Absence> absences_;
  std::set<NodeId> dead_;
  std::optional<Error> alarm_;
};

}  // namespace keel::multi
