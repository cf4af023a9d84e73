#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/operator/site.hpp"

namespace keel::sim {

// Injects the faults of a schedule into a site. They hit whichever servers run at their time.
class FaultInjector {
 public:
  explicit FaultInjector(Site& site);

  // Ends all faults, and skips those that are due, until `release`.
  void hold();
  void release() { is_held_ = false; }

  // Sometimes makes a new server lose power in its first disk operations.
  void trip(Server& server);
  // Cuts a server off from all others until `hold`, or for this long.
  void isolate(const Server& server, Duration lasts) { split({server.host()}, lasts); }
  void split(const std::vector<std::string>& side, Duration lasts);

 private:
  void inject(const PlannedFault& fault);
  void crash(Server& server, const PlannedFault& fault);
  void pause(Server& server, const PlannedFault& fault);
  void cut(const std::string& from, const std::string& to, Duration lasts);
  void undo_after(Duration lasts, Task undo);

  Site& site_;
  Random random_;
  std::map<std::uint64_t, Task> undo_;                       // ends the active faults; ordered by their beginning
  std::map<std::pair<std::string, std::string>, int> cuts_;  // how many active faults cut each link
  std::uint64_t begun_ = 0;
  bool is_held_ = false;
};

}  // namespace keel::sim
