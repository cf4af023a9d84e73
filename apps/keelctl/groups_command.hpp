#pragma once

#include "keelctl/admin_nodes.hpp"

namespace keelctl {

// The positions of the best hosts from which to back up or check this group; at least one. With `by_log`, the best
// hosts are those with the most complete log. Errors: `not_found`; a host's error if no host answers.
[[nodiscard]] keel::Result<std::vector<std::size_t>> choose_hosts_of(const AdminNodes& nodes, std::uint64_t group,
                                                                     bool by_log = false);

// The ids of the hosts that report unavailable groups.
[[nodiscard]] std::vector<std::uint64_t> hosts_that_cannot_serve(const AdminNodes& nodes);

}  // namespace keelctl
