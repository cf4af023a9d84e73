#include "hosts/backups/import_voters.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace keel::multi {

ImportVoters::ImportVoters(const HostView& host, const Management& management, const HostReporter& reporter,
                           Group group)
    : host_(host), reporter_(reporter), group_(std::move(group)) {
  for (const Member& member : host.catalogue_raft.configurations().current()->members) {
    if (member.role == MemberRole::none || management.may_be_leaving(member.id, true)) continue;
    candidates_.push_back(member.id);
    replicas_[member.id] = 0;
  }
  for (const auto& [id, listing] : host.catalogue.state().groups) {
    for (const NodeId voter : listing.voters)
      ++replicas_[voter];
  }
}

std::vector<std::uint64_t> ImportVoters::choose() const {
  std::vector<std::uint64_t> voters;
  for (const NodeId voter : complete({host_.links.self()}))
    voters.push_back(voter.value());
  return voters;
}

bool ImportVoters::should_leave_to_others() const {
  const NodeId self = host_.links.self();
  return !fits(self, DiskLoad::mark_for_arrivals) && std::ranges::count(complete({}), self) == 0;
}

bool ImportVoters::fits(NodeId host, double mark) const {
  const HostReport* const report = reporter_.report_of(host);
  const DiskLoad::Replica replica{.bytes = group_.bytes, .peak = DiskLoad::peak_of(group_.bytes, group_.is_range)};
  return report == nullptr || DiskLoad(report->disk).can_take(replica, mark);
}

Hosts ImportVoters::complete(Hosts chosen) const {
  const PlacementState& placement = host_.catalogue.state().placement;
  const auto zone_of = [&](NodeId id) { return placement.hosts.contains(id) ? placement.hosts.at(id).zone : ""; };
  const auto rank = [&](NodeId id) {
    const auto shares_zone = [&](NodeId other) { return zone_of(other) == zone_of(id); };
    return std::tuple(!host_.links.works(id), placement.leaving.contains(id), !placement.hosts.contains(id),
                      !fits(id, 1), !zone_of(id).empty() && std::ranges::any_of(chosen, shares_zone),
                      !fits(id, DiskLoad::mark_for_arrivals), id != host_.links.self(),
                      std::ranges::count(group_.proposed, id) == 0, replicas_.at(id), id);
  };
  Hosts others = candidates_;
  std::erase_if(others, [&](NodeId id) { return std::ranges::count(chosen, id) > 0; });
  while (chosen.size() < group_.voters && !others.empty()) {
    const auto best = std::ranges::min_element(others, {}, rank);
    chosen.push_back(*best);
    others.erase(best);
  }
  return chosen;
}

}  // namespace keel::multi
