#pragma once

#include "keelctl/admin_nodes.hpp"

namespace keelctl {

// The positions of the best hosts from which to back up or check this group; at least one. `by_log`: those with the most complete log.
// Errors: `not_found`; those of the hosts, if none answers.
[[nodiscard]] keel::Result<std::vector<std::size_t>> choose_hosts_of(const AdminNodes& nodes, std::uint64_t group,
                                                                     bool by_log = false);

// The ids of those that report groups which cannot serve there.
[[nodiscard]] std::vector<std::uint64_t> hosts_that_cannot_serve(const AdminNodes& nodes);

}  // namespace keelctl
