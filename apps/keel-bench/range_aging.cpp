// Measures what long use does to ranges: deletions, uneven growth, and data that no longer fits the cache.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <stdexcept>
#include <system_error>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/range_hosts.hpp"
#include "keel-bench/ranges.hpp"
#include "keel-bench/slow_disk.hpp"

namespace bench::groups {
namespace {

using AgingClock = std::chrono::steady_clock;

// Each command adds a job and takes the oldest. Returns the processor time of host 2 per job, in microseconds.
double run_jobs(RangeHosts& hosts, std::uint64_t& next, std::uint64_t count) {
  const double before = usage_of(hosts.cluster(), 2).cpu_seconds;
  const auto submit = [&](Window& window) {
    hosts.submit_to(1, hosts.maker().add_and_take(key_of(1, next++)), window);
  };
  keep_in_flight(submit, 64, for_commands(count));
  settle(hosts.host());
  return (usage_of(hosts.cluster(), 2).cpu_seconds - before) * 1e6 / static_cast<double>(count);
}

// The database deletes files meanwhile.
double mib_in(const std::filesystem::path& folder) {
  std::uintmax_t bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    std::error_code error;
    const std::uintmax_t size = file.file_size(error);
    if (!error) bytes += size;
  }
  return static_cast<double>(bytes) / mebibyte;
}

void wait_a_second() {
  std::this_thread::sleep_for(std::chrono::seconds(1));
  value_or_throw(check_interrupt());
}

// Placement hears of new sizes only after some seconds, so a short rest proves nothing.
keel::GroupList wait_for_placement(const keel::Host& host) {
  const AgingClock::time_point deadline = AgingClock::now() + std::chrono::minutes(10);
  for (int quiet = 0; AgingClock::now() < deadline; wait_a_second()) {
    keel::GroupList list = value_or_throw(host.groups({.limit = 10'000}).get());
    quiet = list.placement.moving == 0 && list.placement.next.empty() ? quiet + 1 : 0;
    if (quiet == 30) return list;
  }
  throw std::runtime_error("placement did not come to rest within ten minutes");
}

}  // namespace

// Both costs are those of a hundredth of all jobs.
void measure_range_queue(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options);
  hosts.create(1, true);
  std::uint64_t next = 16;
  hosts.fill(1, 0, next);
  const std::uint64_t part = sizes.jobs / 100;
  run_jobs(hosts, next, part);
  const double early = run_jobs(hosts, next, part);
  run_jobs(hosts, next, sizes.jobs - (2 * part));
  const double late = run_jobs(hosts, next, part);
  fmt::print("a queue's cost per job after {} jobs / after {}: {:.1f} ({:.0f} and {:.0f} µs); aim: at most 3\n",
             sizes.jobs, part, late / early, late, early);
}

void measure_range_erase(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options);
  hosts.create(1, true);
  const std::uint64_t keys = sizes.move_mib * keys_per_mib;
  hosts.fill(1, 0, keys);
  const std::filesystem::path database = std::filesystem::path(hosts.cluster().seat(2).data) / "ranges";
  std::uint64_t next = 0;
  const auto submit = [&](Window& window) {
    hosts.submit_to(1, CommandMaker::erase(1, std::exchange(next, next + 256), 256), window);
  };
  keep_in_flight(submit, 16, [&](std::size_t) { return next < keys; });
  const AgingClock::time_point erased = AgingClock::now();
  const auto share = [&] { return mib_in(database) / static_cast<double>(sizes.move_mib); };
  // The last writes of the filling may still be in memory, so an early low share proves nothing.
  while (AgingClock::now() < erased + std::chrono::duration<double>(sizes.erased_seconds))
    wait_a_second();
  fmt::print("space that remains {:g} s after {} MiB were erased key by key: {:.2f}; aim: under 0.2\n",
             sizes.erased_seconds, sizes.move_mib, share());
}

// Each range has one replica. All hosts begin with the same number of ranges, but those of host 1 have all the data.
void measure_range_balance(const RunOptions& options, const RangeSizes& sizes) {
  constexpr std::uint64_t per_host = 12;
  RangeHosts hosts(options, Server::placing_host);
  value_or_throw(hosts.host().pause_placement(true, patient).get());
  hosts.create(per_host, true, {3});
  hosts.create(per_host, true, {2});
  hosts.create(per_host, true, {1});
  hosts.fill(per_host, 0, sizes.move_mib * keys_per_mib / per_host);
  value_or_throw(hosts.host().pause_placement(false, patient).get());
  std::array<double, 3> full_ranges{};
  for (const keel::GroupStatus& group : wait_for_placement(hosts.host()).groups)
    full_ranges.at(group.voters.front() - 1) += group.info.id > 2 * per_host ? 1 : 0;
  fmt::print("bytes on the fullest host / the mean, at rest: {:.2f}; aim: at most 1.25\n",
             std::ranges::max(full_ranges) * 3 / per_host);
}

// The queries read the older half of a range, which the newer half has pushed out of memory.
void measure_range_cold_reads(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options);
  const Groups written = hosts.create(1, true);
  const keel::Group cold = hosts.create(1, true).front();
  const std::uint64_t keys = sizes.move_mib * keys_per_mib;
  hosts.fill(1, 0, 2 * keys);
  CommandMaker chooser;  // the writer's thread uses the other one
  const auto read = [&](Window& window) {
    const auto query = [key = key_of(cold.info().id, chooser.number_below(keys))](const keel::RangeReader& reader) {
      const SlowReads slow;
      return reader.get(key).has_value();
    };
    cold.read<keel::RangeReader>(query, {.timeout = patient.timeout}, window.completion<bool>());
  };
  const Submit writes = hosts.writes_to(written);
  Histogram usual;
  Histogram beside;
  double seconds = 0;
  for (int round = 0; round < options.rounds; ++round) {
    time_writes(writes, usual, [&] { sleep_for_a_round(options); });
    seconds += time_writes(writes, beside, [&] { keep_in_flight(read, 16, for_seconds(options.seconds)); });
  }
  fmt::print(
      "writes' p99 beside reads of another range that take {} ms / usual: {:.1f} ({:.1f} and {:.1f} ms, {:.0f} reads "
      "of the disk per second); aim: at most 2\n",
      SlowReads::delay.count(), beside.quantile(0.99) / usual.quantile(0.99), beside.quantile(0.99) / 1e6,
      usual.quantile(0.99) / 1e6, static_cast<double>(SlowReads::count()) / seconds);
}

}  // namespace bench::groups
