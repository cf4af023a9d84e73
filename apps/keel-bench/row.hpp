#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "keel-bench/stats.hpp"

namespace bench {

// The results of one run. Values that a benchmark does not measure stay empty. "Per command" refers to successful
// commands.
struct Sample {
  double per_second = 0;
  std::optional<double> p50_us;
  std::optional<double> p99_us;
  std::optional<double> cpu_us;         // CPU time of all servers together, per command
  std::optional<double> kernel_us;      // the part of cpu_us spent in the kernel
  std::optional<double> client_cpu_us;  // CPU time of the load generator, per command
  std::optional<double> other_load;     // share of all cores used by other processes: 0.5 is one of two cores
  std::optional<double> syscalls;       // system calls of all servers, per command
  std::optional<double> syncs;          // syncs of all servers, per command
  std::optional<double> allocations;    // calls of operator new, per command
  std::uint64_t failures = 0;           // commands answered with an error; excluded from all other values
  std::string first_failure;
  std::optional<double> longest_pause_ms;  // without a successful answer
  std::optional<double> written_per_byte;  // bytes that a node writes to its disk, per byte of command
  // A Row sums these up, because a median would hide a rare event.
  std::optional<double> snapshots;  // per member
  std::optional<double> hand_overs;
  std::optional<double> unplanned_elections;
  // A Row does not report these.
  std::uint64_t commands = 0;
  double seconds = 0;
  double leader_cpu_us = 0;  // per command, with the load that its process makes
  double leader_bytes = 0;   // that the leader writes to its disk, per command

  void add_failures(std::uint64_t number, const std::string& first);
};

// What a load counts while it runs.
struct LoadResult {
  double seconds = 0;          // measured time
  std::uint64_t answered = 0;  // successful commands within that time
  std::uint64_t failures = 0;  // error replies, including those of the warm-up
  std::string first_failure;
  Histogram latency;  // of the successful commands

  [[nodiscard]] Sample sample() const;
};

// The results of one server or part under one load, over all runs.
struct Row {
  std::string who;           // "keelkv", "etcd", ...
  std::string load;          // "64 clients", ...
  Sample median;             // the median of each value separately; failures are summed up
  double least = 0;          // lowest commands per second of all runs
  double most = 0;           // highest
  std::vector<Sample> runs;  // empty if only the summary is known

  void add(const Sample& run);
};

struct Ratio {
  std::string what;
  double value = 0;
  std::string wanted;  // the required or desired value as text; may be empty
};

struct Failover {
  std::string who;
  std::vector<double>
      ms;  // for each round, the time between the last acknowledgement before the kill and the first after it
  std::string note;
};

struct Report {
  std::vector<Row> rows;
  std::vector<Ratio> ratios;
  std::vector<Failover> failovers;
  std::vector<std::string> notes;  // what was skipped and why, and what disturbed the measurement
};

// Adds a run to its row, which it creates if necessary.
void add_run(Report& report, const std::string& who, const std::string& load, const Sample& run);
[[nodiscard]] const Row* find(const Report& report, const std::string& who, const std::string& load);

}  // namespace bench
