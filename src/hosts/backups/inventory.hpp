// What a host tells a tool that backs up, restores or recovers its cluster. Call these on the host's executor.
#pragma once

#include "hosts/catalogue/management.hpp"
#include "server/admin/group_copies.hpp"

namespace keel::multi {

// Whether enough of the members that this host's replica knows are up, and still have the replica that was added.
// False without such a replica.
[[nodiscard]] bool has_majority_here(const HostView& host, const shared::SharedLog& log, const Listing& listing);
// Why a recovery of this group is refused.
[[nodiscard]] Error majority_is_back(GroupId group);

// Survey the loops first. Leaves Inventory::history empty.
[[nodiscard]] Inventory take_inventory(const HostView& host, const shared::SharedLog& log, const InventoryQuery& query);

}  // namespace keel::multi
