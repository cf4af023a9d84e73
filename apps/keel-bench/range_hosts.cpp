#include "keel-bench/range_hosts.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"

namespace bench::groups {
namespace {

constexpr std::uint64_t keys_per_fill = 256;
constexpr std::uint64_t written_keys = 100'000;  // in all groups of a load together

}  // namespace

Groups RangeHosts::create(std::uint64_t count, bool are_ranges, const std::vector<std::uint64_t>& voters) {
  Groups groups = create_groups(host_, last_id_ + 1, last_id_ + count, are_ranges, voters);
  last_id_ += count;
  settle(host_);
  return groups;
}

void RangeHosts::submit_to(std::uint64_t id, const std::string& command, Window& window) {
  if (const auto here = host_.group(id)) return here->submit(command, patient, window.completion());
  if (!client_)
    client_.emplace(value_or_throw(
        keel::Client::open({.servers = {loopback_address(cluster_.seat(3).client_port)}, .cluster = "bench"})));
  client_->group(id).submit(command, patient, window.completion());
}

void RangeHosts::fill(std::uint64_t ranges, std::uint64_t first, std::uint64_t end) {
  fmt::print(stderr, "writing {} MiB\n", ranges * (end - first) / keys_per_mib);
  const std::uint64_t per_range = (end - first + keys_per_fill - 1) / keys_per_fill;
  std::uint64_t next = 0;
  const auto submit = [&](Window& window) {
    const std::uint64_t id = last_id_ - ranges + 1 + (next / per_range);
    const std::uint64_t key = first + (next++ % per_range * keys_per_fill);
    submit_to(id, maker_.fill(id, key, std::min(keys_per_fill, end - key)), window);
  };
  keep_in_flight(submit, 16, for_commands(per_range * ranges));
}

Submit RangeHosts::writes_to(const Groups& groups) {
  return [this, &groups, next = std::size_t{0}](Window& window) mutable {
    const keel::Group& group = groups.at(next++ % groups.size());
    const std::uint64_t number = maker_.number_below((written_keys / groups.size()) + 1);
    group.submit(maker_.write(key_of(group.info().id, number)), patient, window.completion());
  };
}

void RangeHosts::kill_third() {
  client_.reset();
  cluster_.kill(3);
}

Groups led_here(const Groups& groups) {
  Groups led;
  for (const keel::Group& group : groups) {
    if (value_or_throw(group.status().get()).raft.role == keel::RoleName::leader) led.push_back(group);
  }
  return led.empty() ? groups : led;
}

double time_writes(const Submit& write, Histogram& times, const std::function<void()>& meanwhile) {
  LoneWriter writer([&write] { keep_in_flight(write, 1, for_commands(1)); });
  const double seconds = seconds_of(meanwhile);
  for (const double time : writer.end())
    times.add(static_cast<std::int64_t>(time * 1e9));
  return seconds;
}

void sleep_for_a_round(const RunOptions& options) {
  std::this_thread::sleep_for(std::chrono::duration<double>(options.seconds));
  value_or_throw(check_interrupt());
}

}  // namespace bench::groups
