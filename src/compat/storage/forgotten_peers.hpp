#pragma once

#include <vector>

#include "keel/base/ids.hpp"
#include "keel/port/disk.hpp"

namespace keel {

// The peers that PeerBook::forget has named, and that have not come again. None if that cannot be read: they then stay refused.
[[nodiscard]] std::vector<NodeId> forgotten_peers(Disk& disk);

}  // namespace keel
