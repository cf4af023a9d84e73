// Measures what the comparison of the members' states costs: rounds of load with checks alternate with rounds without.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keel-bench/bench.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/members.hpp"
#include "keel-bench/stats.hpp"
#include "keel/replica.hpp"

namespace {

struct CheckBenchOptions {
  std::vector<std::string> stores = {"sqlite", "rocksdb"};
  std::uint64_t mebibytes = 100;
  std::size_t in_flight = 64;
  int runs = 5;
  std::string folder;
  bool json = false;
};

// Medians of all rounds.
struct CheckCost {
  double seconds = 0;  // of one check under load
  double during = 0;   // commands per second
  double without = 0;
};

CheckCost measure_checks(const CheckBenchOptions& options, const std::string& store) {
  constexpr std::size_t payload = 256;
  ThreeMembers members({.folder = options.folder, .store = store});
  members.grow(options.mebibytes);
  members.warm_up(payload, 5);
  std::vector<double> seconds;
  std::vector<double> during;
  std::vector<double> without;
  for (int run = 0; run < options.runs; ++run) {
    const auto check = [&] { seconds.push_back(bench::seconds_of([&] { members.verify(); })); };
    during.push_back(members.run_during(options.in_flight, payload, check).per_second);
    without.push_back(members.run(options.in_flight, std::max(1.0, seconds.back()), payload).per_second);
  }
  return {bench::median(seconds).value_or(0), bench::median(during).value_or(0), bench::median(without).value_or(0)};
}

// A check of 3 s at half the throughput loses 1.5 s, which is 0.5 % of an interval of 300 s. The node makes the
// interval longer for slow checks, so the share is an upper bound.
void print_cost(const CheckBenchOptions& options, const std::string& store, const CheckCost& cost) {
  const double interval = std::chrono::duration<double>(keel::ReplicaOptions().check_interval).count();
  const double percent = 100 * cost.seconds * (1 - cost.during / cost.without) / interval;
  if (options.json) {
    fmt::print("{}\n", keel::JsonObject()
                           .add("bench", "check with " + store)
                           .add("mebibytes", options.mebibytes)
                           .add("seconds", cost.seconds)
                           .add("per_second_during", cost.during)
                           .add("per_second_without", cost.without)
                           .add("percent", percent)
                           .text());
  } else {
    fmt::print(
        "check with {}, {} MiB: {:.2f} s at {:.0f} commands/s, against {:.0f} without; {:.2f} % of the throughput with "
        "one check in {:.0f} s\n",
        store, options.mebibytes, cost.seconds, cost.during, cost.without, percent, interval);
  }
  std::fflush(stdout);
}

}  // namespace

void add_check_bench(CLI::App& app) {
  auto options = std::make_shared<CheckBenchOptions>();
  CLI::App* check = app.add_subcommand("check", "What it costs three nodes under load to compare their states");
  add_setting(check, "--store", options->stores, "Stores, one run for each")
      ->delimiter(',')
      ->check(CLI::IsMember({"sqlite", "rocksdb"}));
  add_setting(check, "--mib", options->mebibytes, "Size of the state in MiB");
  add_setting(check, "--in-flight", options->in_flight, "Commands in flight")->check(CLI::PositiveNumber);
  add_runs_flag(check, options->runs, "checks");
  add_folder_flag(check, options->folder);
  check->add_flag("--json", options->json, "Print one JSON object per line");
  check->callback([options] {
    bench::end_on_signals();
    for (const std::string& store : options->stores)
      print_cost(*options, store, measure_checks(*options, store));
  });
}
