// Measures the C interface relative to Replica. Two clusters of three durable replicas run in this process, and take
// turns under the same load: callbacks for one thread that keeps a number of commands in flight on the leader.
#include <map>
#include <memory>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keel-bench/bench.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/replicas.hpp"
#include "keel-bench/stats.hpp"
#include "keel/replica.hpp"

namespace bench::c_interface {
namespace {

struct Options {
  std::vector<std::size_t> in_flight = {1, 64, 256};
  double seconds = 2;
  std::size_t payload = 256;
  int runs = 5;
  std::string folder;
  bool json = false;
};

struct Rates {
  std::vector<double> cpp;
  std::vector<double> c;
  std::vector<double> ratios;
};

// Short slices, and each goes first in turn, so that both see the same machine.
void run_round(const Options& options, std::map<std::size_t, Rates>& all) {
  constexpr int slices = 10;
  const std::string command(options.payload, 'x');
  const Cluster cpp_cluster({.folder = options.folder, .local = 3});
  const Cluster c_cluster({.folder = options.folder, .local = 3});
  LocalReplicas cpp_replicas(cpp_cluster.local_seats());
  CReplicas c_replicas(c_cluster.local_seats());
  const auto cpp = [&]() -> Submit {
    return [&command, leader = &cpp_replicas.find_leader("")](Window& window) {
      leader->submit(command, {}, window.completion());
    };
  };
  const auto c = [&] { return c_replicas.to_leader(command); };
  rate_of(cpp(), 256, options.seconds);  // fills the caches of the logs
  rate_of(c(), 256, options.seconds);
  for (const std::size_t in_flight : options.in_flight) {
    const auto share = [&](const Submit& submit) {
      return rate_of(submit, in_flight, options.seconds / slices) / slices;
    };
    double cpp_rate = 0;
    double c_rate = 0;
    for (int slice = 0; slice < slices; ++slice) {
      if (slice % 2 == 0) cpp_rate += share(cpp());
      c_rate += share(c());
      if (slice % 2 == 1) cpp_rate += share(cpp());
    }
    all[in_flight].cpp.push_back(cpp_rate);
    all[in_flight].c.push_back(c_rate);
    all[in_flight].ratios.push_back(c_rate / cpp_rate);
  }
}

void measure(const Options& options) {
  std::map<std::size_t, Rates> all;
  for (int round = 0; round < options.runs; ++round)
    run_round(options, all);
  for (const auto& [in_flight, rates] : all) {
    const double cpp = median(rates.cpp).value_or(0);
    const double c = median(rates.c).value_or(0);
    const double ratio = median(rates.ratios).value_or(0);
    const auto [least, most] = std::ranges::minmax(rates.ratios);
    if (options.json) {
      keel::JsonObject line;
      line.add("bench", "c").add("in_flight", in_flight).add("per_second", c).add("replica_per_second", cpp);
      fmt::print("{}\n", line.add("ratio", ratio).add("min", least).add("max", most).text());
    } else {
      fmt::print(
          "{:>4} in flight: C {:>8.0f} commands/s, Replica {:>8.0f}; ratio {:.2f} (min {:.2f}, max {:.2f}); aim: at "
          "least 0.95\n",
          in_flight, c, cpp, ratio, least, most);
    }
  }
}

}  // namespace
}  // namespace bench::c_interface

void add_c_bench(CLI::App& app) {
  auto options = std::make_shared<bench::c_interface::Options>();
  CLI::App* c = app.add_subcommand("c", "The C interface relative to Replica, in alternating slices");
  add_setting(c, "--in-flight", options->in_flight, "Commands in flight, one result for each number")
      ->delimiter(',')
      ->check(CLI::Range(1, 10000));
  add_setting(c, "--seconds", options->seconds, "Seconds per run")->check(CLI::PositiveNumber);
  add_setting(c, "--payload", options->payload, "Bytes per command");
  add_runs_flag(c, options->runs, "rounds, each with new clusters");
  add_folder_flag(c, options->folder);
  c->add_flag("--json", options->json, "Print one JSON object per line");
  c->callback([options] {
    bench::end_on_signals();
    bench::c_interface::measure(*options);
  });
}
