// Measures what users with state get: long runs of three durable processes with default options, and so with snapshots.
#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/libraft_member.hpp"
#include "keel-bench/loaded_cluster.hpp"
#include "keel-bench/report.hpp"
#include "keel-bench/rounds.hpp"
#include "keel-bench/sustained_member.hpp"

namespace bench::sustained {
namespace {

struct SustainedOptions {
  std::vector<std::string> only;
  std::vector<std::string> loads = {"full", "half", "client"};
  LoadPlan plan;
  double megabytes = 100;
  double rate = 0;
  int runs = 3;
  std::uint32_t fills = 1;
  std::string folder;
  std::string out;
  bool json = false;

  [[nodiscard]] bool has_load(std::string_view name) const { return std::ranges::count(loads, name) > 0; }
  [[nodiscard]] bool has_variant(std::string_view flag) const { return std::ranges::count(only, flag) > 0; }
};

struct Variant {
  std::string_view flag;
  const char* name;
  const char* store;  // see ClusterPlan
  bool is_keel = true;
  bool is_large = false;
  const char* pause_aim = "";
  const char* p99_aim = "";
};
constexpr Variant tiny{.flag = "tiny", .name = "tiny state", .store = "map"};
constexpr Variant snapshot_map{.flag = "snapshot-map",
                               .name = "SnapshotMap",
                               .store = "snapshot-map",
                               .is_large = true,
                               .p99_aim = "aim: at most 2.6"};
constexpr Variant libraft{.flag = "libraft", .name = "libraft, tiny state", .store = "libraft", .is_keel = false};
constexpr Variant limit_map{
    .flag = "limit-map", .name = "limit, map", .store = "limit-map", .is_keel = false, .is_large = true};
// The tiny state comes first, because it sets the half load of all.
constexpr std::array variants{
    tiny,
    libraft,
    Variant{.flag = "map", .name = "std::map", .store = "map", .is_large = true, .pause_aim = "aim: at most 2.3"},
    snapshot_map,
    limit_map,
};

constexpr std::uint64_t tiny_keys = 100;

class SustainedRounds {
 public:
  SustainedRounds(const SustainedOptions& options, Report& report) : options_(options), report_(report) {}

  void run(const Variant& variant) {
    LoadedCluster cluster({.folder = options_.folder, .store = variant.store});
    const std::uint64_t large_keys = keys_in(options_.megabytes, options_.plan.command_bytes);
    LoadPlan plan = options_.plan;
    plan.keys = variant.is_large ? large_keys : tiny_keys;
    // A tiny state gets as many commands, which warm it up.
    cluster.run({.in_flight = 256,
                 .seconds = 60 + (options_.fills * options_.megabytes),
                 .commands = options_.fills * large_keys,
                 .keys = plan.keys,
                 .command_bytes = plan.command_bytes},
                Caller::leader);

    const std::string who = name_of(variant);
    if (options_.has_load("full")) {
      const Sample sample = cluster.run(plan, Caller::leader);
      if (rate_ == 0) rate_ = sample.per_second / 2;
      add_run(report_, who, full_load(), sample);
    }
    if (options_.has_load("half")) {
      LoadPlan fixed = plan;
      fixed.rate = rate_;
      fixed.in_flight = most_in_flight;
      add_run(report_, who, half_load(), cluster.run(fixed, Caller::leader));
    }
    if (options_.has_load("client") && variant.is_keel)
      add_run(report_, who, client_load(), cluster.run(plan, Caller::client));
    totals_[who].unplanned_elections += cluster.total(&MemberStatus::unplanned_elections) - 1;  // without the first
    totals_[who].snapshots += cluster.total(&MemberStatus::snapshots) / 3;
  }

  void add_ratios(const Variant& variant) {
    const std::string who = name_of(variant);
    const Row* const full = find(report_, who, full_load());
    if (variant.flag == limit_map.flag) {
      return add_rate_ratio(report_.ratios,
                            fmt::format("{} / limit with that map: commands per second", name_of(snapshot_map)),
                            find(report_, name_of(snapshot_map), full_load()), full, "aim: at least 0.62");
    }
    if (!variant.is_keel)
      return add_rate_ratio(report_.ratios, fmt::format("Keel / {}: commands per second", who),
                            find(report_, tiny.name, full_load()), full, "");
    if (const Totals& all = totals_[who]; all.snapshots > 0)
      report_.ratios.push_back(
          {who + ": unplanned elections per snapshot", all.unplanned_elections / all.snapshots, "aim: 0"});
    if (variant.is_large) {
      compare(who, "a Client's longest pause", client_load(), &Sample::longest_pause_ms, variant.pause_aim);
      compare(who, "p99 at " + half_load(), half_load(), &Sample::p99_us, variant.p99_aim);
      compare(who, "commands per second", full_load(), &Sample::per_second, "");
    }
    if (full != nullptr) {
      report_.ratios.push_back({who + ": bytes written per byte of command and node",
                                full->median.written_per_byte.value_or(0), "aim: at most 2.2"});
    }
  }

