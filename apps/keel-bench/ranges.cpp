// This process is host 1, and makes all calls.
#include "keel-bench/ranges.hpp"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "keel-bench/range_hosts.hpp"
#include "keel-bench/stats.hpp"

namespace bench::groups {
namespace {

// Commands that read fill the database's cache. The host is killed right after the last of them.
void measure_host_with(RangeHosts& hosts, std::uint64_t ranges, std::uint64_t keys_per_range) {
  const auto exchange = [&](Window& window) {
    const std::uint64_t id = 1 + hosts.maker().number_below(ranges);
    hosts.submit_to(id, hosts.maker().exchange(key_of(id, hosts.maker().number_below(keys_per_range))), window);
  };
  keep_in_flight(exchange, 256, for_commands(20 * ranges));
  const Usage loaded = usage_of(hosts.cluster(), 3);
  hosts.kill_third();
  settle(hosts.host());
  const double seconds = seconds_of([&] { hosts.cluster().start(3); });
  const Usage restarted = usage_of(hosts.cluster(), 3);
  const std::string what = fmt::format("{} MiB in {} ranges", ranges * keys_per_range / keys_per_mib, ranges);
  fmt::print("memory of a host with {}: {:.0f} MiB, at most {:.0f} MiB so far; aim: under 512 MiB\n", what,
             loaded.memory.now, loaded.memory.peak);
  fmt::print(
      "its restart after kill -9, until it has answered a linearizable read of each range: {:.2f} s ({:.2f} s of "
      "processor time, {:.0f} MiB read, at most {:.0f} MiB of memory); aim: under 5 s\n",
      seconds, restarted.cpu_seconds, restarted.read_bytes / mebibyte, restarted.memory.peak);
  settle(hosts.host());
}

// Follows the key from the parent to the child.
std::function<void()> write_across_split(RangeHosts& hosts, std::uint64_t parent, std::uint64_t child,
                                         std::uint64_t key) {
  return [&host = hosts.host(), id = parent, child, command = hosts.maker().write(key_of(parent, key))]() mutable {
    for (const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);;
         std::this_thread::sleep_for(std::chrono::microseconds(200))) {
      const keel::Result<keel::Group> group = host.group(id);
      const auto written = group ? group->submit(command, patient).get() : std::unexpected(group.error());
      if (written) return;
      if (written.error().code == keel::ErrorCode::wrong_range) id = child;
      if (id != child || std::chrono::steady_clock::now() > end) throw std::runtime_error(written.error().message);
    }
  };
}

}  // namespace

void measure_range_size(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options);
  const std::uint64_t ranges = sizes.ranges;
  sizes.has_one_copy ? hosts.create(ranges, true, {3}) : hosts.create(ranges, true);
  const std::uint64_t keys = std::max<std::uint64_t>(((sizes.data_mib * keys_per_mib) - 1) / sizes.ranges + 1, 10);
  hosts.fill(ranges, 0, keys / 10);
  measure_host_with(hosts, ranges, keys / 10);
  hosts.fill(ranges, keys / 10, keys);
  measure_host_with(hosts, ranges, keys);
}

void measure_range_writes(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options);
  const Groups all_ranges = hosts.create(sizes.ranges, true);
  const Groups all_in_memory = hosts.create(sizes.ranges, false);
  Groups ranges = led_here(all_ranges);
  Groups in_memory = led_here(all_in_memory);
  const auto compare_first = [&](std::size_t count, std::size_t in_flight) {
    ranges.resize(count, ranges.front());
    in_memory.resize(count, in_memory.front());
    compare(options, fmt::format("writes to ranges / to groups in memory, {} of each", count), hosts.writes_to(ranges),
            hosts.writes_to(in_memory), "0.5", in_flight);
  };
  const std::size_t many = std::min(ranges.size(), in_memory.size());
  compare_first(many, 256);
  compare_first(many, 4096);
  compare_first(1, 256);
  compare_first(1, 1);
}

// Each round but the last cuts off a few keys, so the range keeps its size. The last one splits it in the middle.
void measure_range_split(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options);
  const Groups range = hosts.create(1, true);
  const std::uint64_t keys = sizes.split_mib * keys_per_mib;
  hosts.fill(1, 0, keys + options.rounds);
  std::vector<double> staying_gaps;
  std::vector<double> leaving_gaps;
  std::vector<double> usual_gaps;
  for (int left = options.rounds - 1; left >= 0; --left) {
    const std::uint64_t child = hosts.take_id();
    const std::uint64_t cut = left == 0 ? keys / 2 : keys + left;
    LoneWriter undisturbed(write_across_split(hosts, 1, child, 0));
    sleep_for_a_round(options);
    sleep_for_a_round(options);
    usual_gaps.push_back(1000 * std::ranges::max(undisturbed.end()));
    LoneWriter staying(write_across_split(hosts, 1, child, 0));
    LoneWriter leaving(write_across_split(hosts, 1, child, cut));
    sleep_for_a_round(options);
    value_or_throw(range.front().split({.child = child, .key = key_of(1, cut)}, patient).get());
    sleep_for_a_round(options);
    staying_gaps.push_back(1000 * std::ranges::max(staying.end()));
    leaving_gaps.push_back(1000 * std::ranges::max(leaving.end()));
  }
  for (const auto& [whose, gaps] : {std::pair("parent", staying_gaps), std::pair("child", leaving_gaps)}) {
    fmt::print(
        "a range of {} MiB splits, longest gap between writes to a key of the {}: {:.0f} ms (min {:.0f}, max {:.0f}); "
        "aim: under 100 ms\n",
        sizes.split_mib, whose, median(gaps).value_or(0), std::ranges::min(gaps), std::ranges::max(gaps));
  }
  fmt::print("the same between the splits: {:.0f} ms (min {:.0f}, max {:.0f})\n", median(usual_gaps).value_or(0),
             std::ranges::min(usual_gaps), std::ranges::max(usual_gaps));
}

// The range has two voters, and moves between hosts 2 and 3. The other ranges get one write at a time.
void measure_range_move(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options);
  const Groups others = led_here(hosts.create(std::min<std::uint64_t>(sizes.ranges, 100), true));
  const Groups moving = hosts.create(1, true, {1, 2});
  hosts.fill(1, 0, sizes.move_mib * keys_per_mib);
  const Submit writes = hosts.writes_to(others);
  Histogram usual;
  Histogram beside;
  std::vector<double> durations;
  keel::GroupMove move{.from = 2, .to = 3};
  for (int round = 0; round < options.rounds; ++round, std::swap(move.from, move.to)) {
    for (int rest = 0; rest < 4; ++rest)
      sleep_for_a_round(options);
    time_writes(writes, usual, [&] {
      for (int part = 0; part < 4; ++part)
        sleep_for_a_round(options);
    });
    durations.push_back(time_writes(writes, beside, [&] { value_or_throw(moving.front().move(move, patient).get()); }));
  }
  fmt::print(
      "p99 of other ranges while one of {} MiB moves / usual: {:.1f} ({:.1f} and {:.1f} ms; longest {:.0f} and {:.0f} "
      "ms; a "
      "move takes {:.1f} s); aim: at most 2\n",
      sizes.move_mib, beside.quantile(0.99) / usual.quantile(0.99), beside.quantile(0.99) / 1e6,
      usual.quantile(0.99) / 1e6, beside.quantile(1) / 1e6, usual.quantile(1) / 1e6, median(durations).value_or(0));
}

}  // namespace bench::groups
