// Measures what a frozen host costs a backup, which keelctl makes.
#include <algorithm>
#include <csignal>
#include <filesystem>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "keel-bench/range_hosts.hpp"
#include "keel-bench/ranges.hpp"
#include "keel-bench/stats.hpp"

namespace bench::groups {
namespace {

enum class Freeze : std::uint8_t { never, before, meanwhile };

constexpr std::uint64_t keys_per_saved_range = 16;
constexpr int most_backup_rounds = 3;
constexpr double longest_backup_seconds = 3600;

// Each backup has a new directory, so it saves all ranges.
double time_backup(RangeHosts& hosts, const RunOptions& options, Freeze freeze) {
  const Folder folder(options.folder);
  const std::string directory = folder.path() / "saved";
  std::vector<std::string> ports;
  for (const std::uint64_t id : {1, 2, 3})
    ports.push_back(loopback_address(hosts.cluster().seat(id).admin_port));
  const pid_t frozen = hosts.cluster().process(3).pid();
  if (freeze == Freeze::before) kill(frozen, SIGSTOP);
  const double seconds = seconds_of([&] {
    Process tool({built_program("keelctl"), "backup", directory, "--admin", fmt::format("{}", fmt::join(ports, ","))});
    tool.hear("[1/", longest_backup_seconds);
    if (freeze == Freeze::meanwhile) kill(frozen, SIGSTOP);
    tool.hear(directory + ": backup of", longest_backup_seconds);
  });
  kill(frozen, SIGCONT);
  wait_until_healthy(hosts.host());
  settle(hosts.host());
  return seconds;
}

}  // namespace

void measure_range_backup(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options, Server::range_host, true);
  hosts.create(sizes.ranges, true);
  hosts.fill(sizes.ranges, 0, keys_per_saved_range);
  const auto median_time = [&](Freeze freeze) {
    std::vector<double> times(static_cast<std::size_t>(std::min(options.rounds, most_backup_rounds)));
    std::ranges::generate(times, [&] { return time_backup(hosts, options, freeze); });
    return median(times).value_or(0);
  };
  const double usual = median_time(Freeze::never);
  for (const Freeze freeze : {Freeze::before, Freeze::meanwhile}) {
    const double seconds = median_time(freeze);
    fmt::print(
        "a backup of {} ranges, one host of three freezes {} it / none: {:.2f} ({:.1f} and {:.1f} s); aim: at most 2\n",
        sizes.ranges, freeze == Freeze::before ? "before" : "during", seconds / usual, seconds, usual);
  }
}

}  // namespace bench::groups