  // Says which rows do not show what they should.
  void add_notes() {
    for (const Row& row : report_.rows) {
      const auto note = [&](const char* text) {
        report_.notes.push_back(fmt::format("{}, {}: {}", row.who, row.load, text));
      };
      const auto lacks_snapshot = [](const Sample& each) { return each.snapshots < 1.0; };
      if (row.who != name_of(limit_map) && std::ranges::any_of(row.runs, lacks_snapshot))
        note("a run had less than one snapshot per member; raise --seconds");
      if (row.load == half_load() && row.least < 0.95 * rate_)
        note("a run fell behind this rate, so its latencies are lower bounds");
    }
    if (const auto folder = data_folder(options_.folder); in_memory(folder))
      report_.notes.push_back(folder.string() + " is an in-memory file system, so syncs cost nothing");
    note_other_load(report_);
  }

 private:
  struct Totals {
    double unplanned_elections = 0;
    double snapshots = 0;  // per member
  };

  [[nodiscard]] std::string name_of(const Variant& variant) const {
    return variant.is_large ? fmt::format("{} of {:g} MB", variant.name, options_.megabytes) : variant.name;
  }
  [[nodiscard]] std::string full_load() const { return fmt::format("{} in flight", options_.plan.in_flight); }
  [[nodiscard]] std::string half_load() const { return grouped(rate_) + " per second"; }
  [[nodiscard]] std::string client_load() const { return "Client, " + full_load(); }

  // Failures do not spoil these ratios, because a failed command is sent again while its time goes on.
  template <class Figure>
  void compare(const std::string& who, const std::string& what, const std::string& load, Figure Sample::* figure,
               const char* aim) {
    const Row* const row = find(report_, who, load);
    const Row* const base = find(report_, tiny.name, load);
    if (row == nullptr || base == nullptr) return;
    const auto value = [&](const Row* each) { return std::optional<double>(each->median.*figure).value(); };
    report_.ratios.push_back({fmt::format("{} / {}: {}", who, tiny.name, what), value(row) / value(base), aim});
  }

  const SustainedOptions& options_;
  Report& report_;
  double rate_ = options_.rate;
  std::map<std::string, Totals> totals_;
};

void run_sustained(const SustainedOptions& options) {
  if (options.has_load("half") && options.rate == 0 && !(options.has_load("full") && options.has_variant(tiny.flag)))
    throw std::runtime_error("the half load follows from the full load on the tiny state: include both, or set --rate");
  if (options.rate > 0 && !options.has_load("half"))
    throw std::runtime_error("--rate is that of the half load: add half to --loads");
  end_on_signals();
  const Machine machine = look_at_machine();
  Report report;
  std::vector<Variant> chosen;
  for (const Variant& variant : variants) {
    if (!options.has_variant(variant.flag)) continue;
    if (variant.flag != libraft.flag || built_with_libraft()) {
      chosen.push_back(variant);
    } else {
      report.notes.emplace_back("skipped libraft: keel-bench was built without it (Debian: libraft-dev, libuv1-dev)");
    }
  }
  SustainedRounds rounds(options, report);
  for (int round = 1; round <= options.runs; ++round) {
    for (const Variant& variant : chosen) {
      fmt::print(stderr, "round {} of {}: {}\n", round, options.runs, variant.name);
      try {
        rounds.run(variant);
      } catch (const std::runtime_error& error) {
        if (variant.flag != libraft.flag || !check_interrupt()) throw;
        report.notes.push_back(fmt::format("libraft did not finish round {}: {}", round, error.what()));
      }
    }
  }
  for (const Variant& variant : chosen)
    rounds.add_ratios(variant);
  rounds.add_notes();
  if (!show(report, machine, options.json, options.out)) std::exit(1);
}

}  // namespace
}  // namespace bench::sustained

void add_sustained_bench(CLI::App& app) {
  const auto options = std::make_shared<bench::sustained::SustainedOptions>();
  CLI::App* command =
      app.add_subcommand("sustained", "Long runs of three replicas with state, snapshots and default options");
  for (const auto& variant : bench::sustained::variants)
    options->only.emplace_back(variant.flag);
  add_setting(command, "--only", options->only, "What takes turns in each round")
      ->delimiter(',')
      ->check(CLI::IsMember(options->only));
  add_setting(command, "--loads", options->loads,
              "Commands in flight from a member, a fixed rate from there, commands in flight from a Client")
      ->delimiter(',')
      ->check(CLI::IsMember(options->loads));
  add_runs_flag(command, options->runs, "rounds");
  add_setting(command, "--seconds", options->plan.seconds, "Seconds per load")->check(CLI::Range(0.1, 86'400.0));
  add_setting(command, "--mb", options->megabytes, "Megabytes of keys and values in the large states")
      ->check(CLI::Range(0.001, 10'000.0));
  add_setting(command, "--fills", options->fills,
              "Writes of each key before the loads; after 10, the log needs no new files")
      ->check(CLI::Range(1, 100));
  add_setting(command, "--payload", options->plan.command_bytes, "Bytes per command")->check(CLI::Range(32, 4096));
  add_setting(command, "--in-flight", options->plan.in_flight, "Commands in flight")
      ->check(CLI::Range(std::size_t{1}, bench::sustained::most_in_flight));
  add_setting(command, "--rate", options->rate,
              "Commands per second of the half load; 0: half of the tiny state's first full load")
      ->check(CLI::Range(0, 10'000'000));
  add_folder_flag(command, options->folder);
  add_setting(command, "--out", options->out, "Directory for bench.json and bench.svg")->type_name("DIR");
  command->add_flag("--json", options->json, "Print JSON instead of a table");
  command->callback([options] { bench::sustained::run_sustained(*options); });
}
