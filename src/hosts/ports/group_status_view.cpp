#include "hosts/ports/group_status_view.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

namespace keel::multi {
namespace {

// A lost replica must give up its vote before it is rebuilt on the same host, which such a group does not allow.
bool is_held_by_floor(const Listing& listing) {
  return listing.changed_at != Index() && !listing.is_moving() && listing.voters.size() > 2 &&
         listing.origin.min_election_voters == listing.voters.size();
}

}  // namespace

ReplicaState GroupStatusView::state_of(const HostedGroup& group) const {
  return host_.loops.is_stalled(group.id()) ? ReplicaState{.problem = Loops::stall_error()} : group.published();
}

NodeId GroupStatusView::first_down_voter(const Listing& listing) const {
  const auto found = std::ranges::find_if(listing.voters, [this](NodeId host) { return !is_up(host); });
  return found == listing.voters.end() ? nobody : *found;
}

std::size_t GroupStatusView::voters_up(const Listing& listing) const {
  return static_cast<std::size_t>(std::ranges::count_if(listing.voters, [this](NodeId host) { return is_up(host); }));
}

// A host with a new disk is up before the catalogue knows of its loss. Until then its HostHeartbeat::followed is 0.
bool GroupStatusView::has_replica(const Listing& listing, NodeId host) const {
  if (!host_.links.works(host)) return false;
  const Index followed =
      host == host_.links.self() ? host_.reconciler.followed() : host_.links.peers().at(host).last.followed;
  return followed >= listing.holders.at(host);
}

std::size_t GroupStatusView::voters_with_replica(const Listing& listing) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(listing.voters, [&](NodeId host) { return has_replica(listing, host); }));
}

std::optional<Error> GroupStatusView::problem_of_absent(const Listing& listing) const {
  if (host_.reconciler.waits_for_space(listing.origin.group))
    return Error{ErrorCode::overloaded, "this host's disk is too full to create its replica: free space"};
  if (voters_up(listing) > 0) return std::nullopt;
  return Error{ErrorCode::no_leader,
               is_removed(listing.voters.front())
                   ? "its host was removed: keep the directory, run 'keelctl admit', and add that host again with "
                     "POST /members"
                   : "all of its hosts are down"};
}

GroupStatus GroupStatusView::status_of(const Listing& listing, const std::optional<ReplicaState>& here) const {
  GroupStatus status{
      .info = listing.origin.info(), .voters = {}, .is_changing = listing.is_changing(), .is_here = here.has_value()};
  status.range = listing.was_merged() ? no_keys() : listing.range;
  status.bytes = sizes_.largest(listing.origin.group);
  for (const NodeId host : listing.voters)
    status.voters.push_back(host.value());
  if (!here) status.problem = problem_of_absent(listing);
  if (!here) return status;
  // A copy of the catalogue that lags has not come to all splits.
  if (status.range && !here->range_end.empty() && status.range->contains(here->range_end))
    status.range->end = here->range_end;
  status.leader = here->leader.value();
  status.is_asleep = here->is_asleep;
  status.last = host_.reconciler.last_entry_of(listing.origin.group);
  status.problem = here->problem;
  if (const NodeId host = first_down_voter(listing); !status.problem && host != nobody) {
    const std::string effect = listing.is_moving() && host == listing.moved_to
                                   ? fmt::format("the move from host {} waits", listing.moved_from.value())
                                   : "one failure less is tolerated";
    status.problem = Error{ErrorCode::no_quorum, fmt::format("host {} is down, so {}", host.value(), effect)};
  }
  if (!status.problem && is_held_by_floor(listing)) {
    status.problem = Error{ErrorCode::no_quorum,
                           "a replica is missing. If it was lost, min_election_voters forbids rebuilding it on its "
                           "host: move it to another host"};
  }
  return status;
}

// Also visits local replicas that the catalogue does not list, because it lags or has forgotten why a split was
// refused.
template <class Visit>
void GroupStatusView::for_each_after(GroupId after, Visit visit) const {
  const Listings& listed = host_.catalogue.state();
  auto next = listed.groups.upper_bound(after);
  const HostedGroup* replica = host_.reconciler.next_after(after);
  for (bool goes_on = true; goes_on && (replica != nullptr || next != listed.groups.end());) {
    if (replica == nullptr || (next != listed.groups.end() && next->first < replica->id())) {
      goes_on = visit((next++)->second, std::nullopt);
      continue;
    }
    if (next != listed.groups.end() && next->first == replica->id()) {
      goes_on = visit((next++)->second, state_of(*replica));
    } else if (replica->label().since > listed.index || !listed.removed.contains(replica->id())) {
      goes_on = visit(Listing{replica->label().origin, host_.reconciler.voters_of(*replica)}, state_of(*replica));
    }
    replica = host_.reconciler.next_after(replica->id());
  }
}

