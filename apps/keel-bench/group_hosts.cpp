#include "keel-bench/group_hosts.hpp"

#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/range_commands.hpp"
#include "keel-bench/stats.hpp"

namespace bench::groups {
namespace {

std::string main_loop_file(const Seat& seat) { return seat.data + ".thread"; }

// An open host logs only on its main loop, so this sink can record which thread that is. The other hosts would only
// repeat the warnings of the first.
keel::LogSink log_of_host(const Seat& seat) {
  return [id = seat.id, file = main_loop_file(seat), known = pid_t{}](const keel::LogLine& line) mutable {
    if (std::exchange(known, gettid()) != gettid()) std::ofstream(file) << known;
    if (line.level >= (id == 1 ? keel::LogLevel::warn : keel::LogLevel::error))
      fmt::print(stderr, "host {}: {}\n", id, line.text);
  };
}

long entries_in(const std::filesystem::path& directory) {
  return std::distance(std::filesystem::directory_iterator(directory), {});
}

}  // namespace

void compare(const RunOptions& options, std::string_view what, const Submit& one, const Submit& base,
             std::string_view aim, std::size_t in_flight) {
  std::vector<double> ratios;
  std::vector<double> rates;
  for (int round = 0; round <= options.rounds; ++round) {
    const double base_rate = rate_of(base, in_flight, options.seconds);
    const double rate = rate_of(one, in_flight, options.seconds);
    if (round == 0) continue;
    rates.push_back(rate);
    ratios.push_back(rate / base_rate);
  }
  fmt::print("{}, {} in flight: {:.2f} (min {:.2f}, max {:.2f}; {:.0f} commands/s); aim: at least {}\n", what,
             in_flight, median(ratios).value_or(0), std::ranges::min(ratios), std::ranges::max(ratios),
             median(rates).value_or(0), aim);
}

keel::Host open_host(const Seat& seat) {
  keel::HostOptions options{.cluster = "bench",
                            .id = seat.id,
                            .hosts = seat.addresses(),
                            .directory = seat.data,
                            .make_machine = [](const keel::GroupInfo&) { return std::make_unique<Stateless>(); },
                            .start = keel::Start::new_cluster,
                            .threads = seat.plan.threads};
  options.admin.listen = loopback_address(seat.admin_port);
  options.clients.listen = loopback_address(seat.client_port);
  options.log = log_of_host(seat);
  if (seat.plan.server == Server::placing_host) options.placement = keel::PlacementOptions{.replicas = 1};
  if (seat.plan.server != Server::host) {
    options.make_machine = [](const keel::GroupInfo&) { return std::make_unique<KeysInMemory>(); };
    options.ranges = range_options();
  }
  return value_or_throw(keel::Host::open(std::move(options)));
}

Groups create_groups(keel::Host& host, std::uint64_t first, std::uint64_t last, bool are_ranges,
                     const std::vector<std::uint64_t>& voters) {
  std::vector<std::future<keel::Result<void>>> created;
  for (std::uint64_t id = first; id <= last; ++id) {
    const auto range = are_ranges ? std::optional(keys_of(id)) : std::nullopt;
    created.push_back(host.create_group({.id = id, .voters = voters, .range = range}, patient));
  }
  Groups groups;
  for (std::uint64_t id = first; id <= last; ++id) {
    value_or_throw(created.at(id - first).get());
    if (voters.front() == 1) groups.push_back(value_or_throw(host.group(id)));
  }
  return groups;
}

Groups groups_led_by(const keel::Host& host, std::size_t most) {
  Groups groups;
  for (const keel::GroupStatus& each :
       value_or_throw(host.groups({.only = keel::GroupFilter::led_here, .limit = most}).get()).groups)
    groups.push_back(value_or_throw(host.group(each.info.id)));
  return groups;
}

void settle(const keel::Host& host) {
  for (int quiet = 0; quiet < 10; std::this_thread::sleep_for(std::chrono::milliseconds(40))) {
    value_or_throw(check_interrupt());
    quiet = value_or_throw(host.groups({.limit = 0}).get()).awake == 0 ? quiet + 1 : 0;
  }
}

void wait_until_healthy(const keel::Host& host) {
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    const keel::GroupList list = value_or_throw(host.groups({.only = keel::GroupFilter::unhealthy, .limit = 1}).get());
    if (list.in_cluster >= list.here && list.groups.empty()) return;
  }
}

void read_each_range(const keel::Host& host) {
  std::vector<std::future<keel::Result<void>>> reads;
  for (const keel::GroupStatus& each :
       value_or_throw(host.groups({.only = keel::GroupFilter::here, .limit = 10'000}).get()).groups) {
    if (!each.range) continue;
    const auto query = [](const keel::RangeReader& reader) { (void)reader.get(reader.range().begin); };
    reads.push_back(
        value_or_throw(host.group(each.info.id)).read<keel::RangeReader>(query, {.timeout = patient.timeout}));
  }
  for (auto& each : reads)
    value_or_throw(each.get());
}

Usage usage_of(Cluster& cluster, std::uint64_t id) {
  const pid_t pid = cluster.has_process(id) ? cluster.process(id).pid() : getpid();
  const std::filesystem::path process = fmt::format("/proc/{}", pid);
  Usage usage{
      .memory = memory_of(pid), .threads = entries_in(process / "task"), .descriptors = entries_in(process / "fd")};
  std::string main_loop;
  std::ifstream(main_loop_file(cluster.seat(id))) >> main_loop;
  for (const auto& thread : std::filesystem::directory_iterator(process / "task")) {
    double nanoseconds = 0;
    std::ifstream(thread.path() / "schedstat") >> nanoseconds;
    usage.cpu_seconds += nanoseconds / 1e9;
    if (thread.path().filename() == main_loop) usage.main_loop_seconds = nanoseconds / 1e9;
  }
  std::string name;
  std::ifstream(process / "io") >> name >> usage.read_bytes;
  return usage;
}

}  // namespace bench::groups
