#include "keel-bench/snapshot.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <thread>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/keelkv_servers.hpp"
#include "keel-bench/machine.hpp"
#include "keel-bench/stats.hpp"

namespace bench {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

namespace {

constexpr std::size_t record_overhead = 27;  // bytes of a small key in a snapshot, in addition to its value
constexpr std::size_t changed_keys = 10'000;
constexpr double no_limit = 3600;  // seconds
constexpr auto longest_step = 10min;
constexpr int write_attempts = 10;

// Three nodes with a state that was written once; a load then changes a small part of it.
class LoadedServers {
 public:
  LoadedServers(const std::filesystem::path& folder, std::size_t value, std::vector<std::string> flags = {})
      : servers_(folder, {.flags = std::move(flags)}), value_(value) {}

  // Writes each key once.
  void write_state(std::uint64_t keys) { write(keys, keys, true); }
  // Writes at least this number of commands to a few keys.
  void write_history(std::uint64_t commands) { write(changed_keys, commands, false); }

  // Writes for some seconds, or until `over`. Calls `begin` after the warm-up.
  Sample measure(double seconds, const Edge& begin = [] {}, const Over& over = {}) {
    const Load load{.value = value_, .keys = changed_keys, .seconds = seconds};
    return servers_.load(load, begin, [] {}, over).sample();
  }

  void find_leader() { servers_.find_leader(); }
  [[nodiscard]] std::size_t leader() const { return servers_.leader(); }
  [[nodiscard]] std::size_t follower() const { return (servers_.leader() + 1) % Replicas::count; }
  [[nodiscard]] pid_t process(std::size_t node) const { return servers_.processes()[node]; }

  // The node may be loading the leader's.
  void save_snapshot(std::size_t node) {
    for (;;) {
      const auto saved = ask(node, {"SAVE"});
      if (saved.kind != keelkv::RespAnswer::Kind::error) return;
      if (!saved.text.starts_with("LOADING")) throw std::runtime_error(saved.text);
      std::this_thread::sleep_for(10ms);
    }
  }
  // A field of INFO that is a number.
  std::uint64_t field(std::size_t node, const std::string& name) {
    const auto info = ask(node, {"INFO"});
    const std::size_t at = info.text.find("\n" + name + ":");
    if (at == std::string::npos) throw std::runtime_error("INFO has no field " + name);
    return std::strtoull(info.text.c_str() + at + name.size() + 2, nullptr, 10);
  }

  void kill(std::size_t node) { servers_.kill(node); }
  // Starts a node and returns the seconds until it serves and has applied all that is committed now.
  double start_again(std::size_t node) {
    const auto committed = field(leader(), "raft_commit");
    const auto began = Clock::now();
    servers_.start_again(node);
    while (Clock::now() < began + longest_step) {
      value_or_throw(check_interrupt());
      if (field(node, "loading") == 0 && field(node, "raft_applied") >= committed) return seconds_since(began);
      std::this_thread::sleep_for(10ms);
    }
    throw std::runtime_error(fmt::format("node {} did not catch up", node + 1));
  }

  // Kills all nodes and starts them again. Returns the seconds until a write is acknowledged.
  double restart_all() {
    for (std::size_t node = 0; node < Replicas::count; ++node)
      kill(node);
    const auto began = Clock::now();
    for (std::size_t node = 0; node < Replicas::count; ++node)
      servers_.start_again(node);
    find_leader();
    for (const auto writer = servers_.writer_to(leader()); !writer->put("restarted", "yes", 10s);) {  // LOADING
      value_or_throw(check_interrupt());
      if (Clock::now() > began + longest_step) throw std::runtime_error("no write after the restart");
      std::this_thread::sleep_for(10ms);
    }
    return seconds_since(began);
  }

 private:
  // A busy machine causes elections, and writes fail meanwhile. Then all are repeated, so that no key is missing.
  void write(std::size_t keys, std::uint64_t commands, bool in_order) {
    const Load load{
        .pipeline = 16, .value = value_, .keys = keys, .in_order = in_order, .warm_up = 0, .seconds = no_limit};
    const std::uint64_t under_way = load.clients * load.pipeline;  // all before these are answered
    for (int attempt = 1;; ++attempt) {
      const auto result =
          servers_.load(load, [] {}, [] {}, [&](std::uint64_t answered) { return answered >= commands + under_way; });
      if (result.failures == 0) return;
      if (attempt == write_attempts) throw std::runtime_error("a write failed: " + result.first_failure);
      fmt::print(stderr, "snapshot: writing again after {}\n", result.first_failure);
      find_leader();
    }
  }

  keelkv::RespAnswer ask(std::size_t node, const std::vector<std::string>& command) {
    keelkv::RespClient client;
    value_or_throw(client.connect(demo::localhost, servers_.port(node), 10s));
    auto answer = client.call(command, longest_step);
    if (!answer)
      throw std::runtime_error(fmt::format("{} on node {}: {}", command[0], node + 1, answer.error().message));
    return std::move(*answer);
  }

