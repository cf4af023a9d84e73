// Measures the Python package beside the C interface. Two clusters of three durable replicas take turns. Each replica
// has a process of its own, as in production: within one process, those in Python would share a GIL.
#include <dlfcn.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <sstream>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keel-bench/bench.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/replicas.hpp"
#include "keel-bench/row.hpp"
#include "keel-bench/stats.hpp"

namespace bench::python {
namespace {

struct Options {
  double seconds = 2;
  std::size_t payload = 256;
  int runs = 5;
  std::string folder;
  std::string interpreter = "/usr/bin/python3";
  std::filesystem::path checkout = ".";
  bool json = false;
};

// Runs python_load.py as member 1, which starts the other two.
class PythonLoad {
 public:
  PythonLoad(const Options& options, const Cluster& cluster) : process_(command_of(options, cluster)) {}
  ~PythonLoad() { process_.finish(); }  // so that the other two have ended as well
  PythonLoad(const PythonLoad&) = delete;
  PythonLoad& operator=(const PythonLoad&) = delete;

  Sample run(std::string_view way, std::size_t in_flight, double seconds) {
    process_.say(fmt::format("{} {} {}\n", way, in_flight, seconds));
    Sample sample;
    if (!(std::istringstream(process_.hear("", seconds + 120)) >> sample.per_second >> sample.p50_us.emplace()))
      throw std::runtime_error("the load in Python has failed; see its output above");
    return sample;
  }

 private:
  static std::vector<std::string> command_of(const Options& options, const Cluster& cluster) {
    Dl_info library{};
    ::dladdr(keel_version(), &library);  // the text is a constant in the library
    std::vector<std::string> words{"env",
                                   fmt::format("KEEL_LIBRARY={}", library.dli_fname),
                                   "PYTHONPATH=" + (options.checkout / "python").string(),
                                   options.interpreter,
                                   "-B",
                                   options.checkout / python_load,
                                   std::to_string(options.payload),
                                   "1"};
    for (const Seat& seat : cluster.local_seats())
      words.insert(words.end(), {seat.addresses().at(seat.id), seat.data});
    return words;
  }

  Process process_;
};

// One blocking call after the other.
Sample lone_commands(const std::function<void()>& call, double seconds) {
  LoadResult result;
  for (const auto began = std::chrono::steady_clock::now(); result.seconds < seconds; ++result.answered) {
    result.latency.add(static_cast<std::int64_t>(seconds_of(call) * 1e9));
    result.seconds = seconds_since(began);
  }
  return result.sample();
}

struct Series {
  std::string_view who;
  std::size_t in_flight;
  std::string_view way;  // of python_load.py; empty for C
  Row slices = {};
};

// Short slices in turn, so that all see the same machine.
void run_round(const Options& options, std::vector<Series>& all) {
  constexpr int slices = 5;
  const std::string command(options.payload, 'x');
  const Cluster c_cluster({.folder = options.folder, .server = Server::c_replica, .local = 1});
  const Cluster python_cluster({.folder = options.folder, .local = 3});
  CReplicas c(c_cluster.local_seats());
  PythonLoad python(options, python_cluster);
  const auto run = [&](const Series& series, double seconds) {
    if (!series.way.empty()) return python.run(series.way, series.in_flight, seconds);
    if (series.in_flight == 1) return lone_commands(c.blocking_to_leader(command), seconds);
    Sample sample;
    sample.per_second = rate_of(c.to_leader(command), series.in_flight, seconds);
    return sample;
  };
  for (const Series& series : all) {
    if (series.in_flight > 1) run(series, options.seconds);  // fills the caches of the logs
  }
  for (int slice = 0; slice < slices; ++slice) {
    for (Series& series : all)
      series.slices.add(run(series, options.seconds / slices));
  }
}

void print(const Series& series, const Series& lone_c, bool json) {
  const Row& row = series.slices;
  const double rate = row.median.per_second;
  const double latency = row.median.p50_us.value_or(0);
  std::vector<double> ratios(row.runs.size());
  std::ranges::transform(row.runs, lone_c.slices.runs, ratios.begin(),
                         [](const Sample& own, const Sample& c) { return own.p50_us.value_or(0) / *c.p50_us; });
  const double ratio = median(ratios).value_or(0);
  const bool is_python = !series.way.empty();
  if (json) {
    keel::JsonObject line;
    line.add("bench", series.who).add("in_flight", series.in_flight).add("per_second", rate);
    if (latency > 0) line.add("median_us", latency);
    if (is_python && series.in_flight == 1) line.add("latency_ratio", ratio);
    return fmt::print("{}\n", line.add("min", row.least).add("max", row.most).text());
  }
  std::string more = is_python ? "; aim: at least 20000" : "";
  if (series.in_flight == 1) more = fmt::format("; median {:.0f} µs", latency);
  if (series.in_flight == 1 && is_python) more += fmt::format(", {:.2f} times that of C; aim: at most 1.5", ratio);
  fmt::print("{:<16} {:>3} in flight: {:>6.0f} commands/s (min {:.0f}, max {:.0f}){}\n", series.who, series.in_flight,
             rate, row.least, row.most, more);
}

void measure(const Options& options) {
  if (!std::filesystem::exists(options.checkout / python_load))
    throw std::runtime_error(
        fmt::format("{} is not a checkout of Keel: name one with --checkout", options.checkout.string()));
  std::vector<Series> all{{"C", 1, ""},
                          {"Python", 1, "blocking"},
                          {"Python, asyncio", 1, "asyncio"},
                          {"C", 256, ""},
                          {"Python, asyncio", 256, "asyncio"}};
  for (int round = 0; round < options.runs; ++round)
    run_round(options, all);
  for (const Series& series : all)
    print(series, all.front(), options.json);
}

}  // namespace
}  // namespace bench::python

void add_python_bench(CLI::App& app) {
  auto options = std::make_shared<bench::python::Options>();
  CLI::App* python = app.add_subcommand("python", "The Python package beside the C interface, in alternating slices");
  add_setting(python, "--seconds", options->seconds, "Seconds per run")->check(CLI::PositiveNumber);
  add_setting(python, "--payload", options->payload, "Bytes per command");
  add_runs_flag(python, options->runs, "rounds, each with new clusters");
  add_folder_flag(python, options->folder);
  add_setting(python, "--python", options->interpreter, "The interpreter")->type_name("FILE");
  python
      ->add_option("--checkout", options->checkout, "Keel's sources, with the package; default: the current directory")
      ->type_name("DIR");
  python->add_flag("--json", options->json, "Print one JSON object per line");
  python->callback([options] {
    bench::end_on_signals();
    bench::python::measure(*options);
  });
}
