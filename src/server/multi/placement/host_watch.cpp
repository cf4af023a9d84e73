#include "server/multi/placement/host_watch.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace keel::multi {

void HostWatch::judge(Sites& sites, Instant now, Duration dead_after) {
  std::map<NodeId, Absence> absences;
  std::set<NodeId> dead;
  std::vector<std::uint64_t> missed;  // hosts that are down, and whose replicas would be rebuilt
  for (const Site& each : sites) {
    const Absence before = absences_.contains(each.id) ? absences_.at(each.id) : Absence{Duration(), now};
    const Duration time = before.time + (each.is_up ? -1 : 1) * (now - before.judged_at);
    if (!each.is_up || time > Duration()) absences[each.id] = {std::min(time, dead_after), now};
    if (each.is_up) continue;
    if (dead_.contains(each.id)) {
      dead.insert(each.id);
    } else if (each.replicas > 0 && !each.is_leaving) {
      missed.push_back(each.id.value());
    }
  }
  const bool is_cut_off = 2 * std::ranges::count_if(sites, &Site::is_up) <= std::ssize(sites);
  alarm_.reset();
  if (missed.size() > 1 && 3 * missed.size() > sites.size()) {
    const std::string_view advice =
        is_cut_off ? "if they run, check this host's network and disk space"
                   : "check the network, and run `keelctl remove` for each host that will not return";
    alarm_ = {ErrorCode::no_quorum, fmt::format("hosts {} are down together, so their replicas are not rebuilt: {}",
                                                fmt::join(missed, ", "), advice)};
  }
  if (alarm_ || is_cut_off) absences.clear();
  for (Site& each : sites) {
    if (!each.is_up && absences.contains(each.id) && absences.at(each.id).time >= dead_after) dead.insert(each.id);
    each.is_dead = dead.contains(each.id);
  }
  absences_ = std::move(absences);
  dead_ = std::move(dead);
}

}  // namespace keel::multi
