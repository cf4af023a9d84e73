#pragma once

#include "keel-bench/row.hpp"
#include "keel-bench/servers.hpp"

namespace bench {

// In each round, kills the leader of three servers under load and restarts it. Measures how long no client got an
// acknowledgement from any node. The contender's servers must be Replicas. Throws std::runtime_error on failure.
[[nodiscard]] Failover measure_failover(const Contender& contender, const std::filesystem::path& folder, int rounds);

}  // namespace bench
