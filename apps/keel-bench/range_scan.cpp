// Measures the first scan after `erase_range`.
#include <algorithm>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "keel-bench/range_hosts.hpp"
#include "keel-bench/ranges.hpp"

namespace bench::groups {
namespace {

// Erases the range, writes its lowest key again, and returns the microseconds of a scan that looks for further keys.
double time_scan_after_erasing(RangeHosts& hosts, const keel::Group& range) {
  value_or_throw(range.submit(CommandMaker::erase_all(), patient).get());
  value_or_throw(range.submit(hosts.maker().write(key_of(range.info().id, 0)), patient).get());
  const auto scan = [](const keel::RangeReader& reader) {
    std::size_t keys = 0;
    const double seconds = seconds_of([&] { keys = reader.scan(reader.range().begin, "", 2).size(); });
    return std::pair(keys, seconds);
  };
  const auto [keys, seconds] = value_or_throw(range.read<keel::RangeReader>(scan, {.timeout = patient.timeout}).get());
  if (keys != 1) throw std::runtime_error(fmt::format("the scan has found {} keys in place of one", keys));
  return seconds * 1e6;
}

}  // namespace

// The empty range gets the same commands, so that only the erased keys make the difference.
void measure_range_scan(const RunOptions& options, const RangeSizes& sizes) {
  constexpr std::uint64_t keys_per_command = 10'000;
  RangeHosts hosts(options);
  const Groups ranges = hosts.create(std::max<std::uint64_t>(sizes.ranges, 2), true);
  const keel::Group& full = ranges.back();
  std::vector<double> erased;
  std::vector<double> empty;
  for (int round = 0; round < options.rounds; ++round) {
    std::uint64_t next = 0;
    const auto submit = [&](Window& window) {
      const std::uint64_t count = std::min(keys_per_command, sizes.erased_keys - next);
      hosts.submit_to(full.info().id,
                      CommandMaker::fill_small(full.info().id, std::exchange(next, next + count), count), window);
    };
    keep_in_flight(submit, 4, [&](std::size_t) { return next < sizes.erased_keys; });
    settle(hosts.host());
    empty.push_back(time_scan_after_erasing(hosts, ranges.front()));
    erased.push_back(time_scan_after_erasing(hosts, full));
  }
  const double after_erasing = median(erased).value_or(0);
  const double usual = median(empty).value_or(0);
  fmt::print(
      "the first scan after erasing {} keys / of an empty range: {:.1f} ({:.0f} and {:.0f} µs); aim: at most 5\n",
      sizes.erased_keys, after_erasing / usual, after_erasing, usual);
}

}  // namespace bench::groups
