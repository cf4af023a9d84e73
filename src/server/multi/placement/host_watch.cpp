#include "server/multi/placement/host_watch.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace keel::multi {

void HostWatch::judge(Sites& sites, Instant now, Duration dead_after) {
  std::map<NodeId, Instant> missing_since;
  std::set<NodeId> dead;
  std::vector<std::uint64_t> missed;  // hosts that are down, and whose replicas would be rebuilt
  for (const Site& each : sites) {
    if (each.is_up) continue;
    if (dead_.contains(each.id)) {
      dead.insert(each.id);
      continue;
    }
    missing_since[each.id] = missing_since_.try_emplace(each.id, now).first->second;
    if (each.replicas > 0 && !each.is_leaving) missed.push_back(each.id.value());
  }
  alarm_.reset();
  if (missed.size() > 1 && 3 * missed.size() > sites.size()) {
    alarm_ = {ErrorCode::no_quorum,
              fmt::format("hosts {} are down together, so their replicas are not rebuilt: check the network, and run "
                          "`keelctl remove` for each host that will not return",
                          fmt::join(missed, ", "))};
  }
  const bool is_cut_off = 2 * std::ranges::count_if(sites, &Site::is_up) <= std::ssize(sites);
  if (alarm_ || is_cut_off) missing_since.clear();
  for (const auto& [id, since] : missing_since) {
    if (now - since >= dead_after) dead.insert(id);
  }
  for (Site& each : sites)
    each.is_dead = dead.contains(each.id);
  missing_since_ = std::move(missing_since);
  dead_ = std::move(dead);
}

}  // namespace keel::multi
