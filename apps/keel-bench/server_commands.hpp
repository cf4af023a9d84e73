// The hidden subcommands that run one server of a Cluster in a process of its own.
#pragma once

#include <string>
#include <vector>

#include "keel-bench/cluster.hpp"

namespace bench {

[[nodiscard]] std::vector<std::string> command_for(const Seat& seat);

}  // namespace bench
