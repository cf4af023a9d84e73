#include "hosts/placement/host_watch.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace keel::multi {

void HostWatch::judge(Sites& sites, Instant now, Duration dead_after) {
  std::set<NodeId> dead;
  std::vector<std::uint64_t> missed;  // hosts that are down, and whose replicas would be rebuilt
  for (const PlacementHost& each : sites) {
    if (each.is_up) continue;
    if (dead_.contains(each.id)) {
      dead.insert(each.id);
    } else if (each.replicas > 0 && !each.is_leaving) {
      missed.push_back(each.id.value());
    }
  }
  const bool is_cut_off = 2 * std::ranges::count_if(sites, &PlacementHost::is_up) <= std::ssize(sites);
  const bool had_alarm = std::exchange(alarm_, std::nullopt).has_value();
  if (missed.size() > 1 && 3 * missed.size() > sites.size()) {
    const std::string_view advice =
        is_cut_off ? "if they run, check this host's network and disk space"
                   : "check the network, and run `keelctl remove` for each host that will not return";
    alarm_ = {ErrorCode::no_quorum, fmt::format("hosts {} are down together, so their replicas are not rebuilt: {}",
                                                fmt::join(missed, ", "), advice)};
  }
  std::map<NodeId, Absence> absences;
  for (PlacementHost& each : sites) {
    const Absence before = absences_.contains(each.id) ? absences_.at(each.id) : Absence{Duration(), now};
    const Duration passed = had_alarm || alarm_ || is_cut_off ? Duration() : now - before.judged_at;
    const Duration time = std::min(before.time + (each.is_up ? -passed : passed), dead_after);
    if (!each.is_up || time > Duration()) absences[each.id] = {time, now};
    if (!each.is_up && time >= dead_after && passed > Duration()) dead.insert(each.id);
    each.is_dead = dead.contains(each.id);
  }
  absences_ = std::move(absences);
  dead_ = std::move(dead);
}

}  // namespace keel::multi
