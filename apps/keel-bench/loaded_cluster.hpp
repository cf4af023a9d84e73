#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <stdexcept>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "keel-bench/machine.hpp"
#include "keel-bench/members.hpp"
#include "keel-bench/sustained_lines.hpp"
#include "keel-bench/sustained_member.hpp"

namespace bench::sustained {

// Further commands of a fixed rate wait in the benchmark, where their time counts too.
inline constexpr std::size_t most_in_flight = 8192;

enum class Caller : std::uint8_t { leader, client };

// Three members that speak the lines of sustained_lines.hpp.
class LoadedCluster {
 public:
  explicit LoadedCluster(ClusterPlan plan) : members_(std::move(plan)) {}

  // The load stays in the process that leads at its beginning, as an application's callers would.
  Sample run(const LoadPlan& plan, Caller caller) {
    const int leader = wait_for_leader();
    const Statuses before = statuses();
    const double others_before = busy_cpu() - own_cpu();
    Sample sample =
        caller == Caller::client
            ? load_through_client({before[0].client_address, before[1].client_address, before[2].client_address}, plan)
            : parse_line<Sample>(members_.process(leader).ask(line_of("load", plan), plan.seconds + 60));
    if (sample.commands < std::max<std::uint64_t>(plan.commands, 1)) {
      throw std::runtime_error(fmt::format("only {} commands succeeded in {:.0f} s. {}", sample.commands,
                                           sample.seconds, sample.first_failure));
    }
    const Statuses after = statuses();
    const auto added = [&](double MemberStatus::* count) { return sum(after, count) - sum(before, count); };
    const auto commands = static_cast<double>(sample.commands);
    const double cpu = added(&MemberStatus::cpu_seconds);
    sample.cpu_us = cpu * 1e6 / commands;
    const auto place = static_cast<std::size_t>(leader - 1);
    sample.leader_cpu_us = (after.at(place).cpu_seconds - before.at(place).cpu_seconds) * 1e6 / commands;
    sample.other_load = std::max(0.0, busy_cpu() - own_cpu() - others_before - cpu) / (sample.seconds * cores());
    sample.written_per_byte =
        added(&MemberStatus::written_bytes) / (3 * commands * static_cast<double>(plan.command_bytes));
    sample.snapshots = added(&MemberStatus::snapshots) / 3;
    sample.hand_overs = added(&MemberStatus::hand_overs);
    sample.unplanned_elections = added(&MemberStatus::unplanned_elections);
    return sample;
  }

  // Of all members since their start, and so also between the loads.
  double total(double MemberStatus::* count) {
    wait_for_leader();
    return sum(statuses(), count);
  }

 private:
  using Statuses = std::array<MemberStatus, 3>;

  static double sum(const Statuses& all, double MemberStatus::* count) {
    return all[0].*count + all[1].*count + all[2].*count;
  }
  MemberStatus status_of(int id) { return parse_line<MemberStatus>(members_.process(id).ask("status\n")); }
  Statuses statuses() { return {status_of(1), status_of(2), status_of(3)}; }

  int wait_for_leader() {
    for (int tries = 0; tries < 3000; ++tries) {
      for (int id = 1; id <= 3; ++id) {
        if (status_of(id).leads) return id;
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    throw std::runtime_error("no leader within 30 s");
  }

  ThreeMembers members_;
};

}  // namespace bench::sustained
