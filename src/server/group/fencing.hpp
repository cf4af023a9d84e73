// What FencingOptions change about the first position of a new cluster or group (node/identity/first_position.hpp).
#pragma once

#include "keel/base/error.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/replica/fencing.hpp"

namespace keel {

// The highest index and term that are known to be used, for data that ends at `source`. Errors: `invalid` if the options
// contradict each other; `too_large` if there is no room above.
[[nodiscard]] Result<LogPosition> highest_used(LogPosition source, const FencingOptions& options);
// The same for a new cluster of Replicas, whose source had this configuration.
[[nodiscard]] Result<LogPosition> highest_used(LogPosition source, const Configuration& old,
                                               const FencingOptions& options);

// Whether a group that began at `first` may have been imported from data that ends at `source`, with these options.
[[nodiscard]] bool may_be_imported_from(LogPosition first, LogPosition source, const FencingOptions& options);

}  // namespace keel
