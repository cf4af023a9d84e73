// Draws a schedule from a seed: the cluster and its settings, the faults, and the clients' operations.
#include <algorithm>
#include <array>
#include <tuple>

#include "keel/sim/random_run.hpp"
#include "keel/sim/schedule.hpp"
#include "sim/runs.hpp"
#include "stores/storage/wal/sector_prints.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// Draws whole microseconds, which is the precision of a schedule's text.
Duration micros(Random& random, Duration low, Duration high) {
  return std::chrono::microseconds(
      random.between(static_cast<std::uint64_t>(low / 1us), static_cast<std::uint64_t>(high / 1us)));
}

std::size_t draw_nodes(const Profile& profile, Random& random) {
  if (!profile.swarm) return random.between(profile.min_nodes, profile.max_nodes);
  static constexpr std::array<std::size_t, 20> often = {1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 5, 5, 6, 7, 7};
  return random.pick(often);
}

// Always draws, whether the value is used or not, so that later draws do not depend on it.
WorldOptions draw_world(const Profile& profile, Random random) {
  WorldOptions options;
  options.nodes = draw_nodes(profile, random);
  options.pre_vote = random.chance(0.7);
  options.check_quorum = random.chance(0.7);
  options.encode = random.chance(0.7);
  options.log = random.chance(0.8) ? LogKind::write_ahead : LogKind::memory;

  RaftOptions& raft = options.node.raft;
  raft.election_timeout = micros(random, 150ms, 500ms);
  raft.heartbeat_interval =
      raft.election_timeout / static_cast<Duration::rep>(random.between(3, 10)) / 1us * Duration(1us);
  raft.write_stall_timeout = random.chance(0.2) ? Duration(0) : micros(random, 500ms, 4s);
  raft.split_vote_detection = random.chance(0.8);
  raft.eager_commit = random.chance(0.7);
  if (random.chance(0.5)) raft.max_append_entries = random.between(1, 16);
  if (random.chance(0.3)) raft.max_append_bytes = random.between(100, 4000);
  if (random.chance(0.5)) raft.max_inflight_messages = random.between(1, 8);
  if (random.chance(0.3)) raft.max_inflight_bytes = random.between(1000, 100'000);
  if (random.chance(0.5)) raft.log_cache_bytes = random.between(0, 20'000);
  if (random.chance(0.3)) raft.max_uncommitted_bytes = random.between(200'000, 400'000);
  if (random.chance(0.1)) raft.max_pending_reads = random.between(1, 4);
  if (random.chance(0.3)) options.node.max_apply_entries = random.between(1, 8);
  if (random.chance(0.2)) options.node.max_waiting_commands = random.between(1, 4);
  if (random.chance(0.1)) options.node.max_waiting_reads = random.between(1, 4);

  options.link.min_latency = micros(random, 50us, 1ms);
  options.link.max_latency = options.link.min_latency + micros(random, Duration(0), 4ms);
  options.sync_latency = micros(random, 50us, 3ms);
  options.sync_jitter = micros(random, Duration(0), 3ms);
  options.segment_bytes = 4096 * random.between(1, random.chance(0.5) ? 4 : 64);

  // A few commands reach this limit.
  if (random.chance(0.15)) raft.max_uncommitted_bytes = random.between(100, 1500);
  const bool busy = random.chance(0.25);
  const Duration grain = micros(random, 1ms, 20ms);
  // A node that acts rarely and does little each time would not catch up within recovery_bound.
  const std::size_t a_round = std::min({raft.max_append_entries * raft.max_inflight_messages,
                                        raft.max_append_bytes / 100 * raft.max_inflight_messages,
                                        raft.max_inflight_bytes / 100, options.node.max_apply_entries});
  if (profile.swarm && busy) options.grain = a_round < 20 ? grain / 10 / 1us * 1us : grain;

  // A new machine applies the whole log, possibly entry by entry, and must still catch up within recovery_bound.
  const bool slow = random.chance(0.3);
  const Duration latency = micros(random, 1ms, 50ms);
  if (slow) options.machine_latency = options.node.max_apply_entries < 20 ? latency / 100 / 1us * 1us : latency;
  options.durable_machine = random.chance(0.3);

  // The snapshot threshold is small, so that a run takes many snapshots, and a node that was away for some seconds
  // needs one.
  if (random.chance(0.7)) options.node.snapshot_log_bytes = random.between(1000, random.chance(0.7) ? 5000 : 50'000);
  const std::size_t piece_bytes = random.between(400, 4000);
  // With a grain, each piece takes long, so small pieces are used only without one.
  if (options.grain == Duration(0)) options.snapshot_piece_bytes = piece_bytes;
  options.snapshot_part_bytes = static_cast<std::uint32_t>(random.between(2000, 50'000));
  options.node.scrub_interval = 20s;
  options.node.check_interval = 4s;
  // A write may take dozens of disk operations, each at least a grain: with small segments it creates files.
  if (raft.write_stall_timeout > Duration(0))
    raft.write_stall_timeout = std::max(raft.write_stall_timeout, 100 * options.grain);
  const std::size_t founders = random.between(1, options.nodes);
  if (has(profile.faults, Fault::members)) options.founders = founders;
  const Duration lease = micros(random, 50ms, raft.election_timeout);
  if (has(profile.faults, Fault::leases)) options.lease = lease;
  if (random.chance(0.4)) raft.max_append_delay = micros(random, 100us, 10ms);
  if (random.chance(0.3)) options.first_segment_bytes = 4096;
  if (random.chance(0.3)) options.node.snapshot_log_ratio = 4;
  if (random.chance(0.15)) {  // each snapshot frees several files, which are large enough to be reused with prints
    options.segment_bytes = SectorPrints::min_segment_bytes;
    options.node.snapshot_log_bytes = random.between(15'000, 30'000);
  }
  return options;
}

// The kinds of faults of a run: those of its profile; in a swarm all, one, or a random subset of them, so that frequent
// faults do not always hide the effects of others.
Fault draw_kinds(const Profile& profile, Random& random) {
  static constexpr std::array<Fault, 10> each = {Fault::weather,    Fault::partitions, Fault::crashes,   Fault::pauses,
                                                 Fault::leadership, Fault::slow_disks, Fault::bad_disks, Fault::clocks,
                                                 Fault::rot,        Fault::losses};
  const std::uint64_t how = random.below(std::uint64_t{10});
  const Fault one = random.pick(each);
  Fault any = Fault::none;
  for (const Fault fault : each) {
    if (random.chance(0.5)) any = any | fault;
  }
  if (!profile.swarm || how < 2) return profile.faults;
  return how < 4 || any == Fault::none ? one : any;
}

enum class FaultTarget : std::uint8_t { no_node, any_node, leader, often_leader };

// How a kind of fault is drawn. Each seed's run depends on the order of the rows.
struct FaultRow {
  FaultKind kind;
  Fault needs;
  unsigned weight;
  FaultTarget target;
  Duration shortest = {};
  Duration longest = {};  // 0: the fault has no duration
};
constexpr FaultRow fault_rows[] = {
    {FaultKind::weather, Fault::weather, 3, FaultTarget::no_node, 200ms, 6s},
    {FaultKind::bad_link, Fault::weather, 2, FaultTarget::any_node, 500ms, 8s},
    {FaultKind::isolate, Fault::partitions, 3, FaultTarget::often_leader, 100ms, 6s},
    {FaultKind::split, Fault::partitions, 2, FaultTarget::no_node, 100ms, 6s},
    {FaultKind::cut_pair, Fault::partitions, 2, FaultTarget::often_leader, 100ms, 8s},
    {FaultKind::one_way, Fault::partitions, 2, FaultTarget::often_leader, 100ms, 8s},
    {FaultKind::crash, Fault::crashes, 4, FaultTarget::often_leader, 0ms, 4s},
    {FaultKind::crash_all, Fault::crashes, 1, FaultTarget::no_node, 0ms, 2s},
    {FaultKind::pause, Fault::pauses, 2, FaultTarget::often_leader, 10ms, 5s},
    {FaultKind::transfer, Fault::leadership, 1, FaultTarget::leader},
    {FaultKind::step_down, Fault::leadership, 1, FaultTarget::leader},
    {FaultKind::fire_timer, Fault::leadership, 1, FaultTarget::any_node},
    {FaultKind::slow_disk, Fault::slow_disks, 2, FaultTarget::often_leader, 500ms, 6s},
    {FaultKind::hang_disk, Fault::slow_disks, 1, FaultTarget::often_leader, 100ms, 8s},
    {FaultKind::break_disk, Fault::bad_disks, 2, FaultTarget::often_leader, 600ms, 5s},
    {FaultKind::fill_disk, Fault::bad_disks, 1, FaultTarget::often_leader, 500ms, 8s},
    {FaultKind::rot, Fault::rot, 1, FaultTarget::no_node, 0ms, 1s},
    {FaultKind::lose_directory, Fault::losses, 1, FaultTarget::often_leader},
    {FaultKind::old_copy, Fault::losses, 1, FaultTarget::often_leader, 500ms, 8s},
    {FaultKind::lose_writes, Fault::losses, 1, FaultTarget::any_node, 5ms, 1s},
    {FaultKind::clock_rate, Fault::clocks | Fault::leases, 2, FaultTarget::often_leader, 1s, 10s},
    {FaultKind::clock_stop, Fault::clocks, 1, FaultTarget::often_leader, 500ms, 6s},
    {FaultKind::clock_jump, Fault::clocks, 1, FaultTarget::often_leader},
    {FaultKind::change_members, Fault::members, 8, FaultTarget::leader, 500ms, 8s},
    {FaultKind::renew_disk, Fault::members, 3, FaultTarget::any_node, 0ms, 2s},
    {FaultKind::stray_leader, Fault::losses, 1, FaultTarget::often_leader},
    {FaultKind::cut_log, Fault::rot, 2, FaultTarget::often_leader, 500ms, 4s},
    {FaultKind::lose_entries, Fault::weather, 1, FaultTarget::often_leader, 1s, 8s},
    {FaultKind::change_settings, Fault::leadership, 1, FaultTarget::leader, 500ms, 4s},
    {FaultKind::change_settings, Fault::leases, 4, FaultTarget::leader, 500ms, 4s},
};

class FaultGenerator {
 public:
  FaultGenerator(const Schedule& schedule, const Profile& profile, Random random)
      : schedule_(schedule), nodes_(schedule.world.nodes), random_(random) {
    const Fault on = draw_kinds(profile, random_);
    rotten_ = random_.between(1, nodes_);
    if (schedule.world.founders != 0) rotten_ = nodes_ - (nodes_ - 1) / 2;  // see MemberChanges::can_spare
    std::vector<FaultRow> unscaled;
    for (const FaultRow& row : fault_rows) {
      const std::uint64_t factor = random_.below(std::uint64_t{4});
      if (!has(on, row.needs)) continue;
      unscaled.insert(unscaled.end(), row.weight, row);
      rows_.insert(rows_.end(), row.weight * factor, row);
    }
    if (rows_.empty()) rows_ = unscaled;  // at least one kind
  }

  std::vector<PlannedFault> draw() {
    if (rows_.empty()) return {};
    const Duration pace = random_.between(100ms, 2500ms);  // mean time between faults
    for (Duration at = micros(random_, 0ms, 2 * pace); at < schedule_.storm; at += micros(random_, 0ms, 2 * pace)) {
      const FaultRow row = random_.pick(rows_);
      fault_ = {.at = at, .kind = row.kind};
      add(row);
    }
    return std::move(faults_);
  }

 private:
  NodeId any() { return NodeId(random_.between(1, nodes_)); }
  std::uint64_t any_place() { return random_.next() >> 16; }
  void aim(FaultTarget target) {
    if (target != FaultTarget::no_node) fault_.node = any();
    fault_.leader = target == FaultTarget::leader || (target == FaultTarget::often_leader && random_.chance(0.5));
  }

  void add(const FaultRow& row) {
    if (row.kind == FaultKind::cut_pair) return add_cut_pairs(row);
    aim(row.target);
    if (!draw_parameters()) return;
    if (row.longest > Duration()) fault_.lasts = micros(random_, row.shortest, row.longest);
    faults_.push_back(fault_);
  }
  // Some pairs of nodes cannot communicate, while others can reach both.
  void add_cut_pairs(const FaultRow& row) {
    fault_.lasts = micros(random_, row.shortest, row.longest);
    for (std::uint64_t pairs = random_.between(1, nodes_); pairs > 0; --pairs) {
      aim(row.target);
      fault_.other = any();
      if (fault_.node != fault_.other) faults_.push_back(fault_);
    }
  }

  // Returns false if the fault cannot happen.
  bool draw_parameters() {
    switch (fault_.kind) {
      case FaultKind::weather: weather(); break;
      case FaultKind::bad_link: return bad_link();
      case FaultKind::split: fault_.with = random_.between(1, (std::uint64_t{1} << nodes_) - 1); break;
      case FaultKind::one_way:
        fault_.inbound = random_.chance(0.5);
        for (std::uint64_t other = 0; other < nodes_; ++other) {
          if (!random_.chance(0.3)) fault_.with |= std::uint64_t{1} << other;
        }
        break;
      case FaultKind::crash:
        fault_.mid_write = random_.chance(0.6);
        fault_.change_settings = random_.chance(0.1);  // as in a rolling change of settings
        if (random_.chance(0.4)) fault_.by = micros(random_, 500ms, 2s);
        break;
      case FaultKind::transfer: fault_.other = any(); break;
      case FaultKind::fire_timer: fault_.timer = random_.below(std::uint64_t{3}); break;
      case FaultKind::slow_disk: fault_.by = micros(random_, 1ms, 100ms); break;
      case FaultKind::break_disk: break_disk(); break;
      case FaultKind::fill_disk: fault_.room = random_.below(std::uint64_t{20'000}); break;
      case FaultKind::rot: return rot();
      case FaultKind::lose_writes: fault_.power_cut = random_.chance(0.5); break;
      case FaultKind::clock_rate:
        fault_.rate = random_.chance(0.5) ? random_.between(1'010'000, 10'000'000) : random_.between(50'000, 990'000);
        if (schedule_.world.lease > Duration()) fault_.rate = random_.between(955'000, 1'045'000);
        break;
      case FaultKind::clock_jump: fault_.by = micros(random_, 1ms, 20s); break;
      case FaultKind::change_members: change_members(); break;
      case FaultKind::cut_log:
        fault_.other = any();
        fault_.power_cut = random_.chance(0.5);
        fault_.place = any_place();
        break;
      case FaultKind::change_settings: fault_.place = any_place(); break;
      default: break;
    }
    return true;
  }

  void weather() {
    const std::uint64_t strength = random_.chance(0.3) ? 300 : 50;
    if (random_.chance(0.6)) fault_.loss = strength;
    if (random_.chance(0.6)) fault_.duplicate = strength;
    if (random_.chance(0.6)) fault_.reorder = strength;
    if (random_.chance(0.5)) fault_.slower = random_.between(2, 50);
    if (random_.chance(0.4)) {
      fault_.spike = strength;
      fault_.spike_latency = micros(random_, 20ms, 2000ms);
    }
    if (random_.chance(0.3)) fault_.hint = 500;
    if (random_.chance(0.3)) fault_.bandwidth = random_.between(2000, 200'000);
  }
  bool bad_link() {
    fault_.other = any();
    if (fault_.node == fault_.other) return false;
    fault_.loss = random_.between(0, 700);
    fault_.reorder = 300;
    fault_.slower = random_.between(1, 200);
    if (random_.chance(0.5)) fault_.bandwidth = random_.between(500, 50'000);
    return true;
  }
  void break_disk() {
    static constexpr DiskOp often[] = {DiskOp::write, DiskOp::sync, DiskOp::create, DiskOp::read};
    static constexpr DiskOp seldom[] = {DiskOp::open, DiskOp::rename, DiskOp::remove};
    fault_.op = random_.chance(0.7) ? random_.pick(often) : random_.pick(seldom);
    const bool many = fault_.op == DiskOp::write || fault_.op == DiskOp::sync || fault_.op == DiskOp::read;
    fault_.nth = many ? random_.between(1, 5) : 1;
    fault_.power_cut = random_.chance(0.4);
  }
  // Bit rot always hits the same few nodes, so that a majority keeps all its data.
  bool rot() {
    const std::uint64_t most = (nodes_ - 1) / 2;
    if (most == 0) return false;
    fault_.node = NodeId((rotten_ + random_.below(most)) % nodes_ + 1);
    fault_.place = any_place();
    return true;
  }
  void change_members() {
    for (std::uint64_t id = 0; id < nodes_; ++id) {
      const std::uint64_t draw = random_.below(std::uint64_t{20});
      const std::uint64_t bit = std::uint64_t{1} << id;
      if (draw < 12) fault_.with |= bit;
      if (draw == 12) fault_.witnesses |= bit;
      if (draw > 12 && draw < 16) fault_.learners |= bit;
    }
  }

  const Schedule& schedule_;
  std::uint64_t nodes_;
  Random random_;
  std::vector<FaultRow> rows_;  // has each row as often as its weight in this run
  std::uint64_t rotten_ = 0;
  PlannedFault fault_;
  std::vector<PlannedFault> faults_;
};

void draw_alarms(Schedule& schedule, Random random) {
  const std::uint64_t everyone = (std::uint64_t{1} << schedule.world.nodes) - 1;
  for (PlannedFault& fault : schedule.faults) {
    if (fault.node == nobody || !random.chance(fault.kind == FaultKind::crash ? 0.5 : 0.2)) continue;
    fault.alarmed = random.chance(0.7) ? everyone : random.between(1, everyone);
  }
}

// The behaviour of all clients in one run.
struct ClientBehaviour {
  Random& random;  // the other fields are drawn from it, in their order
  std::uint64_t clients = random.between(2, 8);
  std::uint64_t keys = random.between(1, random.chance(0.2) ? 20 : 4);
  double hot = random.chance(0.3) ? 0.8 : 0;  // share of operations on the first key
  std::uint64_t reads = random.pick(std::array<std::uint64_t, 4>{10, 40, 40, 80});  // out of 100
  double follows = random.pick(std::array<double, 3>{0.2, 0.6, 1});  // share of operations sent to the leader
  Duration thinking = random.between(20ms, 300ms);
  Duration patience = micros(random, 300ms, 3s);
  double deadlines = random.pick(std::array<double, 3>{0, 0.7, 1});
  double big = random.chance(0.3) ? 0.02 : 0;
  std::uint64_t largest = random.between(2000, 60'000);
  std::vector<ReadLevel> levels = {ReadLevel::linearizable};  // of reads
};

// Some operations have a timeout; some writes are valid only in the node's current term.
void draw_operations(Schedule& schedule, const ClientBehaviour& habits, std::uint32_t client, Random random) {
  const std::size_t nodes = schedule.world.nodes;
  Random levels = random.fork(1);
  PlannedOperation operation{.client = client, .node = NodeId(random.between(1, nodes))};
  while ((operation.at += micros(random, 1us, 2 * habits.thinking)) < storm_time + recovery_bound + peace_time) {
    ++operation.number;
    if (random.chance(0.2)) operation.node = NodeId(random.between(1, nodes));
    operation.leader = random.chance(habits.follows);
    operation.key = random.chance(habits.hot) ? 0 : static_cast<std::uint32_t>(random.below(habits.keys));
    const bool reads = random.below(std::uint64_t{100}) < habits.reads;
    const std::uint64_t draw = random.below(std::uint64_t{4});
    operation.call = reads       ? RegisterCall::get
                     : draw < 2  ? RegisterCall::set
                     : draw == 2 ? RegisterCall::append
                                 : RegisterCall::compare_and_set;
    operation.logged = reads && random.chance(0.2);
    operation.patience = habits.patience;
    operation.deadline = random.chance(habits.deadlines);
    operation.forward = random.chance(0.8);
    operation.own_term = random.chance(0.05);
    const bool large = !reads && random.chance(habits.big);
    operation.level = levels.pick(habits.levels);
    operation.age = operation.level == ReadLevel::bounded ? micros(levels, 50ms, 3s) : Duration();
    operation.size = large ? static_cast<std::uint32_t>(random.between(1000, habits.largest)) : 0;
    schedule.operations.push_back(operation);
  }
}

}  // namespace

Schedule draw_schedule(std::uint64_t seed, const Profile& profile) {
  if (profile.whole_replicas) return draw_operator_schedule(seed, profile);
  const Random random(seed ^ 0x73696d);
  Schedule schedule;
  schedule.seed = seed;
  schedule.profile = profile.name;
  schedule.world = draw_world(profile, random.fork(1));
  schedule.storm = storm_time;
  schedule.sessions = profile.all_reads;
  schedule.automatic_start = random.fork(4).chance(0.5);
  schedule.faults = FaultGenerator(schedule, profile, random.fork(2)).draw();
  draw_alarms(schedule, random.fork(5));
  Random clients = random.fork(3);
  ClientBehaviour habits{clients};
  if (has(profile.faults, Fault::leases)) habits.levels = {ReadLevel::lease};
  if (profile.all_reads)
    habits.levels = {ReadLevel::linearizable, ReadLevel::lease, ReadLevel::bounded, ReadLevel::local};
  for (std::uint32_t i = 1; i <= habits.clients; ++i)
    draw_operations(schedule, habits, i, clients.fork(i));
  std::ranges::sort(schedule.operations, {},
                    [](const PlannedOperation& each) { return std::tuple(each.at, each.client, each.number); });
  return schedule;
}

}  // namespace keel::sim
