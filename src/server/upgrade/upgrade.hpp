#pragma once

#include <cstdint>

#include "keel/replica/upgrade.hpp"
#include "server/group/platform.hpp"

namespace keel {

// As upgrade_directory, on any disk. `seed`: a random number.
Result<UpgradeReport> upgrade_disk(Disk& disk, Executor& executor, const RunUntil& run, const UpgradeOptions& options,
                                   std::uint64_t seed);

}  // namespace keel
