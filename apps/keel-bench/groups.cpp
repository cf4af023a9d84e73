// Measures three hosts with many groups against their aims. This process is host 1, and makes all calls.
#include <algorithm>
#include <array>
#include <atomic>
#include <functional>
#include <iterator>
#include <thread>

#include <fmt/format.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/group_hosts.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/ranges.hpp"
#include "keel-bench/replicas.hpp"
#include "keel-bench/stats.hpp"
#include "keel/raft/random.hpp"

namespace bench::groups {
namespace {

using namespace std::chrono_literals;

struct GroupOptions : RunOptions {
  std::uint64_t groups = 10'000;
  std::size_t commands = 466;  // for each group, before the restart of a used host
  RangeSizes sizes;
  std::vector<std::string> only;
};

class GroupBench {
 public:
  explicit GroupBench(GroupOptions options) : options_(std::move(options)) {}

  void run() {
    create_up_to(3);
    compare_with_replica();
    const Usage few = usage_of(cluster_, 2);
    const std::uint64_t tenth = options_.groups / 10;
    const double creating_tenth = create_up_to(tenth);
    const double restarting_tenth = restart();
    const Usage some = usage_of(cluster_, 2);
    const double creating_all = creating_tenth + create_up_to(options_.groups);
    measure_idle(few, some, options_.groups - tenth);
    measure_first_write();
    cluster_.kill(3);
    const double failover = seconds_of([&] { write_to_each(); });
    fmt::print("a host is killed: all groups have accepted a write after {:.1f} election timeouts; aim: at most 3\n",
               failover);
    const double restarting_all = restart();
    fmt::print("creating {} and {} groups: {:.2f} and {:.2f} s; aim: linear\n", tenth, options_.groups, creating_tenth,
               creating_all);
    fmt::print("restarting a host with them: {:.2f} and {:.2f} s ({:.2f} s of processor time); aim: 3 s for 10,000\n",
               restarting_tenth, restarting_all, restarted_.cpu_seconds);
    compare_with_one_group(tenth);
    measure_fairness();
  }

  // The groups write in turns, so each entry has a chunk of its own. The hosts' logs have about the same size.
  void measure_used_restart() {
    create_up_to(options_.groups / 10);
    const std::size_t commands = options_.commands * all_.size();
    fmt::print(stderr, "submitting {} commands\n", commands);
    keep_in_flight(to_each_of(all_), all_.size(), for_commands(commands));
    settle(host_);
    const auto log_bytes = static_cast<double>(value_or_throw(host_.groups({.limit = 0}).get()).log_bytes);
    const double seconds = restart();
    fmt::print("restarting a host after {} commands in {} groups: {:.2f} s ({:.2f} s of processor time); aim: 5 s\n",
               commands, all_.size(), seconds, restarted_.cpu_seconds);
    fmt::print("bytes that this restart reads / its log: {:.1f} ({:.0f} MB of log); aim: at most 3\n",
               usage_of(cluster_, 3).read_bytes / log_bytes, log_bytes / 1e6);
  }

  // The microseconds of processor time that a command takes on the main loops of its leader and of a follower.
  std::array<double, 2> time_main_loops() {
    if (all_.empty()) create_up_to(3 * (options_.groups / 10));
    const Groups many = led_here(options_.groups / 10);
    const auto load = [&] { return keep_in_flight(to_each_of(many), 256, for_seconds(options_.seconds, many.size())); };
    const auto used = [&](std::uint64_t id) { return 1e6 * usage_of(cluster_, id).main_loop_seconds; };
    load();  // wakes the groups
    const std::array before{used(1), used(2)};
    const auto commands = static_cast<double>(load());
    const std::array times{(used(1) - before[0]) / commands, (used(2) - before[1]) / commands};
    settle(host_);
    return times;
  }

  // A round begins when all groups sleep. Each load is measured after a warm-up that wakes most of its groups.
  void compare_busy_groups() {
    create_up_to(options_.groups);
    keel::Random random(1);
    const auto rate_in = [&](std::size_t count) {
      const Submit submit = [&](Window& window) {
        all_.at(random.below(count)).submit(command_, patient, window.completion());
      };
      keep_in_flight(submit, 256, for_seconds(options_.seconds, 2 * count));
      return rate_of(submit, 256, options_.seconds);
    };
    std::vector<double> few;
    std::vector<double> many;
    for (int round = 0; round < options_.rounds; ++round) {
      settle(host_);
      few.push_back(rate_in(all_.size() / 10));
      many.push_back(rate_in(all_.size()));
    }
    fmt::print("{} busy groups / {}, 256 in flight: {}; aim: at least 0.6\n", all_.size(), all_.size() / 10,
               ratio_in_words(many, few, "commands/s"));
  }

