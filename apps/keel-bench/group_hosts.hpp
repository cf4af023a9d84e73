#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "keel-bench/cluster.hpp"
#include "keel-bench/load.hpp"
#include "keel-bench/machine.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel/host.hpp"

namespace bench::groups {

using Groups = std::vector<keel::Group>;

// What the benchmarks of groups and of ranges have in common.
struct RunOptions {
  double seconds = 0.25;  // per round
  int rounds = 11;
  std::size_t threads = 1;
  std::string folder;
};

// Prints the ratio of two throughputs, from alternating rounds after one that warms up.
void compare(const RunOptions& options, std::string_view what, const Submit& one, const Submit& base,
             std::string_view aim, std::size_t in_flight = 256);

[[nodiscard]] keel::Host open_host(const Seat& seat);
// Creates the groups from `first` to `last`, all at once. Returns this host's replicas.
Groups create_groups(keel::Host& host, std::uint64_t first, std::uint64_t last, bool are_ranges = false,
                     const std::vector<std::uint64_t>& voters = {1, 2, 3});
[[nodiscard]] Groups groups_led_by(const keel::Host& host, std::size_t most);
// Waits until all groups sleep, and no leadership moves.
void settle(const keel::Host& host);
void wait_until_healthy(const keel::Host& host);
// Such a read runs on this host, once its replica has every acknowledged write.
void read_each_range(const keel::Host& host);

// What a process uses.
struct Usage {
  double cpu_seconds = 0;
  double main_loop_seconds = 0;  // the part of the thread that has the log and the connections
  Memory memory = {};
  long threads = 0;
  long descriptors = 0;
  double read_bytes = 0;  // from files
};
// A local host stands for this whole process.
[[nodiscard]] Usage usage_of(Cluster& cluster, std::uint64_t id);

}  // namespace bench::groups
