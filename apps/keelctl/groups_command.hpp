#pragma once

#include "keelctl/admin_nodes.hpp"

namespace keelctl {

// The position of a host from which to back up or check this group. Errors: `not_found`; those of the hosts, if none answers.
[[nodiscard]] keel::Result<std::size_t> choose_host_of(const AdminNodes& nodes, std::uint64_t group);

}  // namespace keelctl
