#pragma once

#include <filesystem>

#include "keel-bench/resp_load.hpp"
#include "keel-bench/row.hpp"

namespace bench {

// Measures in alternating rounds: the core; three nodes, fresh and warm, on a disk and in memory; the machine without Keel; and
// core and nodes of the build in `other`, unless that is empty. Adds rows and ratios. Throws on failure.
void run_node_rounds(const Load& load, int rounds, const std::filesystem::path& folder,
                     const std::filesystem::path& other, Report& report);

// Adds the rows "Replica" and "Replica with TLS", with 64 in flight. Throws std::runtime_error on failure.
void run_tls_rounds(const Load& load, int rounds, const std::filesystem::path& folder, Report& report);

}  // namespace bench
