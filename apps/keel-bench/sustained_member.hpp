// The members of a LoadedCluster, which are replicas or a LimitModel, and the load on them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "keel-bench/cluster.hpp"
#include "keel-bench/load_meter.hpp"

namespace bench::sustained {

// These run a member that speaks the lines of sustained_lines.hpp, and end the process at the end of its input.
[[noreturn]] void run_replica_member(const Seat& seat);  // the stores map, snapshot-map and stateless
[[noreturn]] void run_limit_member(const Seat& seat);    // the stores limit and limit-map

// Runs a load on such members through a new Client. Throws std::runtime_error after a signal.
[[nodiscard]] Sample load_through_client(const std::vector<std::string>& servers, const LoadPlan& plan);

// How many keys, with the values of such commands, make a state of this size.
[[nodiscard]] std::uint64_t keys_in(double megabytes, std::size_t command_bytes);

}  // namespace bench::sustained
