// Measures the Python package beside the C interface. Two clusters of three durable replicas take turns. Each replica
// has a process of its own, as in production: within one process, those in Python would share a GIL.
#include <dlfcn.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <sstream>

#include <fmt/format.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/c_cluster.hpp"
#include "keel-bench/stats.hpp"
#include "keel/base/json.hpp"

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

struct Slice {
  double per_second = 0;
  double median_us = 0;
};

// Runs python_load.py, and talks to it over its standard input and output.
class PythonCluster {
 public:
  explicit PythonCluster(const Options& options) : site_(options.folder) {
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
    for (const auto& [id, address] : site_.members())
      words.insert(words.end(), {address, site_.directory(id)});
    start(words);
  }
  ~PythonCluster() {
    ::close(socket_);
    ::waitpid(process_, nullptr, 0);
  }
  PythonCluster(const PythonCluster&) = delete;
  PythonCluster& operator=(const PythonCluster&) = delete;

  [[nodiscard]] Slice run(std::string_view way, std::size_t in_flight, double seconds) const {
    c_interface::value_of(check_interrupt());
    const std::string request = fmt::format("{} {} {}\n", way, in_flight, seconds);
    ::send(socket_, request.data(), request.size(), MSG_NOSIGNAL);
    std::string line;
    for (char next = 0; ::read(socket_, &next, 1) == 1 && next != '\n';)
      line += next;
    Slice slice;
    if (!(std::istringstream(line) >> slice.per_second >> slice.median_us))
      throw std::runtime_error("the load in Python has failed; see its output above");
    return slice;
  }

 private:
  void start(std::vector<std::string>& words) {
    std::vector<char*> arguments;
    arguments.reserve(words.size() + 1);
    for (std::string& word : words)
      arguments.push_back(word.data());
    arguments.push_back(nullptr);
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
      throw std::runtime_error("cannot open a pair of sockets");
    posix_spawn_file_actions_t actions;
    ::posix_spawn_file_actions_init(&actions);
    ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDIN_FILENO);
    ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    const int error = ::posix_spawnp(&process_, arguments[0], &actions, nullptr, arguments.data(), environ);
    ::posix_spawn_file_actions_destroy(&actions);
    ::close(ends[1]);
    socket_ = ends[0];
    if (error == 0) return;
    ::close(socket_);
    throw std::runtime_error("cannot start a process for Python");
  }

  c_interface::Site site_;
  int socket_ = -1;
  pid_t process_ = 0;
};

// One blocking call after the other.
Slice lone_commands(c_interface::CCluster& cluster, double seconds, std::string_view command) {
  using Clock = std::chrono::steady_clock;
  const auto seconds_since = [](Clock::time_point then) {
    return std::chrono::duration<double>(Clock::now() - then).count();
  };
  cluster.find_leader();
  std::vector<double> times;
  const auto began = Clock::now();
  do {
    const auto sent = Clock::now();
    cluster.submit_and_wait(command);
    times.push_back(seconds_since(sent) * 1e6);
  } while (seconds_since(began) < seconds);
  return {static_cast<double>(times.size()) / seconds_since(began), median(times).value_or(0)};
}

struct Series {
  std::string_view who;
  std::size_t in_flight;
  std::string_view way;  // of python_load.py; empty for C
  std::vector<double> rates = {};
  std::vector<double> latencies = {};
};

// Short slices in turn, so that all see the same machine.
void run_round(const Options& options, std::vector<Series>& all) {
  constexpr int slices = 5;
  const std::string command(options.payload, 'x');
  c_interface::CCluster c(options.folder, c_interface::Processes::three);
  const PythonCluster python(options);
  const auto run = [&](const Series& series, double seconds) -> Slice {
    if (!series.way.empty()) return python.run(series.way, series.in_flight, seconds);
    if (series.in_flight == 1) return lone_commands(c, seconds, command);
    return {c_interface::rate_of(c, series.in_flight, seconds, command)};
  };
  for (const Series& series : all) {
    if (series.in_flight > 1) run(series, options.seconds);  // fills the caches of the logs
  }
  for (int slice = 0; slice < slices; ++slice) {
    for (Series& series : all) {
      const Slice measured = run(series, options.seconds / slices);
      series.rates.push_back(measured.per_second);
      series.latencies.push_back(measured.median_us);
    }
  }
}

void print(const Series& series, const Series& lone_c, bool json) {
  const double rate = median(series.rates).value_or(0);
  const double latency = median(series.latencies).value_or(0);
  const auto [least, most] = std::ranges::minmax(series.rates);
  std::vector<double> ratios(series.latencies.size());
  std::ranges::transform(series.latencies, lone_c.latencies, ratios.begin(), std::divides());
  const double ratio = median(ratios).value_or(0);
  const bool is_python = !series.way.empty();
  if (json) {
    keel::JsonObject line;
    line.add("bench", series.who).add("in_flight", series.in_flight).add("per_second", rate);
    if (latency > 0) line.add("median_us", latency);
    if (is_python && series.in_flight == 1) line.add("latency_ratio", ratio);
    return fmt::print("{}\n", line.add("min", least).add("max", most).text());
  }
  std::string more = is_python ? "; aim: at least 20000" : "";
  if (series.in_flight == 1) more = fmt::format("; median {:.0f} µs", latency);
  if (series.in_flight == 1 && is_python) more += fmt::format(", {:.2f} times that of C; aim: at most 1.5", ratio);
  fmt::print("{:<16} {:>3} in flight: {:>6.0f} commands/s (min {:.0f}, max {:.0f}){}\n", series.who, series.in_flight,
             rate, least, most, more);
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
  python->add_option("--seconds", options->seconds, "Seconds per run")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  python->add_option("--payload", options->payload, "Bytes per command")->capture_default_str();
  python->add_option("--runs", options->runs, "Number of rounds, each with new clusters; the median is reported")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  python->add_option("--folder", options->folder, "Directory for the data, on a disk; default: a temporary directory")
      ->type_name("DIR");
  python->add_option("--python", options->interpreter, "The interpreter")->type_name("FILE")->capture_default_str();
  python
      ->add_option("--checkout", options->checkout, "Keel's sources, with the package; default: the current directory")
      ->type_name("DIR");
  python->add_flag("--json", options->json, "Print one JSON object per line");
  python->callback([options] {
    bench::end_on_signals();
    bench::python::measure(*options);
  });
}
