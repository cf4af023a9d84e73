#pragma once

#include <cstdint>

namespace keel {

// Whether a first member that has no data yet may found its cluster.
enum class Start : std::uint8_t {
  // It listens first, for two and a half election timeouts and at least a second. If a member of an earlier cluster
  // remembers another directory under this id, it founds nothing, and behaves as with `existing` from then on.
  automatic,
  new_cluster,  // it founds the cluster at once, unless the leader of an earlier one is heard
  existing,     // never: it neither votes nor leads before the leader of a cluster has sent it the log
  // For a Replica or Host that keeps its options for life. It asks the admin ports in `join_through`, and joins if one
  // has a cluster. It founds the cluster only if all of them, and all first members, answer that they have none.
  // Otherwise it waits, after `open` has returned. A member that was removed sets its data aside, and joins again,
  // unless its id is held out (MemberChange::hold).
  join_or_found,
};

}  // namespace keel