  KeelkvServers servers_;
  std::size_t value_;
};

struct SnapshotFigures {
  std::vector<double> slower;  // p99 during the snapshot, relative to the usual
  std::vector<double> throughput;
  std::vector<double> extra_mib;
  std::vector<double> seconds;
};

// The second snapshot makes the leader drop the log before the first. So the node that was away needs a snapshot.
void take_and_send(LoadedServers& servers, std::size_t away) {
  servers.save_snapshot(servers.leader());
  servers.save_snapshot(servers.leader());
  servers.start_again(away);
}

void measure_transfer(LoadedServers& servers, const SnapshotPlan& plan, Row& usual, Row& meanwhile,
                      SnapshotFigures& figures) {
  servers.find_leader();
  const auto before = servers.measure(plan.seconds);
  const std::size_t away = servers.follower();
  servers.kill(away);
  const pid_t leader = servers.process(servers.leader());
  const double memory = memory_of(leader).now;
  forget_peak(leader);

  std::atomic<bool> has_begun = false;
  std::atomic<bool> is_over = false;
  // Not the other way round: a node ends with the thread that has started it.
  auto load = std::async(std::launch::async, [&] {
    return servers.measure(no_limit, [&] { has_begun = true; }, [&](std::uint64_t) { return is_over.load(); });
  });
  while (!has_begun && load.wait_for(1ms) != std::future_status::ready) {
  }
  const auto began = Clock::now();
  try {
    take_and_send(servers, away);
  } catch (...) {
    is_over = true;  // the future waits for the load
    throw;
  }
  is_over = true;
  const auto during = load.get();
  usual.add(before);
  meanwhile.add(during);
  figures.slower.push_back(*during.p99_us / *before.p99_us);
  figures.throughput.push_back(during.per_second / before.per_second);
  figures.extra_mib.push_back(memory_of(leader).peak - memory);
  figures.seconds.push_back(seconds_since(began));
}

void measure_state(const SnapshotPlan& plan, const std::filesystem::path& parent, Report& report) {
  LoadedServers servers(parent, plan.value);
  const std::uint64_t keys = (plan.mebibytes << 20) / (plan.value + record_overhead);
  fmt::print(stderr, "snapshot: writing {} keys\n", keys);
  servers.write_state(keys);

  const std::string size = fmt::format("{} MiB", plan.mebibytes);
  Row usual{.who = "keelkv, state of " + size, .load = "64 clients", .median = {}, .runs = {}};
  Row meanwhile{.who = usual.who, .load = "64 clients, snapshot", .median = {}, .runs = {}};
  SnapshotFigures figures;
  std::vector<double> loading;
  std::vector<double> loading_cpu;
  for (int run = 1; run <= plan.runs; ++run) {
    measure_transfer(servers, plan, usual, meanwhile, figures);
    const std::size_t node = servers.follower();
    servers.save_snapshot(node);
    servers.kill(node);
    loading.push_back(servers.start_again(node));
    loading_cpu.push_back(cpu_of({servers.process(node)}).all());
    fmt::print(stderr, "snapshot {} of {}: {:.1f} s, p99 {:.2f} times the usual, {:.0f} MiB more; loaded in {:.1f} s\n",
               run, plan.runs, figures.seconds.back(), figures.slower.back(), figures.extra_mib.back(), loading.back());
  }
  report.rows.push_back(std::move(usual));
  report.rows.push_back(std::move(meanwhile));
  const auto add = [&](const std::string& what, const std::vector<double>& values, const std::string& wanted) {
    report.ratios.push_back({what, median(values).value_or(0), wanted});
  };
  add("p99 while a snapshot is taken, sent and installed / usual", figures.slower, "aim: at most 2");
  add("throughput meanwhile / usual", figures.throughput, "");
  add("leader's additional memory meanwhile, MiB", figures.extra_mib, "aim: at most 64");
  add("seconds to take, send and install " + size, figures.seconds, "");
  add("seconds to start with a state of " + size, loading, "aim: at most 10 for 1024 MiB");
  add("CPU time of that, seconds", loading_cpu, "");
}

// All nodes' memory after a snapshot, in MiB.
double memory_of_all(LoadedServers& servers) {
  double sum = 0;
  for (std::size_t node = 0; node < Replicas::count; ++node) {
    servers.save_snapshot(node);
    sum += memory_of(servers.process(node)).now;
  }
  return sum;
}

// The cache of log entries is small, so that it is full from the beginning: only what grows later shows.
void measure_history(const SnapshotPlan& plan, const std::filesystem::path& parent, Report& report) {
  LoadedServers servers(parent, plan.value, {"--log-cache", "4mb"});
  fmt::print(stderr, "snapshot: writing {} commands\n", plan.commands);
  std::uint64_t written = 0;
  for (std::uint64_t next = std::min<std::uint64_t>(100'000, plan.commands); written < plan.commands;
       next = std::min(10 * next, plan.commands)) {
    servers.write_history(next - written);
    written = next;
    const auto memory = memory_of_all(servers);
    report.ratios.push_back(
        {fmt::format("memory of a node after {} commands, MiB", written), memory / Replicas::count, "aim: flat"});
  }
  std::vector<double> restarts;
  for (int run = 0; run < plan.runs; ++run) {
    servers.kill(servers.follower());
    restarts.push_back(servers.start_again(servers.follower()));
  }
  report.ratios.push_back({fmt::format("seconds to restart after {} commands", plan.commands),
                           median(restarts).value_or(0), "aim: at most 2"});
  // So that there is a log to apply after the last snapshot.
  servers.write_history(plan.commands / 20);
  report.ratios.push_back({"seconds from a restart of all nodes to the first write", servers.restart_all(), ""});
}

}  // namespace

void measure_snapshots(const SnapshotPlan& plan, const std::filesystem::path& folder, Report& report) {
  measure_state(plan, folder, report);
  measure_history(plan, folder, report);
}

}  // namespace bench