std::vector<GroupStatus> GroupStatusView::page(const GroupQuery& query) const {
  std::vector<GroupStatus> page;
  const auto is_wanted = [&](const Listing& listing, const std::optional<ReplicaState>& here) {
    if (listing.was_merged() && query.only != GroupFilter::unhealthy) return false;
    if (query.only == GroupFilter::all) return true;
    if (query.only != GroupFilter::unhealthy) return here && (query.only == GroupFilter::here || here->leads);
    return here ? here->problem || first_down_voter(listing) != nobody || is_held_by_floor(listing)
                : problem_of_absent(listing).has_value();
  };
  for_each_after(GroupId(query.after), [&](const Listing& listing, const std::optional<ReplicaState>& here) {
    if (page.size() == std::min(query.limit, max_listed)) return false;
    if (is_wanted(listing, here)) page.push_back(status_of(listing, here));
    return true;
  });
  return page;
}

// The members of a group that is being changed are not known here, so each host that has a part in it is needed.
void GroupStatusView::limit(Redundancy& redundancy) const {
  for (const auto& [id, listing] : host_.catalogue.state().groups) {
    const std::size_t up = listing.is_changing() ? 0 : voters_with_replica(listing);
    const std::size_t spare = up - std::min(up, listing.voters.size() / 2 + 1);
    redundancy.failures_tolerated = std::min(redundancy.failures_tolerated, spare);
    if (spare == 0)
      std::erase_if(redundancy.can_stop, [&, &holders = listing.holders](NodeId host) {
        return holders.contains(host) && host_.links.is_up(host);
      });
  }
}

// A replica that is still being rebuilt or moved has no vote yet.
GroupId GroupStatusView::group_that_needs(NodeId host) const {
  for (const auto& [id, listing] : host_.catalogue.state().groups) {
    if (listing.is_unborn || listing.was_merged()) continue;
    const auto can_vote = [&, &group = listing](NodeId other) {
      const Index since = group.holders.at(other);
      return other != host && has_replica(group, other) && (since != group.changed_at || since == group.origin.created);
    };
    if (std::ranges::count(listing.voters, host) > 0 &&
        2 * std::ranges::count_if(listing.voters, can_vote) <= std::ssize(listing.voters))
      return id;
  }
  return {};
}

// Enrolling a new log changes each listing of its host. Later changes are moves and imports, which cost no vote.
bool GroupStatusView::awaits_lost_replicas() const {
  const NodeId self = host_.links.self();
  const std::optional<Index> enrolled_by = host_.reconciler.enrolled_by();
  if (!enrolled_by) return host_.catalogue.state().logs.contains(self);
  return std::ranges::any_of(host_.catalogue.changing(), [&](GroupId id) {
    const Listing& listing = *host_.catalogue.find(id);
    const auto own = listing.holders.find(self);
    if (own == listing.holders.end() || own->second != listing.changed_at || own->second > *enrolled_by) return false;
    const auto is_source = [&](NodeId host) {
      return host != self && host_.links.may_be_up(host) && !is_removed(host);
    };
    return !listing.is_moving() && !is_held_by_floor(listing) &&
           2 * std::ranges::count_if(listing.voters, is_source) > std::ssize(listing.voters);
  });
}

GroupStatusView::Troubles GroupStatusView::troubles(std::size_t limit) const {
  limit = std::min(limit, max_listed);
  std::array<std::uint64_t, 3> counts{};
  std::array<std::vector<GroupStatus>, 3> ranks;
  for_each_after(GroupId(), [&](const Listing& listing, const std::optional<ReplicaState>& here) {
    if (!here && !problem_of_absent(listing)) return true;
    const std::size_t rank = !here || here->problem                                             ? 0
                             : first_down_voter(listing) != nobody || is_held_by_floor(listing) ? 1
                                                                                                : 2;
    if ((rank < 2 || listing.is_changing()) && ++counts.at(rank) <= limit)
      ranks.at(rank).push_back(status_of(listing, here));
    return true;
  });
  Troubles troubles{counts[0], counts[1], {}};
  for (std::vector<GroupStatus>& rank : ranks)
    std::ranges::move(rank, std::back_inserter(troubles.worst));
  troubles.worst.resize(std::min(troubles.worst.size(), limit));
  return troubles;
}

}  // namespace keel::multi
