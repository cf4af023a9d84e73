// Measures three hosts with ranges against their aims. Each function starts hosts of its own, and prints its results.
#pragma once

#include <cstdint>

#include "keel-bench/group_hosts.hpp"

namespace bench::groups {

struct RangeSizes {
  std::uint64_t ranges = 1'000;
  std::uint64_t data_mib = 4'096;  // of all ranges together
  std::uint64_t split_mib = 1'024;
  std::uint64_t move_mib = 128;
  bool has_one_copy = false;  // only one host stores `data_mib`, for disks that cannot hold it three times
  std::uint64_t jobs = 300'000;
  double erased_seconds = 120;  // how long the hosts get to free the space of erased keys
  std::uint64_t erased_keys = 2'000'000;
};

// A host's memory and its restart, with a tenth of the data and with all of it.
void measure_range_size(const RunOptions& options, const RangeSizes& sizes);
void measure_range_writes(const RunOptions& options, const RangeSizes& sizes);
void measure_range_split(const RunOptions& options, const RangeSizes& sizes);
void measure_range_move(const RunOptions& options, const RangeSizes& sizes);
void measure_range_backup(const RunOptions& options, const RangeSizes& sizes);
void measure_range_follow(const RunOptions& options, const RangeSizes& sizes);
void measure_range_queue(const RunOptions& options, const RangeSizes& sizes);
void measure_range_erase(const RunOptions& options, const RangeSizes& sizes);
void measure_range_scan(const RunOptions& options, const RangeSizes& sizes);
void measure_range_balance(const RunOptions& options, const RangeSizes& sizes);
void measure_range_cold_reads(const RunOptions& options, const RangeSizes& sizes);

}  // namespace bench::groups
