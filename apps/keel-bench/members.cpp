#include "keel-bench/members.hpp"

#include <poll.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel/raft/log.hpp"
#include "keel/raft/options.hpp"

ThreeMembers::ThreeMembers(bench::ClusterPlan plan) : cluster_(std::move(plan)) {
  for (int tries = 0; tries < 3000; ++tries) {
    poll(nullptr, 0, 10);
    bench::value_or_throw(bench::check_interrupt());
    for (leader_ = 1; leader_ <= 3; ++leader_) {
      if (process(leader_).has_said("leader\n")) return;
    }
  }
  throw std::runtime_error("no leader within 30 s");
}

void ThreeMembers::stop(int id) {
  process(id).finish();
  cluster_.kill(id);
}

bool ThreeMembers::warm_up(std::size_t payload, double seconds) {
  const std::uint64_t cached = keel::RaftOptions{.seed = 0}.log_cache_bytes / (payload + keel::Log::entry_overhead);
  constexpr double step = 0.25;
  for (int steps = 0; applied(leader_) <= cached && steps * step < seconds; ++steps)
    run(64, step, payload);
  return applied(leader_) > cached;
}

bench::Sample ThreeMembers::run(std::size_t in_flight, double seconds, std::size_t payload, bench::Way way) {
  const double cpu = cpu_of_all();
  const int id = way == bench::Way::follower ? leader_ % 3 + 1 : leader_;
  process(id).say(fmt::format("run {} {} {} {}\n", in_flight, seconds, payload, static_cast<int>(way)));
  return hear_figures(id, cpu, seconds + 60);
}

bench::Sample ThreeMembers::run_during(std::size_t in_flight, std::size_t payload,
                                       const std::function<void()>& meanwhile) {
  constexpr int no_limit = 3600;  // seconds
  const double cpu = cpu_of_all();
  process(leader_).say(fmt::format("run {} {} {}\n", in_flight, no_limit, payload));
  meanwhile();
  process(leader_).say("end\n");
  return hear_figures(leader_, cpu, 60);
}

bench::Sample ThreeMembers::hear_figures(int id, double cpu_before, double patience) {
  const std::string line = process(id).hear("figures", patience);
  bench::Sample sample;
  double syncs = 0;
  double bytes = 0;
  if (std::sscanf(line.c_str(), "figures %lf %lf %lf %lf %lf %lf %" SCNu64, &sample.seconds, &sample.per_second,
                  &sample.p50_us.emplace(), &sample.p99_us.emplace(), &syncs, &bytes, &sample.failures) != 7) {
    throw std::runtime_error("malformed reply from a member: " + line);
  }
  const double commands = std::max(1.0, sample.per_second * sample.seconds);
  sample.cpu_us = (cpu_of_all() - cpu_before) * 1e6 / commands;
  sample.syncs = syncs / commands;
  sample.leader_bytes = bytes / commands;
  return sample;
}

void ThreeMembers::grow(std::uint64_t mebibytes) {
  for (std::uint64_t i = 0; i < mebibytes; ++i) {
    if (process(leader_).ask("grow\n") != "grow 1") throw std::runtime_error("a command has failed");
  }
}

void ThreeMembers::verify() {
  if (process(leader_).ask("verify\n", 660) != "verify 1") throw std::runtime_error("the members were not found equal");
}

double ThreeMembers::restart(int id) {
  stop(id);
  return bench::seconds_of([&] {
    start(id);
    (void)applied(id);
  });
}

std::uint64_t ThreeMembers::applied(int id) { return std::stoull(process(id).ask("applied\n").substr(7)); }
std::uint64_t ThreeMembers::peak_memory(int id) { return std::stoull(process(id).ask("memory\n").substr(6)); }

double ThreeMembers::cpu_of_all() {
  double total = 0;
  for (int id = 1; id <= 3; ++id) {
    if (cluster_.has_process(id)) total += std::stod(process(id).ask("cpu\n").substr(3));
  }
  return total;
}
