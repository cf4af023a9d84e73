// What a cluster lacks below the newest format level.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace keelctl {

// Lines for people: what a cluster of this level lacks, and how to raise it. Empty from the newest level on.
[[nodiscard]] std::vector<std::string> advice_on_format_level(std::uint64_t level);

}  // namespace keelctl
