// Measures a consumer of keys that follows many ranges.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <future>
#include <iterator>
#include <map>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/range_hosts.hpp"
#include "keel-bench/ranges.hpp"

namespace bench::groups {
namespace {

constexpr std::uint64_t few_followed_ranges = 10;
constexpr int followed_writes_per_second = 200;

// In milliseconds, from the submission of each write.
struct FollowedTimes {
  std::vector<double> deliveries;
  std::vector<double> replies;
};

// The lines of the kernel's table are "NUMBER: LOCAL:PORT REMOTE:PORT STATE ...", in hex. State 01 is established.
// The table can repeat a connection if other sockets are opened while it is read.
std::size_t connections_to(int port) {
  std::ifstream table("/proc/net/tcp");
  std::set<std::string> endpoints;
  for (std::string line; std::getline(table, line);) {
    const std::size_t end = line.find(fmt::format(":{:04X} 01 ", port));
    if (end != std::string::npos) endpoints.insert(line.substr(0, end).substr(line.find(':')));
  }
  return endpoints.size();
}

std::string followed_key_in(std::string_view command) { return std::string(command.substr(1, key_of(0, 0).size())); }

void catch_up(keel::KeyConsumer& consumer) {
  while (!value_or_throw(consumer.next().get()).is_empty())
    value_or_throw(check_interrupt());
}

// Writes to random ranges among the first `written`. Each key ends in the number of its write.
void follow_round(RangeHosts& hosts, const Groups& ranges, std::size_t written, double seconds,
                  keel::KeyConsumer& consumer, FollowedTimes& times) {
  using Clock = std::chrono::steady_clock;
  catch_up(consumer);
  const auto writes = static_cast<std::size_t>(seconds * followed_writes_per_second) + 1;
  std::vector<Clock::time_point> submitted(writes);
  auto writer = std::async(std::launch::async, [&] {
    const Clock::time_point began = Clock::now();
    std::vector<double> replies(writes);
    std::size_t next = 0;
    const auto submit = [&](Window& window) {
      const std::size_t number = next++;
      std::this_thread::sleep_until(began + std::chrono::microseconds(number * 1'000'000 / followed_writes_per_second));
      const keel::Group& range = ranges.at(hosts.maker().number_below(written));
      submitted[number] = Clock::now();
      range.submit(hosts.maker().write(key_of(range.info().id, number)), patient,
                   [&, number, done = window.completion()](keel::Result<keel::Applied> applied) mutable {
                     replies[number] = 1000 * seconds_since(submitted[number]);
                     done(std::move(applied));
                   });
    };
    keep_in_flight(submit, writes, for_commands(writes));
    return replies;
  });
  std::map<std::size_t, Clock::time_point> delivered;  // by number
  while (delivered.size() < writes) {
    const bool are_written = writer.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    const keel::KeyBatch batch = value_or_throw(consumer.next().get());
    if (batch.is_empty() && are_written) break;
    for (const keel::FollowedCommand& command : batch.commands)
      delivered.emplace(std::stoull(followed_key_in(command.text()).substr(6)), Clock::now());
  }
  std::ranges::copy(writer.get(), std::back_inserter(times.replies));
  if (delivered.size() < writes)
    throw std::runtime_error(fmt::format("the consumer has got {} of {} writes", delivered.size(), writes));
  for (const auto& [number, time] : delivered)
    times.deliveries.push_back(std::chrono::duration<double, std::milli>(time - submitted.at(number)).count());
}

std::string ratio_of_medians(const std::vector<double>& many, const std::vector<double>& few) {
  const double own = median(many).value_or(0);
  const double base = median(few).value_or(0);
  return fmt::format("{:.1f} ({:.1f} and {:.1f} ms)", own / base, own, base);
}

}  // namespace

// The rounds alternate. A write that must wake its range takes longer with or without a consumer, so writes that are
// spread over all ranges are measured apart, and beside their replies.
void measure_range_follow(const RunOptions& options, const RangeSizes& sizes) {
  RangeHosts hosts(options);
  const Groups ranges = hosts.create(std::max(sizes.ranges, few_followed_ranges), true);
  keel::ClientOptions servers{.servers = {}, .cluster = "bench"};
  for (const std::uint64_t id : {1, 2, 3})
    servers.servers.push_back(loopback_address(hosts.cluster().seat(id).client_port));
  keel::Client client = value_or_throw(keel::Client::open(servers));
  const auto follow = [&](std::uint64_t count) {
    return client.for_range({key_of(1, 0), key_of(count + 1, 0)})
        .follow({.key_of = followed_key_in, .wait = std::chrono::seconds(1)});
  };
  keel::KeyConsumer of_all = follow(ranges.size());
  catch_up(of_all);
  std::size_t connections = 0;
  for (const std::uint64_t id : {1, 2, 3})
    connections += connections_to(hosts.cluster().seat(id).client_port);
  fmt::print("connections of a consumer of {} ranges to three hosts: {}; aim: one or two per host\n", ranges.size(),
             connections);

  keel::KeyConsumer of_few = follow(few_followed_ranges);
  FollowedTimes few;
  FollowedTimes many;
  FollowedTimes spread;
  for (int round = 0; round < options.rounds; ++round) {
    follow_round(hosts, ranges, few_followed_ranges, options.seconds, of_few, few);
    follow_round(hosts, ranges, few_followed_ranges, options.seconds, of_all, many);
    follow_round(hosts, ranges, ranges.size(), options.seconds, of_all, spread);
  }
  fmt::print(
      "its median delay / that of a consumer of the {} ranges that get {} writes per second: {}; aim: at most 2\n",
      few_followed_ranges, followed_writes_per_second, ratio_of_medians(many.deliveries, few.deliveries));
  fmt::print("the same if those writes go to all ranges: {}; for the replies to the writer: {}\n",
             ratio_of_medians(spread.deliveries, few.deliveries), ratio_of_medians(spread.replies, few.replies));
}

}  // namespace bench::groups
