// Measures whole keelkv clusters, and compares them with etcd and Redis under the same load, on the same machine, in the
// same run.
#include <cstdio>
#include <filesystem>
#include <memory>

#include <fmt/format.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/counts.hpp"
#include "keel-bench/failover.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/keelkv_servers.hpp"
#include "keel-bench/node_rounds.hpp"
#include "keel-bench/parts.hpp"
#include "keel-bench/report.hpp"
#include "keel-bench/rounds.hpp"
#include "keel-bench/snapshot.hpp"
#include "keel-bench/start.hpp"

namespace {

namespace fs = std::filesystem;
using namespace bench;

struct PeerOptions {
  Load load;
  std::vector<std::size_t> clients = {1, 64, 256};
  std::size_t pipeline = 16;
  SnapshotPlan snapshot;
  int runs = 5;
  std::string folder;
  std::string out;
  fs::path against;  // the programs of another build
  bool json = false;
};

std::string name_of(std::size_t clients) { return fmt::format("{} client{}", clients, clients == 1 ? "" : "s"); }

std::vector<NamedLoad> resp_loads(const PeerOptions& options, const std::vector<std::size_t>& clients) {
  std::vector<NamedLoad> loads;
  Load load = options.load;
  for (const std::size_t number : clients) {
    load.clients = number;
    loads.push_back({name_of(number), load});
  }
  if (options.pipeline > 1) {
    load.clients = 64;
    load.pipeline = options.pipeline;
    loads.push_back({fmt::format("64 clients, -P {}", options.pipeline), load});
  }
  return loads;
}

// Which of the two loads is faster for etcd depends on the machine. Both are run, and the ratios use the better result.
std::vector<NamedLoad> etcd_loads(const PeerOptions& options) {
  Load load = options.load;
  load.clients = 64;
  NamedLoad one_each{"64 clients, 64 connections", load};
  load.shared = 4;
  return {one_each, {"64 clients, 4 connections", load}};
}

void add_plan(std::vector<Plan>& plans, const keel::Result<Contender>& contender, const char* who,
              std::vector<NamedLoad> loads, Report& report) {
  if (contender) {
    plans.push_back({*contender, std::move(loads)});
  } else {
    report.notes.push_back(fmt::format("skipped {}: {}", who, contender.error().message));
  }
}

enum class Which { kv, redis, etcd, reads, locks, failover, snapshot, start, tls, aims, all };

void fail_over(const fs::path& parent, const PeerOptions& options, Report& report) {
  report.failovers.push_back(measure_failover(keelkv_contender(), parent, options.runs));
  if (const auto etcd = etcd_contender()) {
    report.failovers.push_back(measure_failover(*etcd, parent, options.runs));
  } else {
    report.notes.push_back("skipped failover of etcd: " + etcd.error().message);
  }
}

void measure_reads(const fs::path& folder, const PeerOptions& options, Report& report) {
  Report reads;
  std::vector<Plan> plans{{keelkv_contender("keelkv", {.has_lease = true}), read_loads(options.load, true)}};
  add_plan(plans, etcd_contender(), "etcd's reads", read_loads(options.load, false), reads);
  run_rounds(plans, options.runs, folder, reads);
  const auto ratios = read_ratios_of(reads);
  report.rows.insert(report.rows.end(), reads.rows.begin(), reads.rows.end());
  report.ratios.insert(report.ratios.end(), ratios.begin(), ratios.end());
  report.notes.insert(report.notes.end(), reads.notes.begin(), reads.notes.end());
}

void measure_locks(const fs::path& folder, const PeerOptions& options, Report& report) {
  auto loads = resp_loads(options, {64});
  for (auto& [name, load] : loads) {
    name += ", locks";
    load.calls = Calls::lock;
  }
  std::vector<Plan> plans{{keelkv_contender(), loads}};
  add_plan(plans, redis_contender(RedisSync::always), "Redis's locks", loads, report);
  run_rounds(plans, options.runs, folder, report);
  const std::string& peer = plans.back().contender.name;
  for (std::size_t i = 0; plans.size() > 1 && i < loads.size(); ++i) {
    add_rate_ratio(report.ratios, fmt::format("keelkv / {}, {}", peer, loads[i].name),
                   find(report, "keelkv", loads[i].name), find(report, peer, loads[i].name),
                   loads[i].load.pipeline == 1 ? "aim: at least 0.7" : "");
  }
}

void measure_tls(const fs::path& folder, const PeerOptions& options, Report& report) {
  const auto loads = resp_loads(options, {64});
  const std::vector<Plan> plans{{keelkv_contender(), loads},
                                {keelkv_contender("keelkv with TLS", {.has_tls = true}), loads}};
  run_rounds(plans, options.runs, folder, report);
  run_tls_rounds(options.load, options.runs, folder, report);
  const auto compare = [&](const std::string& who, const std::string& load, bool has_aim) {
    add_rate_ratio(report.ratios, fmt::format("{}, {}: TLS / plain text", who, load),
                   find(report, who + " with TLS", load), find(report, who, load), has_aim ? "aim: at least 0.85" : "");
  };
  compare("Replica", "64 in flight", true);
  for (const NamedLoad& each : loads)
    compare("keelkv", each.name, each.load.pipeline > 1);
  note_failures(report);
  note_other_load(report);
}

std::vector<Plan> plans_for(Which which, const PeerOptions& options, Report& report) {
  const bool compares = which == Which::all || which == Which::aims;
  std::vector<Plan> plans;
  const bool has_redis = compares || which == Which::redis;
  const auto copies = redis_contender(RedisSync::on_three_copies);
  if (compares || which == Which::kv || (has_redis && copies)) {
    const bool varies_clients = which == Which::all || which == Which::kv;
    const auto loads = resp_loads(options, varies_clients ? options.clients : std::vector<std::size_t>{64});
    plans.push_back({keelkv_contender(), loads});
    if (!options.against.empty())
      plans.push_back({keelkv_contender(of_other_build("keelkv"), {.program = options.against / "keelkv"}), loads});
  }
  if (compares || which == Which::etcd) add_plan(plans, etcd_contender(), "etcd", etcd_loads(options), report);
  if (has_redis && copies) plans.push_back({*copies, resp_loads(options, {64})});
  if (has_redis) add_plan(plans, redis_contender(RedisSync::always), "redis-server", resp_loads(options, {64}), report);
  if (which == Which::all || which == Which::redis)
    add_plan(plans, redis_contender(RedisSync::none), "redis-server", resp_loads(options, {64}), report);
  return plans;
}

void measure_all(Which which, const PeerOptions& options, Report& report) {
  const bool all = which == Which::all;
  const std::vector<Plan> plans = plans_for(which, options, report);
  const fs::path folder = data_folder(options.folder);
  if (in_memory(folder))
    report.notes.push_back(folder.string() + " is an in-memory file system, so syncs cost nothing");
  if (which == Which::tls) return measure_tls(folder, options, report);
  const bool has_aims = all || which == Which::aims;
  const auto start = has_aims || which == Which::start ? measure_start(folder, options.runs) : std::vector<Ratio>();
  run_rounds(plans, options.runs, folder, report);
  run_counted(plans, folder, report);
  report.ratios = ratios_of(report);
  if (has_aims) run_node_rounds(options.load, options.runs, folder, options.against, report);
  report.ratios.insert(report.ratios.end(), start.begin(), start.end());
  compare_builds(report);
  for (const std::string part :
       {"node --in-flight 1 --spin 300", "node --in-flight 64 --store sqlite", "catchup", "python"}) {
    if (!all) break;
    if (part == "python" && !fs::exists(python_load)) {
      report.notes.emplace_back("skipped Python: this directory is not a checkout of Keel");
      continue;
    }
    fmt::print(stderr, "{}\n", part);
    auto rows =
        run_part(fmt::format("{} --folder '{}'", part, folder.string()), options.runs, built_program("keel-bench"));
    report.rows.insert(report.rows.end(), rows.begin(), rows.end());
  }
  if (all || which == Which::reads) measure_reads(folder, options, report);
  if (all || which == Which::locks) measure_locks(folder, options, report);
  if (has_aims || which == Which::failover) fail_over(folder, options, report);
  if (all || which == Which::snapshot) {
    SnapshotPlan plan = options.snapshot;
    plan.runs = options.runs;
    plan.seconds = options.load.seconds;
    measure_snapshots(plan, folder, report);
  }
  note_failures(report);
  note_other_load(report);
}

void run(Which which, const PeerOptions& options) {
  end_on_signals();
  const Machine machine = look_at_machine();
  Report report;
  try {
    measure_all(which, options, report);
  } catch (const std::runtime_error&) {
    value_or_throw(check_interrupt());  // a signal makes other calls fail, too; report the interrupt instead
    throw;
  }
  if (!show(report, machine, options.json, options.out)) std::exit(1);
}

void add(CLI::App& app, Which which, const char* name, const char* help) {
  auto options = std::make_shared<PeerOptions>();
  CLI::App* command = app.add_subcommand(name, help);
  add_runs_flag(command, options->runs);
  add_setting(command, "--seconds", options->load.seconds, "Measured seconds per run")->check(CLI::PositiveNumber);
  if (which == Which::snapshot) {
    add_setting(command, "--size", options->snapshot.mebibytes, "Size of the state, in MiB")
        ->check(CLI::Range(1, 1 << 20));
    add_setting(command, "--value", options->snapshot.value, "Bytes per value")->check(CLI::Range(1, 1 << 20));
    add_setting(command, "--commands", options->snapshot.commands, "Commands after which a node restarts")
        ->check(CLI::PositiveNumber);
  } else {
    add_setting(command, "--warm-up", options->load.warm_up, "Seconds of load before the measurement")
        ->check(CLI::NonNegativeNumber);
    add_setting(command, "--value", options->load.value, "Bytes per value")->check(CLI::Range(1, 1 << 20));
    add_setting(command, "--keys", options->load.keys, "Number of different keys, written in random order")
        ->check(CLI::PositiveNumber);
  }
  add_folder_flag(command, options->folder);
  add_setting(command, "--out", options->out, "Directory for bench.json and bench.svg")->type_name("DIR");
  command->add_flag("--json", options->json, "Print JSON instead of a table");
  if (which == Which::kv || which == Which::redis || which == Which::aims || which == Which::all) {
    command
        ->add_option("--against", options->against, "Directory with keelkv and keel-bench of a build to compare with")
        ->check(CLI::ExistingDirectory);
  }
  if (which == Which::kv || which == Which::all) {
    add_setting(command, "--clients", options->clients, "Numbers of clients for keelkv, one run for each")
        ->delimiter(',')
        ->check(CLI::Range(1, 10000));
  }
  if (which != Which::etcd && which != Which::reads && which != Which::snapshot) {
    add_setting(command, "--pipeline", options->pipeline, "Commands per pipeline, in an additional run with 64 clients")
        ->check(CLI::Range(1, 1000));
  }
  command->callback([options, which] { run(which, *options); });
}

}  // namespace

void add_peer_benches(CLI::App& app) {
  add(app, Which::kv, "kv", "Three keelkv processes");
  add(app, Which::etcd, "etcd", "Three etcd processes under the same load");
  add(app, Which::reads, "reads", "Reads at each level, of keelkv and etcd, from the leader");
  add(app, Which::locks, "locks", "Taking and releasing locks by script, in keelkv and in one redis-server that syncs");
  add(app, Which::redis, "redis",
      "keelkv beside redis-server: three copies that sync, one that syncs, and one in memory");
  add(app, Which::failover, "failover",
      "Time without acknowledged writes after the leader is killed, for keelkv and etcd");
  add(app, Which::snapshot, "snapshot",
      "Latency while a snapshot is taken, sent and installed; restarts with a large state and after many commands");
  add(app, Which::start, "start", "Disk, memory and threads of a new replica, and the restart of a sole voter");
  add(app, Which::tls, "tls", "Throughput with TLS beside plain text, of Replica and of keelkv with its clients");
  add(app, Which::aims, "aims", "keelkv beside etcd and redis-server, the ways to submit, starts, and failover");
  add(app, Which::all, "all",
      "All benchmarks: keelkv, etcd and redis-server in turn, parts of Keel, snapshots, and failover");
}
