// Compares two loads or two systems in short rounds that alternate, so that the machine's changing speed affects both.
#include <algorithm>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/loaded_cluster.hpp"
#include "keel-bench/stats.hpp"

namespace bench::sustained {
namespace {

struct RatioOptions {
  std::vector<std::string> only = {"mixed", "limit", "delay", "cpu"};
  LoadPlan plan = {.seconds = 0.5, .keys = 0};
  double read_share = 0.5;
  double warm_up = 2;
  int runs = 11;
  std::string folder;
};

// Runs a load for the given time, and returns its figure.
using Measure = std::function<double(double seconds)>;

void print_ratio(const RatioOptions& options, std::string_view what, const Measure& one, const Measure& base,
                 std::string_view unit, std::string_view aim) {
  base(options.warm_up);
  one(options.warm_up);
  std::vector<double> ones;
  std::vector<double> bases;
  for (int round = 0; round < options.runs; ++round) {
    bases.push_back(base(options.plan.seconds));
    ones.push_back(one(options.plan.seconds));
  }
  fmt::print("{}: {}{}\n", what, ratio_in_words(ones, bases, unit), aim);
}

Measure measure_of(LoadedCluster& cluster, LoadPlan plan, Caller caller = Caller::leader,
                   double Sample::* figure = &Sample::per_second) {
  return [&cluster, plan, caller, figure](double seconds) mutable {
    plan.seconds = seconds;
    return cluster.run(plan, caller).*figure;
  };
}

void measure_mixed_calls(const RatioOptions& options) {
  LoadedCluster cluster({.folder = options.folder, .store = "stateless"});
  LoadPlan mixed = options.plan;
  mixed.read_share = options.read_share;
  for (const Caller caller : {Caller::client, Caller::leader}) {
    const std::string what = fmt::format("{:g} % reads / only writes, {}, {} in flight", 100 * mixed.read_share,
                                         caller == Caller::client ? "Client" : "Replica", mixed.in_flight);
    print_ratio(options, what, measure_of(cluster, mixed, caller), measure_of(cluster, options.plan, caller), "calls/s",
                caller == Caller::client ? "; aim: at least 0.9" : "");
  }
}

void compare_with_limit(const RatioOptions& options, const std::string& what, const LoadPlan& plan,
                        unsigned round_trip_us, std::string_view aim) {
  LoadedCluster replicas({.folder = options.folder, .store = "stateless", .round_trip_us = round_trip_us});
  LoadedCluster limit({.folder = options.folder, .store = "limit", .round_trip_us = round_trip_us});
  const auto figure = plan.rate > 0 ? &Sample::leader_cpu_us : &Sample::per_second;
  print_ratio(options, "Replica / limit, " + what, measure_of(replicas, plan, Caller::leader, figure),
              measure_of(limit, plan, Caller::leader, figure), plan.rate > 0 ? "µs per command" : "commands/s", aim);
}

void measure_ratios(const RatioOptions& options) {
  const auto wants = [&](std::string_view part) { return std::ranges::count(options.only, part) > 0; };
  const std::string load = fmt::format("{} in flight", options.plan.in_flight);
  if (wants("mixed")) measure_mixed_calls(options);
  if (wants("limit")) compare_with_limit(options, load, options.plan, 0, "; aim: at least 0.65");
  if (wants("delay"))
    compare_with_limit(options, load + ", round trip of 0.5 ms", options.plan, 500, "; aim: at least 0.8");
  const LoadPlan fixed{.in_flight = most_in_flight, .rate = 10'000, .keys = 0};
  if (wants("cpu"))
    compare_with_limit(options, "the leader's processor time at 10,000 per second", fixed, 0, "; aim: at most 3.2");
}

}  // namespace
}  // namespace bench::sustained

void add_ratios_bench(CLI::App& app) {
  const auto options = std::make_shared<bench::sustained::RatioOptions>();
  CLI::App* command = app.add_subcommand(
      "ratios", "Mixed calls relative to writes, and replicas relative to a model that only replicates and syncs");
  add_setting(command, "--only", options->only, "Run only these parts")
      ->delimiter(',')
      ->check(CLI::IsMember(options->only));
  add_runs_flag(command, options->runs, "rounds");
  add_setting(command, "--seconds", options->plan.seconds, "Seconds per load")->check(CLI::Range(0.05, 3600.0));
  add_setting(command, "--warm-up", options->warm_up, "Seconds per load before the first round")
      ->check(CLI::Range(0.05, 3600.0));
  add_setting(command, "--in-flight", options->plan.in_flight, "Calls in flight")
      ->check(CLI::Range(std::size_t{1}, bench::sustained::most_in_flight));
  add_setting(command, "--read-share", options->read_share, "Share of linearizable reads in the mixed calls")
      ->check(CLI::Range(0.0, 1.0));
  add_folder_flag(command, options->folder);
  command->callback([options] {
    bench::end_on_signals();
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    bench::sustained::measure_ratios(*options);
  });
}
