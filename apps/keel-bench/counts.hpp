#pragma once

#include <filesystem>

#include "keel-bench/rounds.hpp"

namespace bench {

// Runs one more round that counts system calls and keelkv's allocations, and adds both to the medians of the rows. The
// timings of this round are ignored, because counting slows it down. Adds a note if something cannot be counted.
// Throws std::runtime_error on failure.
void run_counted(const std::vector<Plan>& plans, const std::filesystem::path& parent, Report& report);

}  // namespace bench
