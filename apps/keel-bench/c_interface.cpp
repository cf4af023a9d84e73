// Measures the C interface relative to Replica. Two clusters of three durable replicas run in this process, and take
// turns under the same load: callbacks for one thread that keeps a number of commands in flight on the leader.
#include <array>
#include <memory>

#include <fmt/format.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/c_cluster.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/stats.hpp"
#include "keel/base/json.hpp"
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

// Its machine is like that of CCluster.
class CppCluster {
 public:
  explicit CppCluster(const std::string& folder) : site_(folder) {
    for (const auto& [id, address] : site_.members()) {
      keel::ReplicaOptions options{
          .cluster = "bench", .id = id, .members = site_.members(), .directory = site_.directory(id)};
      options.start = keel::Start::new_cluster;
      options.log_levels = keel::LogLevel::error;
      replicas_.push_back(value_of(keel::Replica::open(options, machines_.at(id - 1))));
    }
  }
  void find_leader() {
    value_of(replicas_.at(leader_).submit("").get());
    leader_ = value_of(replicas_.at(leader_).status().get()).raft.leader.value() - 1;
  }
  void submit(std::string_view command) {
    replicas_.at(leader_).submit(
        command, {}, [this](const keel::Result<keel::Applied>& result) { answers_.add(result.has_value()); });
  }
  std::size_t wait() { return answers_.wait(); }

 private:
  struct Stateless final : keel::SimpleMachine {
    keel::Reply execute(const keel::Command&) override { return {}; }
    std::optional<std::string> save() const override { return ""; }
    bool load(std::string_view) override { return true; }
  };

  Site site_;
  Answers answers_;
  std::array<Stateless, 3> machines_;
  std::vector<keel::Replica> replicas_;
  std::size_t leader_ = 0;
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
  CppCluster cpp(options.folder);
  CCluster c(options.folder);
  rate_of(cpp, 256, options.seconds, command);  // fills the caches of the logs
  rate_of(c, 256, options.seconds, command);
  for (const std::size_t in_flight : options.in_flight) {
    const auto share = [&](auto& cluster) {
      return rate_of(cluster, in_flight, options.seconds / slices, command) / slices;
    };
    double cpp_rate = 0;
    double c_rate = 0;
    for (int slice = 0; slice < slices; ++slice) {
      if (slice % 2 == 0) cpp_rate += share(cpp);
      c_rate += share(c);
      if (slice % 2 == 1) cpp_rate += share(cpp);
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
  c->add_option("--in-flight", options->in_flight, "Commands in flight, one result for each number")
      ->delimiter(',')
      ->check(CLI::Range(1, 10000))
      ->capture_default_str();
  c->add_option("--seconds", options->seconds, "Seconds per run")->check(CLI::PositiveNumber)->capture_default_str();
  c->add_option("--payload", options->payload, "Bytes per command")->capture_default_str();
  c->add_option("--runs", options->runs, "Number of rounds, each with new clusters; the median is reported")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  c->add_option("--folder", options->folder, "Directory for the data, on a disk; default: a temporary directory")
      ->type_name("DIR");
  c->add_flag("--json", options->json, "Print one JSON object per line");
  c->callback([options] {
    bench::end_on_signals();
    bench::c_interface::measure(*options);
  });
}
