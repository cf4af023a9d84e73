#include "keel-bench/rounds.hpp"

#include <algorithm>
#include <set>
#include <stdexcept>

#include <fmt/format.h>

#include "keel-bench/machine.hpp"
#include "keel-bench/report.hpp"
#include "keel-bench/row.hpp"
#include "keel-bench/servers.hpp"

namespace bench {
namespace {

struct Snapshot {
  CpuTime servers;
  double client = 0;
  double machine = 0;

  static Snapshot take(const Servers& servers) { return {cpu_of(servers.processes()), own_cpu(), busy_cpu()}; }
};

// Runs a load on started servers and measures throughput, latency and CPU time.
Sample measure(Servers& servers, const Load& load) {
  Snapshot before;
  Snapshot after;
  const auto result =
      servers.load(load, [&] { before = Snapshot::take(servers); }, [&] { after = Snapshot::take(servers); });
  if (result.answered == 0) throw std::runtime_error("no command succeeded; first error: " + result.first_failure);
  const auto answered = static_cast<double>(result.answered);
  const auto each = [&](double seconds) { return seconds * 1e6 / answered; };
  const double all_servers = after.servers.all() - before.servers.all();
  const double client = after.client - before.client;
  const double others = after.machine - before.machine - all_servers - client;

  Sample sample = result.sample();
  sample.cpu_us = each(all_servers);
  sample.kernel_us = each(after.servers.kernel - before.servers.kernel);
  sample.client_cpu_us = each(client);
  sample.other_load = std::max(0.0, others) / (result.seconds * cores());
  return sample;
}

void run_one(const Plan& plan, Servers& servers, const std::string& round, Report& report) {
  // Creates the keys and fills the caches: with the default load, as in a server that has run for long.
  Load warm_up = plan.loads.front().load;
  warm_up.clients = 64;
  warm_up.pipeline = warm_up.value <= 4096 ? 16 : 1;
  warm_up.seconds = 4 * warm_up.warm_up;
  servers.load(warm_up, [] {}, [] {});
  for (const NamedLoad& load : plan.loads) {
    const Sample sample = measure(servers, load.load);
    fmt::print(stderr, "{}: {}, {}: {} commands/s\n", round, plan.contender.name, load.name,
               grouped(sample.per_second));
    add_run(report, plan.contender.name, load.name, sample);
  }
}

void add_ratio(std::vector<Ratio>& ratios, const std::string& what, const Row* ours, const Row* theirs,
               std::optional<double> (*figure)(const Sample&), const std::string& wanted) {
  if (ours == nullptr || theirs == nullptr) return;
  const auto mine = figure(ours->median);
  const auto other = figure(theirs->median);
  if (mine && other && *other > 0) ratios.push_back({what, *mine / *other, wanted});
}

std::optional<double> rate(const Sample& sample) { return sample.per_second; }
std::optional<double> p99(const Sample& sample) { return sample.p99_us; }
std::optional<double> cpu(const Sample& sample) { return sample.cpu_us; }

bool has_failed(const Report& report, const std::string& who) {
  return std::ranges::any_of(report.rows, [&](const Row& row) { return row.who == who && row.median.failures > 0; });
}

// The row with the highest throughput among those with 64 clients and no pipelining.
const Row* best_of(const Report& report, const std::string& who) {
  const Row* best = nullptr;
  for (const Row& row : report.rows) {
    if (row.who != who || !row.load.starts_with("64 clients") || row.load.contains("-P")) continue;
    if (best == nullptr || row.median.per_second > best->median.per_second) best = &row;
  }
  return best;
}

}  // namespace

void run_rounds(const std::vector<Plan>& plans, int rounds, const std::filesystem::path& folder, Report& report) {
  for (int round = 1; round <= rounds; ++round) {
    const std::string name = fmt::format("round {} of {}", round, rounds);
    for (const Plan& plan : plans)
      plan.contender.run(folder, false, [&](Servers& servers) { run_one(plan, servers, name, report); });
  }
}

void add_rate_ratio(std::vector<Ratio>& ratios, const std::string& what, const Row* ours, const Row* theirs,
                    const std::string& wanted) {
  const auto counts = [](const Row* row) { return row != nullptr && row->median.failures == 0; };
  if (counts(ours) && counts(theirs)) add_ratio(ratios, what, ours, theirs, rate, wanted);
}

void compare_builds(Report& report) {
  for (const Row& row : report.rows) {
    add_rate_ratio(report.ratios, fmt::format("{}, {} / other build", row.who, row.load), &row,
                   find(report, of_other_build(row.who), row.load), "");
  }
}

std::vector<Ratio> ratios_of(const Report& report) {
  if (has_failed(report, "keelkv")) return {};
  std::vector<Ratio> ratios;
  const Row* const ours = find(report, "keelkv", "64 clients");
  const Row* const piped = find(report, "keelkv", "64 clients, -P 16");
  if (const Row* const etcd = best_of(report, "etcd"); etcd != nullptr && !has_failed(report, "etcd")) {
    const std::string with = " (" + etcd->load + ")";
    add_ratio(ratios, "keelkv 64 clients / etcd" + with, ours, etcd, rate, "floor: at least 5; aim: 10");
    add_ratio(ratios, "keelkv -P 16 / etcd" + with, piped, etcd, rate, "floor: at least 15");
    add_ratio(ratios, "p99: keelkv 64 clients / etcd" + with, ours, etcd, p99, "floor: at most 0.33; aim: 0.25");
    add_ratio(ratios, "CPU time: keelkv 64 clients / etcd" + with, ours, etcd, cpu, "");
  }
  for (const std::string redis : {"redis, 3 synced copies", "redis, appendfsync always", "redis, in memory"}) {
    if (has_failed(report, redis)) continue;
    const bool has_aim = redis.ends_with("copies");
    add_ratio(ratios, "keelkv / " + redis + ", 64 clients", ours, find(report, redis, "64 clients"), rate,
              has_aim ? "aim: at least 1.0" : "");
    add_ratio(ratios, "keelkv / " + redis + ", -P 16", piped, find(report, redis, "64 clients, -P 16"), rate,
              has_aim ? "aim: at least 1.3" : "");
  }
  return ratios;
}

std::vector<NamedLoad> read_loads(Load load, bool has_leases) {
  load.clients = 64;
  load.keys = 200;  // so few that the writes reach all of them
  std::vector<NamedLoad> loads{{"64 clients, writes", load}};
  load.calls = Calls::read_local;
  loads.push_back({"64 clients, local reads", load});
  load.calls = Calls::read_lease;
  if (has_leases) loads.push_back({"64 clients, lease reads", load});
  load.calls = Calls::read_linearizable;
  loads.push_back({"64 clients, linearizable reads", load});
  return loads;
}

std::vector<Ratio> read_ratios_of(const Report& report) {
  if (has_failed(report, "keelkv")) return {};
  std::vector<Ratio> ratios;
  const Row* const local = find(report, "keelkv", "64 clients, local reads");
  const Row* const lease = find(report, "keelkv", "64 clients, lease reads");
  const Row* const linearizable = find(report, "keelkv", "64 clients, linearizable reads");
  add_ratio(ratios, "keelkv: reads under a lease / local reads", lease, local, rate, "floor: at least 0.8");
  add_ratio(ratios, "keelkv: linearizable reads / local reads", linearizable, local, rate, "floor: at least 0.5");
  if (has_failed(report, "etcd")) return ratios;
  add_ratio(ratios, "linearizable reads: keelkv / etcd", linearizable,
            find(report, "etcd", "64 clients, linearizable reads"), rate, "");
  add_ratio(ratios, "local reads: keelkv / etcd (serializable)", local, find(report, "etcd", "64 clients, local reads"),
            rate, "");
  return ratios;
}

void note_failures(Report& report) {
  std::set<std::string> failed;
  for (const Row& row : report.rows) {
    if (row.median.failures > 0) failed.insert(row.who);
  }
  for (const std::string& who : failed)
    report.notes.push_back(who + " answered some commands with errors: its results exclude them, and it has no ratios");
}

void note_other_load(Report& report) {
  double most = 0;
  for (const Row& row : report.rows) {
    for (const Sample& run : row.runs)
      most = std::max(most, run.other_load.value_or(0));
  }
  if (most > 0.05) {
    report.notes.push_back(
        fmt::format("other processes and kernel threads used up to {:.0f} % of the machine during a run: results are "
                    "lower than on an idle machine, and ratios less reliable",
                    most * 100));
  }
}

}  // namespace bench
