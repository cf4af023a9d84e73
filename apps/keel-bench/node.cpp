// Measures three durable nodes in three processes over loopback TCP. The load comes from the leader's process.
#include <algorithm>
#include <cstdio>
#include <memory>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keel-bench/bench.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/limits.hpp"
#include "keel-bench/members.hpp"
#include "keel-bench/stats.hpp"

namespace {

struct NodeBenchOptions {
  std::vector<std::size_t> in_flight = {1, 64, 256};
  double seconds = 2;
  std::size_t payload = 256;
  int runs = 5;
  unsigned spin_us = 0;
  std::vector<std::string> stores = {"wal"};
  std::vector<std::string> ways = {"node"};
  std::uint64_t restart_after = 0;
  std::string folder;
  bool json = false;
};

// How long a member takes to start with so many entries in its log.
void measure_restart(const NodeBenchOptions& options, ThreeMembers& members, std::string_view who) {
  const int follower = members.leader() % 3 + 1;
  while (members.applied(follower) < options.restart_after)
    members.run(256, 0.2, options.payload);
  const std::uint64_t entries = members.applied(follower);
  std::vector<double> seconds;
  seconds.reserve(static_cast<std::size_t>(options.runs));
  for (int run = 0; run < options.runs; ++run)
    seconds.push_back(members.restart(follower));
  std::ranges::sort(seconds);
  const double median = seconds[seconds.size() / 2];
  if (options.json) {
    fmt::print("{}\n", keel::JsonObject()
                           .add("bench", fmt::format("{}, restart", who))
                           .add("entries", entries)
                           .add("seconds", median)
                           .text());
  } else {
    fmt::print("{}, restart after {} commands: {:.2f} s\n", who, entries, median);
  }
}

void measure_way(const NodeBenchOptions& options, ThreeMembers& members, const std::string& who, bench::Way way) {
  for (const std::size_t in_flight : options.in_flight) {
    const auto all =
        bench::sorted_runs(options.runs, [&] { return members.run(in_flight, options.seconds, options.payload, way); });
    const bench::Sample& median = all[all.size() / 2];
    if (options.json) {
      fmt::print("{}\n", keel::JsonObject()
                             .add("bench", who)
                             .add("in_flight", in_flight)
                             .add("spin_us", options.spin_us)
                             .add("per_second", median.per_second)
                             .add("min", all.front().per_second)
                             .add("max", all.back().per_second)
                             .add("median_us", *median.p50_us)
                             .add("p99_us", *median.p99_us)
                             .add("syncs_each", *median.syncs)
                             .add("bytes_each", median.leader_bytes)
                             .add("cpu_us_each", *median.cpu_us)
                             .add("failures", median.failures)
                             .text());
    } else {
      fmt::print(
          "{}, {:>4} in flight, spin {} µs: {:>8.0f} commands/s (min {:.0f}, max {:.0f}); median {:.0f} µs, "
          "p99 {:.0f} µs; per command {:.4f} syncs and {:.0f} bytes written on the leader, and {:.2f} µs of CPU time "
          "on all three nodes; "
          "{} failures; bare durable writes: {:.0f} commands/s\n",
          who, in_flight, options.spin_us, median.per_second, all.front().per_second, all.back().per_second,
          *median.p50_us, *median.p99_us, *median.syncs, median.leader_bytes, *median.cpu_us, median.failures,
          bench::bare_writes(bench::data_folder(options.folder), in_flight, options.payload, options.seconds / 4));
    }
    std::fflush(stdout);
  }
}

void measure(const NodeBenchOptions& options, const std::string& store) {
  ThreeMembers members({.folder = options.folder, .store = store, .spin_us = options.spin_us});
  const std::string with = store == "wal" ? "" : " with " + store;
  if (options.restart_after > 0) measure_restart(options, members, "node" + with);
  const bool is_warm = members.warm_up(options.payload, 5 * options.seconds);
  fmt::print(stderr, "node{}: {}\n", with,
             is_warm ? "warm: the log's cache is full" : "fresh: the log's cache still grows");
  for (const std::string& name : options.ways) {
    const auto way = static_cast<bench::Way>(std::ranges::find(bench::way_names, name) - bench::way_names.begin());
    measure_way(options, members, name + with, way);
  }
}

}  // namespace

void add_node_bench(CLI::App& app) {
  auto options = std::make_shared<NodeBenchOptions>();
  CLI::App* node = app.add_subcommand("node", "Three durable nodes over loopback TCP, load from the leader's process");
  add_setting(node, "--in-flight", options->in_flight, "Commands in flight, one run for each number")->delimiter(',');
  add_setting(node, "--seconds", options->seconds, "Seconds per run")->check(CLI::PositiveNumber);
  add_setting(node, "--payload", options->payload, "Bytes per command");
  add_runs_flag(node, options->runs);
  add_setting(node, "--spin", options->spin_us, "Microseconds that an idle event loop busy-polls before it sleeps");
  add_setting(node, "--store", options->stores,
              "Log stores, one run for each. With sqlite and rocksdb, each command also updates the state there")
      ->delimiter(',')
      ->check(CLI::IsMember({"wal", "sqlite", "rocksdb", "lmdb", "sessions"}));
  add_setting(node, "--way", options->ways,
              "How commands are submitted, one run for each; session needs --store sessions")
      ->delimiter(',')
      ->check(CLI::IsMember(std::vector<std::string>(bench::way_names.begin(), bench::way_names.end())));
  add_setting(node, "--restart-after", options->restart_after,
              "Also measure how long a member takes to start with so many entries; 0: do not");
  add_folder_flag(node, options->folder);
  node->add_flag("--json", options->json, "Print one JSON object per line");
  node->callback([options] {
    const bool uses_sessions = std::ranges::count(options->ways, "session") > 0;
    if (uses_sessions && options->stores != std::vector<std::string>{"sessions"})
      throw CLI::ValidationError("--way session", "requires --store sessions");
    bench::end_on_signals();
    for (const std::string& store : options->stores)
      measure(*options, store);
  });
}
