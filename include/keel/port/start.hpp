#pragma once

#include <cstdint>

namespace keel {

// Whether a first member that has no data yet may found its cluster. Without effect once it has data.
enum class Start : std::uint8_t {
  // It listens first, for two and a half election timeouts and at least a second. If a member of an earlier cluster
  // remembers another directory under this id, it founds nothing, and behaves as with `existing` from then on.
  automatic,
  new_cluster,  // it founds the cluster at once, unless the leader of an earlier one is heard
  existing,     // never: it neither votes nor leads before the leader of a cluster has sent it the log
};

}  // namespace keel
