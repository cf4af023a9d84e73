// Measures the speed of the simulator: random runs of one simulated minute each, without trace sinks, in one thread.
#include <algorithm>
#include <cstdlib>
#include <memory>
#include <vector>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keel-bench/bench.hpp"
#include "keel-bench/machine.hpp"
#include "keel-bench/stats.hpp"
#include "keel/sim/random_run.hpp"

namespace {

using namespace keel::sim;

struct SimOptions {
  std::uint64_t seeds = 50;
  int runs = 5;
  bool json = false;
};

struct SimFigures {
  double per_second;  // simulated seconds per second of CPU time
  double steps;       // events per second of CPU time
};

SimFigures run_once(const SimOptions& options, const Profile& profile) {
  double simulated = 0;
  double steps = 0;
  const double start = bench::cpu_seconds();
  for (std::uint64_t seed = 1; seed <= options.seeds; ++seed) {
    const RunReport report = run_seed(seed, profile);
    if (report.failed) {
      fmt::print(stderr, "seed {} failed: {}\n", seed, report.text);
      std::exit(1);
    }
    simulated += std::chrono::duration<double>(report.simulated).count();
    steps += static_cast<double>(report.steps);
  }
  const double seconds = bench::cpu_seconds() - start;
  return {simulated / seconds, steps / seconds};
}

void measure(const SimOptions& options, std::size_t nodes, bool faults) {
  const Profile& storm = *find_profile("storm");
  const Profile profile{.name = faults ? "all faults" : "no faults",
                        .about = "",
                        .min_nodes = nodes,
                        .max_nodes = nodes,
                        .faults = faults ? storm.faults : Fault::none};
  const auto figures = bench::sorted_runs(options.runs, [&] { return run_once(options, profile); });
  const SimFigures& median = figures[figures.size() / 2];
  if (options.json) {
    fmt::print("{}\n", keel::JsonObject()
                           .add("bench", "sim")
                           .add("nodes", nodes)
                           .add("faults", faults)
                           .add("seeds", options.seeds)
                           .add("runs", options.runs)
                           .add("median_per_second", median.per_second)
                           .add("min", figures.front().per_second)
                           .add("max", figures.back().per_second)
                           .add("steps_per_second", median.steps)
                           .text());
  } else {
    fmt::print(
        "sim, {} nodes, {:<10}: {:>6.0f} simulated seconds per second of CPU time (min {:.0f}, max {:.0f}, {} runs of "
        "{} seeds), {:.0f} events per second\n",
        nodes, profile.name, median.per_second, figures.front().per_second, figures.back().per_second, options.runs,
        options.seeds, median.steps);
  }
  std::fflush(stdout);
}

}  // namespace

void add_sim_bench(CLI::App& app) {
  auto options = std::make_shared<SimOptions>();
  CLI::App* sim = app.add_subcommand("sim", "Random runs in the simulator with load, with and without faults");
  add_setting(sim, "--seeds", options->seeds, "Seeds per run, with one simulated minute each")
      ->check(CLI::PositiveNumber);
  add_runs_flag(sim, options->runs);
  sim->add_flag("--json", options->json, "Print one JSON object per line");
  sim->callback([options] {
    for (const std::size_t nodes : {3u, 5u}) {
      for (const bool faults : {false, true})
        measure(*options, nodes, faults);
    }
  });
}