 private:
  // Until each has accepted a write.
  double create_up_to(std::uint64_t count) {
    fmt::print(stderr, "creating {} groups\n", count);
    const double seconds = seconds_of([&] {
      const std::size_t first = all_.size();
      std::ranges::move(create_groups(host_, first + 1, count), std::back_inserter(all_));
      write_to_each(first);
    });
    settle(host_);
    return seconds;
  }

  void write_to_each(std::size_t first = 0) {
    keep_in_flight(to_each_of(all_, first), 1024, for_commands(all_.size() - first));
  }

  double restart() {
    fmt::print(stderr, "restarting a host\n");
    cluster_.kill(3);
    settle(host_);
    const double seconds = seconds_of([&] { cluster_.start(3); });
    restarted_ = usage_of(cluster_, 3);
    settle(host_);
    return seconds;
  }

  Groups led_here(std::size_t most) {
    Groups groups = groups_led_by(host_, most);
    if (groups.empty()) throw std::runtime_error("this host leads no group");
    return groups;
  }

  [[nodiscard]] Submit to_each_of(const Groups& groups, std::size_t next = 0) const {
    return [this, &groups, next](Window& window) mutable {
      groups.at(next++ % groups.size()).submit(command_, patient, window.completion());
    };
  }

  void compare_with_replica() {
    const Cluster cluster({.folder = options_.folder, .server = Server::replica, .local = 1});
    LocalReplicas replicas(cluster.local_seats());
    keel::Replica& replica = replicas.find_leader(command_);
    const Groups one = led_here(1);
    compare(
        options_, "a host with one group / Replica", to_each_of(one),
        [&](Window& window) { replica.submit(command_, patient, window.completion()); }, "0.95");
    settle(host_);
  }

  void compare_with_one_group(std::size_t count) {
    settle(host_);
    const Groups many = led_here(count);
    const Groups one = led_here(1);
    const std::string what = fmt::format("{} groups / one group", many.size());
    compare(options_, what, to_each_of(many), to_each_of(one), "0.4");
    compare(options_, what, to_each_of(many), to_each_of(one), "0.6", 4096);
  }

  void measure_idle(const Usage& few, const Usage& some, std::uint64_t added) {
    const Usage before = usage_of(cluster_, 2);
    const double seconds = seconds_of([] { std::this_thread::sleep_for(3s); });
    const Usage after = usage_of(cluster_, 2);
    fmt::print("{} idle groups: {:.2f} % of a core, {:.1f} KiB per group; aim: under 1 %, 20 KiB\n", all_.size(),
               100 * (after.cpu_seconds - before.cpu_seconds) / seconds,
               (after.memory.now - some.memory.now) * 1024 / static_cast<double>(added));
    fmt::print("with 3 and {} groups: {} and {} threads, {} and {} descriptors; aim: none per group\n", all_.size(),
               few.threads, after.threads, few.descriptors, after.descriptors);
  }

  double latency_of(const keel::Group& group) {
    return seconds_of([&] { value_or_throw(group.submit(command_, patient).get()); });
  }

  void measure_first_write() {
    std::vector<double> first;
    std::vector<double> second;
    for (const keel::Group& group : led_here(200)) {
      first.push_back(latency_of(group));
      second.push_back(latency_of(group));
    }
    fmt::print("the first write to a sleeping group / the next: {:.2f}; aim: at most 2\n",
               median(first).value_or(0) / median(second).value_or(1));
    settle(host_);
  }

  void measure_fairness() {
    settle(host_);
    const Groups two = led_here(2);
    const Groups busy{two.back()};
    Histogram alone;
    Histogram beside;
    const auto sample = [&](Histogram& times) {
      for (int count = 0; count < 100; ++count)
        times.add(static_cast<std::int64_t>(latency_of(two.front()) * 1e9));
    };
    for (int round = 0; round < options_.rounds; ++round) {
      sample(alone);
      std::atomic<bool> saturates = true;
      auto load = std::async(std::launch::async, [&] {
        keep_in_flight(to_each_of(busy), 256, [&](std::size_t) { return saturates.load(); });
      });
      const std::shared_ptr<void> stop(nullptr, [&](void*) { saturates = false; });
      sample(beside);
      saturates = false;
      load.get();
    }
    fmt::print("p99 of a quiet group beside a busy one / alone: {:.1f} ({:.0f} µs); aim: at most 5\n",
               beside.quantile(0.99) / alone.quantile(0.99), beside.quantile(0.99) / 1000);
  }

