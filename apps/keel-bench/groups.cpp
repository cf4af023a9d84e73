// Measures three hosts with many groups against their aims. This process is host 1, and makes all calls.
#include <atomic>
#include <functional>
#include <thread>

#include <fmt/format.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/group_hosts.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/stats.hpp"

namespace bench::groups {
namespace {

using namespace std::chrono_literals;
using Groups = std::vector<keel::Group>;

struct GroupOptions {
  std::uint64_t groups = 10'000;
  std::size_t commands = 466;  // for each group, before the restart of a used host
  double seconds = 0.25;
  int rounds = 11;
  std::size_t threads = 1;
  std::string folder;
};

double seconds_of(const std::function<void()>& work) {
  const auto began = std::chrono::steady_clock::now();
  work();
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
}

class GroupBench {
 public:
  explicit GroupBench(GroupOptions options) : options_(std::move(options)) {}

  void run() {
    create_up_to(3);
    compare_with_replica();
    const Usage few = others_.usage_of(2);
    const std::uint64_t tenth = options_.groups / 10;
    const double creating_tenth = create_up_to(tenth);
    const double restarting_tenth = restart();
    const Usage some = others_.usage_of(2);
    const double creating_all = creating_tenth + create_up_to(options_.groups);
    measure_idle(few, some, options_.groups - tenth);
    measure_first_write();
    others_.kill(3);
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

  // The groups write in turns, so each entry has a carrier of its own. The hosts' logs have about the same size.
  void measure_used_restart() {
    create_up_to(options_.groups / 10);
    const std::size_t commands = options_.commands * all_.size();
    fmt::print(stderr, "submitting {} commands\n", commands);
    keep_in_flight(to_each_of(all_), all_.size(), [&](std::size_t sent) { return sent < commands; });
    settle();
    const auto log_bytes = static_cast<double>(value_or_throw(host_.groups({.limit = 0}).get()).log_bytes);
    const double seconds = restart();
    fmt::print("restarting a host after {} commands in {} groups: {:.2f} s ({:.2f} s of processor time); aim: 5 s\n",
               commands, all_.size(), seconds, restarted_.cpu_seconds);
    fmt::print("bytes that this restart reads / its log: {:.1f} ({:.0f} MB of log); aim: at most 3\n",
               others_.usage_of(3).read_bytes / log_bytes, log_bytes / 1e6);
  }

 private:
  // Until each has accepted a write.
  double create_up_to(std::uint64_t count) {
    fmt::print(stderr, "creating {} groups\n", count);
    const double seconds = seconds_of([&] {
      std::vector<std::future<keel::Result<void>>> created;
      for (std::uint64_t id = all_.size() + 1; id <= count; ++id)
        created.push_back(host_.create_group({.id = id, .voters = {1, 2, 3}}, patient));
      const std::size_t first = all_.size();
      for (auto& each : created) {
        value_or_throw(each.get());
        all_.push_back(value_or_throw(host_.group(all_.size() + 1)));
      }
      write_to_each(first);
    });
    settle();
    return seconds;
  }

  void write_to_each(std::size_t first = 0) {
    keep_in_flight(to_each_of(all_, first), 1024, [&](std::size_t sent) { return first + sent < all_.size(); });
  }

  double restart() {
    fmt::print(stderr, "restarting a host\n");
    others_.kill(3);
    settle();
    const double seconds = seconds_of([&] { others_.start(3); });
    restarted_ = others_.usage_of(3);
    settle();
    return seconds;
  }

  // Until all groups sleep, and no leadership moves.
  void settle() {
    for (int quiet = 0; quiet < 10; std::this_thread::sleep_for(40ms)) {
      value_or_throw(check_interrupt());
      quiet = value_or_throw(host_.groups({.limit = 0}).get()).awake == 0 ? quiet + 1 : 0;
    }
  }

  Groups led_here(std::size_t most) {
    Groups groups;
    for (const keel::GroupStatus& each :
         value_or_throw(host_.groups({.only = keel::GroupFilter::led_here, .limit = most}).get()).groups)
      groups.push_back(all_.at(each.info.id - 1));
    if (groups.empty()) throw std::runtime_error("this host leads no group");
    return groups;
  }

  [[nodiscard]] Submit to_each_of(const Groups& groups, std::size_t next = 0) const {
    return [this, &groups, next](keel::Completion<keel::Applied> done) mutable {
      groups.at(next++ % groups.size()).submit(command_, patient, std::move(done));
    };
  }

  [[nodiscard]] double rate_of(const Submit& submit, std::size_t in_flight) const {
    const auto end = std::chrono::steady_clock::now() + std::chrono::duration<double>(options_.seconds);
    std::size_t count = 0;
    const double seconds = seconds_of([&] {
      count = keep_in_flight(submit, in_flight, [&](std::size_t) { return std::chrono::steady_clock::now() < end; });
    });
    return static_cast<double>(count) / seconds;
  }

  // In alternating rounds, after one that warms up.
  void compare(std::string_view what, const Submit& one, const Submit& base, std::string_view aim,
               std::size_t in_flight = 256) const {
    std::vector<double> ratios;
    std::vector<double> rates;
    for (int round = 0; round <= options_.rounds; ++round) {
      const double base_rate = rate_of(base, in_flight);
      const double rate = rate_of(one, in_flight);
      if (round == 0) continue;
      rates.push_back(rate);
      ratios.push_back(rate / base_rate);
    }
    fmt::print("{}, {} in flight: {:.2f} (min {:.2f}, max {:.2f}; {:.0f} commands/s); aim: at least {}\n", what,
               in_flight, median(ratios).value_or(0), std::ranges::min(ratios), std::ranges::max(ratios),
               median(rates).value_or(0), aim);
  }

  void compare_with_replica() {
    const OtherServers replicas(options_.folder, true);
    Stateless machine;
    keel::Replica replica = replicas.own_seat().open_replica(machine);
    value_or_throw(replica.submit(command_, patient).get());
    while (value_or_throw(replica.status().get()).raft.role != keel::RoleName::leader) {
      auto [done, transferred] = keel::make_future<void>();
      replica.post([&] { replica.node().transfer_leadership(keel::NodeId(1), std::move(done)); });
      transferred.wait();
    }
    const Groups one = led_here(1);
    compare(
        "a host with one group / Replica", to_each_of(one),
        [&](keel::Completion<keel::Applied> done) { replica.submit(command_, patient, std::move(done)); }, "0.95");
    settle();
  }

  void compare_with_one_group(std::size_t count) {
    settle();
    const Groups many = led_here(count);
    const Groups one = led_here(1);
    const std::string what = fmt::format("{} groups / one group", many.size());
    compare(what, to_each_of(many), to_each_of(one), "0.4");
    compare(what, to_each_of(many), to_each_of(one), "0.6", 4096);
  }

  void measure_idle(const Usage& few, const Usage& some, std::uint64_t added) {
    const Usage before = others_.usage_of(2);
    const double seconds = seconds_of([] { std::this_thread::sleep_for(3s); });
    const Usage after = others_.usage_of(2);
    fmt::print("{} idle groups: {:.2f} % of a core, {:.1f} KiB per group; aim: under 1 %, 20 KiB\n", all_.size(),
               100 * (after.cpu_seconds - before.cpu_seconds) / seconds,
               (after.resident_bytes - some.resident_bytes) / 1024 / static_cast<double>(added));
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
    settle();
  }

  void measure_fairness() {
    settle();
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
  OtherServers others_{options_.folder, false, options_.threads};
  keel::Host host_ = others_.own_seat().open_host();
  Groups all_;
  Usage restarted_;  // of host 3, when its last restart had ended
};

}  // namespace
}  // namespace bench::groups

void add_groups_bench(CLI::App& app) {
  auto options = std::make_shared<bench::groups::GroupOptions>();
  CLI::App* groups =
      app.add_subcommand("groups", "Three hosts with many groups: idle cost, throughput, failover, fairness");
  groups->add_option("--groups", options->groups, "Number of groups")
      ->check(CLI::Range(100, 100'000))
      ->capture_default_str();
  groups
      ->add_option("--commands", options->commands,
                   "Commands for each of a tenth of the groups before a restart; 0: skip that")
      ->capture_default_str();
  groups->add_option("--seconds", options->seconds, "Seconds per round")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  groups->add_option("--runs", options->rounds, "Number of rounds; the median is reported")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  groups->add_option("--threads", options->threads, "HostOptions::threads of each host")
      ->check(CLI::Range(1, 256))
      ->capture_default_str();
  groups->add_option("--folder", options->folder, "Directory for the data, on a disk; default: a temporary directory")
      ->type_name("DIR");
  groups->callback([options] {
    bench::end_on_signals();
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    if (options->commands > 0) bench::groups::GroupBench(*options).measure_used_restart();
    bench::groups::GroupBench(*options).run();
  });
}
