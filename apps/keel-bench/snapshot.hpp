#pragma once

#include <cstdint>
#include <filesystem>

#include "keel-bench/row.hpp"

namespace bench {

struct SnapshotPlan {
  std::uint64_t mebibytes = 128;       // of the state, as a snapshot
  std::size_t value = 64;              // bytes per value; keys have 16
  std::uint64_t commands = 1'000'000;  // after which a node restarts
  double seconds = 3;                  // to measure the usual latency
  int runs = 5;
};

// Measures three keelkv nodes, and adds rows and ratios to the report:
// - latency and memory while a snapshot is taken, sent to a node that was away, and installed there, under load;
// - how long a node takes to load a state of that size when it starts;
// - how memory and the time of a restart depend on the number of commands so far.
// Throws std::runtime_error on failure.
void measure_snapshots(const SnapshotPlan& plan, const std::filesystem::path& folder, Report& report);

}  // namespace bench
