#pragma once

#include <filesystem>
#include <vector>

#include "keel-bench/row.hpp"

namespace bench {

// What a new sole voter takes, and how soon it serves after a restart. It runs in this process, so call this before
// anything else has used memory. Throws std::runtime_error on failure.
[[nodiscard]] std::vector<Ratio> measure_start(const std::filesystem::path& parent, int restarts);

}  // namespace bench
