#pragma once

#include "keel/replica.hpp"

namespace keel::c {

// Only a shared setting can turn leases on. Whenever the replica leads a cluster without that setting, it sets it.
// It warns if the setting differs from `lease`, which may be 0.
void share_lease(Replica& replica, Duration lease);

}  // namespace keel::c
