#pragma once

#include <string_view>
#include <vector>

#include "hosts/replicas/replica_reconciler.hpp"

namespace keel::multi {

// As RangeIndex::from, for a host that has restarted and cannot bring its catalogue up to date. Its replicas know their
// own bounds, as of their last survey. The catalogue's copy is older than those, and may be empty, so it only names ranges
// that are elsewhere. A route that is out of date is safe, because the range refuses the key.
[[nodiscard]] std::vector<Listing> ranges_without_catalogue(const ReplicaReconciler& replicas,
                                                            const Catalogue& catalogue, std::string_view key,
                                                            std::size_t most);

}  // namespace keel::multi
