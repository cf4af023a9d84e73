#include <algorithm>
#include <array>

#include "sim/runs.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// A schedule's text has whole microseconds.
Duration whole_between(Random& random, Duration low, Duration high) { return random.between(low, high) / 1us * 1us; }

WorldOptions draw_site(Random random) {
  WorldOptions world;
  world.nodes = random.pick(std::array<std::size_t, 8>{1, 1, 1, 2, 3, 3, 3, 5});
  world.node.raft.election_timeout = random.pick(std::array<Duration, 3>{400ms, 1s, 1s});
  world.node.raft.heartbeat_interval = world.node.raft.election_timeout / 4;
  world.node.snapshot_log_bytes = random.pick(std::array<std::uint64_t, 3>{2u << 10, 8u << 10, 64u << 20});
  world.node.check_interval = random.pick(std::array<Duration, 2>{5s, 5min});
  world.node.scrub_interval = random.pick(std::array<Duration, 2>{20s, 1h});
  world.segment_bytes = random.pick(std::array<std::uint64_t, 2>{16u << 10, 64u << 10});
  world.snapshot_part_bytes = random.pick(std::array<std::uint32_t, 2>{512, 64u << 10});
  world.sync_latency = whole_between(random, 100us, 3ms);
  world.sync_jitter = whole_between(random, 0us, 5ms);
  world.link.min_latency = world.link.max_latency = whole_between(random, 50us, 10ms);
  if (random.chance(0.3)) world.machine_latency = whole_between(random, 1ms, 20ms);
  if (random.chance(0.5)) world.first_segment_bytes = 4096;
  world.node.max_apply_entries = random.pick(std::array<std::size_t, 3>{4, 4096, 4096});
  world.node.max_held_log_bytes = random.pick(std::array<std::uint64_t, 2>{16u << 10, 1u << 30});
  world.node.max_machine_stall = 2s;
  if (random.chance(0.3)) world.node.snapshot_log_ratio = 4;
  return world;
}

// A run with a database costs two or three times as much as another.
PlannedMachine draw_machine(Random random) {
  PlannedMachine machine;
  const std::uint64_t percent = random.below(100);
  if (percent < 40) machine.store = StoreKind::files;
  if (percent < 8) machine.store = StoreKind::sqlite;
  if (percent < 3) machine.store = StoreKind::rocksdb;
  if (random.chance(0.5)) machine.thread = random.chance(0.5) ? ThreadPlace::inside : ThreadPlace::outside;
  machine.wrapper = random.chance(0.5);
  machine.timers = random.chance(0.5);
  return machine;
}

// With small limits, a few hundred commands are enough to keep a machine busy and to fill the log several times.
void make_saturation_cheap(NodeOptions& node) {
  node.max_apply_entries = 4;
  node.snapshot_log_bytes = std::min<std::uint64_t>(node.snapshot_log_bytes, 8u << 10);
  node.snapshot_log_ratio = 1;
  node.max_held_log_bytes = 16u << 10;
}

std::vector<PlannedFault> draw_injected_faults(const Schedule& schedule, Random random) {
  constexpr std::array kinds{FaultKind::crash,   FaultKind::crash,     FaultKind::crash,    FaultKind::crash_all,
                             FaultKind::pause,   FaultKind::isolate,   FaultKind::isolate,  FaultKind::cut_pair,
                             FaultKind::one_way, FaultKind::slow_disk, FaultKind::hang_disk};
  const Duration timeout = schedule.world.node.raft.election_timeout;
  const Duration longest_gap = random.pick(std::array{3, 6, 20}) * timeout;
  std::vector<PlannedFault> faults;
  for (Duration at{}; (at += whole_between(random, 0us, longest_gap)) < schedule.storm;) {
    PlannedFault fault{.at = at, .kind = random.pick(kinds), .node = NodeId(1), .leader = random.chance(0.4)};
    fault.lasts = whole_between(random, 10ms, 5 * timeout);
    fault.place = random.below(1000);
    if (fault.kind == FaultKind::slow_disk) fault.by = whole_between(random, 1ms, timeout / 4);
    if (fault.kind == FaultKind::pause) fault.machine_only = random.chance(0.4);
    if (fault.kind == FaultKind::crash) {
      fault.mid_write = random.chance(0.3);
      fault.nth = fault.mid_write ? random.between(1, 6) : 0;
      fault.power_cut = !fault.mid_write && random.chance(0.5);
    }
    faults.push_back(fault);
  }
  return faults;
}

// Most steps need three members or more, and old machines need a replacement before them.
std::vector<PlannedStep> draw_steps(const Schedule& schedule, Random random) {
  constexpr std::array frequent{StepKind::grow,         StepKind::replace,     StepKind::replace,
                                StepKind::old_machine,  StepKind::old_machine, StepKind::empty_directory,
                                StepKind::absent_member};
  constexpr std::array for_stores{StepKind::saturate,       StepKind::hang_machine, StepKind::damage_snapshot,
                                  StepKind::name_consumers, StepKind::restore,      StepKind::recover};
  const bool has_database = schedule.machine.store >= StoreKind::sqlite;
  std::vector<PlannedStep> steps(random.between(4, 7));
  for (PlannedStep& step : steps) {
    step.kind = random.chance(0.35) ? random.pick(frequent) : static_cast<StepKind>(random.below(step_kinds));
    if (has_database && random.chance(0.25)) step.kind = random.pick(for_stores);
    if (has_database && random.chance(0.15)) step.kind = StepKind::damage_log_end;
    step.calm = random.chance(step.kind == StepKind::roll ? 0.5 : 0.1);
    step.choice = random.below(1'000'000);
  }
  if (schedule.world.nodes < 3 && random.chance(0.8)) steps[0].kind = steps[1].kind = StepKind::grow;
  return steps;
}

}  // namespace

Schedule draw_operator_schedule(std::uint64_t seed, const Profile& profile) {
  const Random random(seed ^ 0x6f7073);
  Schedule schedule;
  schedule.seed = seed;
  schedule.profile = profile.name;
  schedule.world = draw_site(random.fork(1));
  schedule.storm = 2 * storm_time;
  schedule.sessions = random.fork(5).chance(0.7);
  schedule.machine = draw_machine(random.fork(6));
  schedule.automatic_start = random.fork(2).chance(0.5);
  schedule.faults = draw_injected_faults(schedule, random.fork(3));
  schedule.steps = draw_steps(schedule, random.fork(4));
  if (std::ranges::count(schedule.steps, StepKind::saturate, &PlannedStep::kind) > 0)
    make_saturation_cheap(schedule.world.node);
  schedule.whole_replicas = true;
  return schedule;
}

}  // namespace keel::sim