  const GroupOptions options_;
  const std::string command_ = std::string(256, 'x');
  Cluster cluster_{{.folder = options_.folder, .server = Server::host, .local = 1, .threads = options_.threads}};
  keel::Host host_ = open_host(cluster_.seat(1));
  Groups all_;
  Usage restarted_;  // of host 3, when its last restart had ended
};

// However many cores a host has, it is no faster than the thread that its loops share.
void measure_shared_thread(GroupOptions options) {
  options.threads = std::max<std::size_t>(options.threads, 2);
  GroupBench several(options);
  options.threads = 1;
  GroupBench single(options);
  std::array<std::vector<double>, 2> ratios;
  std::array<std::vector<double>, 2> times;
  for (int round = 0; round < options.rounds; ++round) {
    const auto whole = single.time_main_loops();
    const auto shared = several.time_main_loops();
    for (std::size_t host = 0; host < 2; ++host) {
      ratios.at(host).push_back(shared.at(host) / whole.at(host));
      times.at(host).push_back(shared.at(host));
    }
  }
  for (std::size_t host = 0; host < 2; ++host) {
    fmt::print(
        "time per command on the shared thread / a single thread, {} {} groups: {:.2f} (min {:.2f}, max {:.2f}; "
        "{:.1f} µs); aim: at most 0.2\n",
        host == 0 ? "leading" : "following", options.groups / 10, median(ratios.at(host)).value_or(0),
        std::ranges::min(ratios.at(host)), std::ranges::max(ratios.at(host)), median(times.at(host)).value_or(0));
  }
}

void measure_groups(const GroupOptions& options) {
  const auto wants = [&](std::string_view part) {
    return options.only.empty() || std::ranges::find(options.only, part) != options.only.end();
  };
  if (wants("in-memory") && options.commands > 0) GroupBench(options).measure_used_restart();
  if (wants("in-memory")) GroupBench(options).run();
  if (wants("busy")) GroupBench(options).compare_busy_groups();
  if (wants("threads")) measure_shared_thread(options);
  if (wants("writes")) measure_range_writes(options, options.sizes);
  if (wants("split")) measure_range_split(options, options.sizes);
  if (wants("move")) measure_range_move(options, options.sizes);
  if (wants("backup")) measure_range_backup(options, options.sizes);
  if (wants("follow")) measure_range_follow(options, options.sizes);
  if (wants("size")) measure_range_size(options, options.sizes);
  if (wants("queue")) measure_range_queue(options, options.sizes);
  if (wants("erase")) measure_range_erase(options, options.sizes);
  if (wants("scan")) measure_range_scan(options, options.sizes);
  if (wants("balance")) measure_range_balance(options, options.sizes);
  if (wants("cold-reads")) measure_range_cold_reads(options, options.sizes);
}

}  // namespace
}  // namespace bench::groups

void add_groups_bench(CLI::App& app) {
  auto options = std::make_shared<bench::groups::GroupOptions>();
  CLI::App* groups = app.add_subcommand(
      "groups", "Three hosts with many groups: idle cost, throughput, failover, fairness, and ranges on disk");
  groups
      ->add_option("--only", options->only, "Run only these parts; all but in-memory, busy and threads measure ranges")
      ->delimiter(',')
      ->check(CLI::IsMember({"in-memory", "busy", "threads", "writes", "split", "move", "backup", "follow", "size",
                             "queue", "scan", "erase", "balance", "cold-reads"}));
  add_setting(groups, "--ranges", options->sizes.ranges, "Number of ranges")->check(CLI::Range(1, 10'000));
  const auto add_size = [groups](const std::string& flag, std::uint64_t& mib, const std::string& help) {
    groups->add_option(flag, mib, help)->check(CLI::Range(1, 1 << 20))->capture_default_str();
  };
  add_size("--data-mib", options->sizes.data_mib, "MiB in all ranges together; each of the three hosts stores them");
  groups->add_flag("--one-copy", options->sizes.has_one_copy, "Only one host stores --data-mib");
  add_size("--split-mib", options->sizes.split_mib, "MiB in the range that splits");
  add_size("--move-mib", options->sizes.move_mib, "MiB that move, are erased, are balanced or are read cold");
  add_setting(groups, "--jobs", options->sizes.jobs, "Jobs that pass through the queue")
      ->check(CLI::Range(200, 1'000'000'000));
  add_setting(groups, "--erased-seconds", options->sizes.erased_seconds,
              "Seconds in which erased keys may free their space")
      ->check(CLI::NonNegativeNumber);
  add_setting(groups, "--erased-keys", options->sizes.erased_keys, "Keys that are erased before the scan")
      ->check(CLI::Range(1, 1'000'000'000));
  add_setting(groups, "--groups", options->groups, "Number of groups in memory")->check(CLI::Range(100, 100'000));
  add_setting(groups, "--commands", options->commands,
              "Commands for each of a tenth of the groups before a restart; 0: skip that");
  add_setting(groups, "--seconds", options->seconds, "Seconds per round")->check(CLI::PositiveNumber);
  add_runs_flag(groups, options->rounds, "rounds");
  add_setting(groups, "--threads", options->threads, "HostOptions::threads of each host")->check(CLI::Range(1, 256));
  add_folder_flag(groups, options->folder);
  groups->callback([options] {
    bench::end_on_signals();
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    bench::groups::measure_groups(*options);
  });
}
