#include "hosts/backups/inventory.hpp"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "keel/raft/configurations.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t max_inventory_groups = 500;
constexpr std::size_t max_inventory_texts = 256u << 10;  // bytes of keys and data in one page, before they are encoded

// A founder of a child that has missed the split has a log, but no state until a snapshot arrives.
bool replica_has_state(const HostView& host, const shared::StoredGroup& stored, const Label& label) {
  if (stored.last() <= Index(1)) return false;
  if (label.origin.parent == GroupId() || !label.is_founder()) return true;
  return stored.entries().first > label.birth.position.index.next() || host.reconciler.has_had_state_of(label.origin);
}

InventoryReplica describe_replica(const HostView& host, const shared::SharedLog& log, const Listing& listing,
                                  const HostedGroup& replica) {
  const shared::StoredGroup& stored = log.groups().at(replica.id());
  const ReplicaState state = replica.published();
  InventoryReplica described{.last = stored.last_position(),
                             .keys = replica.label().origin.range,
                             .has_state = replica_has_state(host, stored, replica.label()),
                             .has_majority = has_majority_here(host, log, listing),
                             .has_problem = state.problem || host.loops.is_stalled(replica.id()),
                             .leader = state.leader.value()};
  if (described.keys && !state.range_end.empty()) described.keys->end = state.range_end;
  return described;
}

InventoryGroup describe_listing(const Listing& listing) {
  const Origin& origin = listing.origin;
  InventoryGroup group{.id = origin.group.value(),
                       .parent = origin.parent.value(),
                       .created = origin.created.value(),
                       .data = origin.data,
                       .keys = listing.range,
                       .first_keys = origin.range,
                       .birth = listing.birth.position,
                       .birth_time = static_cast<std::uint64_t>(listing.birth.time.time_since_epoch().count()),
                       .min_election_voters = origin.min_election_voters,
                       .is_unborn = listing.is_unborn,
                       .is_changing = listing.is_changing(),
                       .lacks_replicas = listing.changed_at != Index() && !listing.is_moving()};
  for (const NodeId voter : listing.voters)
    group.voters.push_back(voter.value());
  for (const auto& [holder, since] : listing.holders)
    group.holders.push_back(holder.value());
  return group;
}

// A replica that the catalogue has given up, and that is about to be removed, is left out. So is a merged range.
std::optional<InventoryGroup> describe_group(const HostView& host, const shared::SharedLog& log, GroupId id,
                                             bool is_local) {
  const auto replica = host.reconciler.find(id);
  const Listing* listing = host.catalogue.find(id);
  Listing unlisted;
  if (listing == nullptr) {
    if (!is_local || replica == nullptr || host.catalogue.state().removed.contains(id)) return std::nullopt;
    unlisted = {replica->label().origin, host.reconciler.voters_of(*replica)};
    listing = &unlisted;
  }
  if (listing->was_merged() || (is_local && replica != nullptr && replica->published().was_merged)) return std::nullopt;
  InventoryGroup group = describe_listing(*listing);
  const auto own = listing->holders.find(host.links.self());
  if (replica != nullptr && (is_local || (own != listing->holders.end() && own->second == replica->label().since)))
    group.replica = describe_replica(host, log, *listing, *replica);
  return group;
}

// 0 after the last.
GroupId next_known_group(const HostView& host, GroupId after) {
  const auto& listed = host.catalogue.state().groups;
  const auto next = listed.upper_bound(after);
  const HostedGroup* const replica = host.reconciler.next_after(after);
  if (next == listed.end()) return replica == nullptr ? GroupId() : replica->id();
  return replica == nullptr ? next->first : std::min(next->first, replica->id());
}

void add_inventory_page(const HostView& host, const shared::SharedLog& log, const InventoryQuery& query,
                        Inventory& page) {
  const auto size_of = [](const std::optional<KeyRange>& keys) {
    return keys ? keys->begin.size() + keys->end.size() : 0;
  };
  std::size_t texts = 0;
  for (GroupId id(query.after); (id = next_known_group(host, id)) != GroupId();) {
    auto group = describe_group(host, log, id, query.local);
    if (!group) continue;
    texts += group->data.size() + size_of(group->keys) + (2 * size_of(group->first_keys));
    page.groups.push_back(std::move(*group));
    if (page.groups.size() >= std::min<std::uint64_t>(query.limit, max_inventory_groups) ||
        texts >= max_inventory_texts) {
      page.next = id.value();
      return;
    }
  }
}

}  // namespace

bool has_majority_here(const HostView& host, const shared::SharedLog& log, const Listing& listing) {
  const GroupId id = listing.origin.group;
  if (host.reconciler.find(id) == nullptr) return false;
  const auto is_up = [&](NodeId each) { return host.links.is_up(each); };
  if (listing.changed_at == Index() && !listing.holders.empty() && std::ranges::all_of(listing.voters, is_up))
    return true;
  const auto stored = log.groups().at(id).recovered();
  const auto known = stored ? Configurations::recover(*stored) : std::unexpected(stored.error());
  if (!known || !known->has_any()) return false;
  const Configuration& members = *known->current();
  return Cluster(members).is_quorum([&](NodeId each) {
    const auto holder = listing.holders.find(each);
    return is_up(each) && holder != listing.holders.end() &&
           members.find(each)->data == member_on(each, holder->second).data;
  });
}

Error majority_is_back(GroupId group) {
  return {ErrorCode::exists, fmt::format("group {} has a majority, so it was not replaced", group.value())};
}

Inventory take_inventory(const HostView& host, const shared::SharedLog& log, const InventoryQuery& query) {
  const Listings& listed = host.catalogue.state();
  const Configuration& hosts = *host.catalogue_raft.configurations().current();
  Inventory inventory{.host = host.options.id,
                      .format_level = hosts.format_level,
                      .has_sessions = host.options.sessions.has_value(),
                      .has_ranges = host.options.ranges.has_value(),
                      .has_machines = static_cast<bool>(host.options.make_machine),
                      .in_cluster = host.catalogue.count_in_use(),
                      .max_groups = host.options.max_groups};
  for (const Member& member : hosts.members) {
    if (host.links.is_up(member.id)) inventory.up.push_back(member.id.value());
  }
  GroupId id(query.id);
  if (const Listing* const range = query.before ? host.catalogue.ranges().last_before(*query.before) : nullptr)
    id = range->origin.group;
  if (id == GroupId()) {
    if (query.limit > 0) add_inventory_page(host, log, query, inventory);
  } else if (auto group = describe_group(host, log, id, query.local)) {
    inventory.groups.push_back(std::move(*group));
  } else {
    inventory.was_removed = listed.removed.contains(id) || listed.groups.contains(id);
    if (listed.refusals.contains(id)) inventory.refusal = listed.refusals.at(id).error.message;
  }
  return inventory;
}

}  // namespace keel::multi
