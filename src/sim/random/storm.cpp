#include "sim/random/storm.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "keel/sim/sim_disk.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// How long after the end of a fault a node may still report its effects. Longer than the node's own limit for a write.
constexpr Duration aftermath = 5s;
constexpr Duration before_next_try = 300ms;  // after a start that failed because of the disk
// How long to wait for a write that a crash is to interrupt.
constexpr Duration between_looks = 200us;
constexpr Duration longest_wait_for_a_write = 50ms;
constexpr Duration between_looks_for_a_transfer = 2ms;
constexpr Duration longest_transfer = 40ms;  // for a snapshot of typical size
// Segments that may be in use: the current one, and those prepared to follow it.
constexpr std::size_t open_segments = 3;
constexpr std::uint64_t longest_end = 400;  // bytes: one record, or a few

double probability(std::uint64_t of_1000) { return static_cast<double>(of_1000) / 1000; }

}  // namespace

const std::array<Storm::Begin, fault_kinds>& Storm::beginnings() {
  static const std::array<Begin, fault_kinds> all = {
      // by FaultKind
      &Storm::weather,      &Storm::bad_link,   &Storm::isolate,        &Storm::split,          &Storm::cut_pair,
      &Storm::one_way,      &Storm::crash,      &Storm::crash_all,      &Storm::pause,          &Storm::transfer,
      &Storm::step_down,    &Storm::fire_timer, &Storm::slow_disk,      &Storm::hang_disk,      &Storm::break_disk,
      &Storm::fill_disk,    &Storm::rot,        &Storm::lose_directory, &Storm::old_copy,       &Storm::lose_writes,
      &Storm::clock_rate,   &Storm::clock_rate, &Storm::clock_jump,     &Storm::change_members, &Storm::renew_disk,
      &Storm::stray_leader, &Storm::cut_log,    &Storm::lose_entries,   &Storm::change_settings};
  return all;
}

Storm::Storm(World& world, const Schedule& schedule)
    : world_(world), schedule_(schedule), losses_(world, *this), members_(world, *this) {}

void Storm::start() {
  is_injecting_ = true;
  next();
}

void Storm::next() {
  if (begun_ == schedule_.faults.size()) return;
  world_.timeline().post(0, SimTime(schedule_.faults[begun_].at), [this] {
    if (!is_injecting_) return;
    const PlannedFault& fault = schedule_.faults[begun_++];
    const NodeId leader = fault.leader ? world_.leader() : nobody;
    const NodeId node = leader == nobody ? fault.node : leader;
    (this->*beginnings()[static_cast<std::size_t>(fault.kind)])(fault, node);
    raise_alarms(fault, node);
    next();
  });
}

// Nothing that was planned during the storm happens after `calm`.
void Storm::later(Duration after, std::function<void()> what) {
  world_.timeline().post(0, world_.now() + after, [this, what = std::move(what)] {
    if (is_injecting_) what();
  });
}

void Storm::note(std::string_view what, NodeId node) { world_.note(TraceKind::fault, node, what); }

// Counts faults that took effect. The network, the disks and the World count the effects on messages, disks and events.
void Storm::count(std::string_view what, NodeId node) {
  counters_->add(fmt::format("faults: {}", what));
  note(what, node);
}

void Storm::expect(NodeId node, Trouble trouble) { world_.checks().expect(node, trouble); }

void Storm::over(NodeId node, Trouble trouble) {
  later(aftermath, [this, node, trouble] { world_.checks().expect_no_more(node, trouble); });
}

void Storm::stall(NodeId node, Duration lasts, std::function<void()> undo) {
  expect(node, Trouble::storage_stalls);
  later(lasts, [this, node, undo = std::move(undo)] {
    undo();
    over(node, Trouble::storage_stalls);
  });
}

// The network.

Link Storm::changed(const PlannedFault& fault) const {
  Link link = schedule_.world.link;
  link.loss = probability(fault.loss);
  link.duplicate = probability(fault.duplicate);
  link.reorder = probability(fault.reorder);
  link.spike = probability(fault.spike);
  link.spike_latency = fault.spike_latency;
  link.unreachable_hint = probability(fault.hint);
  link.bytes_per_second = fault.bandwidth;
  if (fault.slower > 0) link.max_latency *= static_cast<Duration::rep>(fault.slower);
  return link;
}

template <class Each>
void Storm::each_in(std::uint64_t bits, Each each) {
  for (const NodeId node : world_.all()) {
    if ((bits >> (node.value() - 1) & 1) != 0) each(node);
  }
}

// Tells the alarmed followers of `node` that it has stopped, each after its own random delay.
void Storm::raise_alarms(const PlannedFault& fault, NodeId node) {
  Random random(static_cast<std::uint64_t>(fault.at.count()));
  each_in(fault.alarmed, [&](NodeId other) {
    later(random.between(Duration(), world_.election_timeout() / 10), [this, node, other] {
      if (other == node || !world_.is_up(other) || world_.raft(other).leader() != node) return;
      count(world_.is_up(node) ? "false alarms about a leader" : "alarms about a dead leader", other);
      world_.network().report_stopped(other, node);
    });
  });
}

void Storm::weather(const PlannedFault& fault, NodeId) {
  world_.network().set_links(changed(fault));
  note(describe(fault));
  later(fault.lasts, [this] { world_.network().set_links(schedule_.world.link); });
}

void Storm::bad_link(const PlannedFault& fault, NodeId node) {
  if (fault.other == nobody || fault.other == node) return;
  world_.network().set_link(node, fault.other, changed(fault));
  count("bad links");
  later(fault.lasts,
        [this, node, other = fault.other] { world_.network().set_link(node, other, schedule_.world.link); });
}

void Storm::partitioned(const PlannedFault& fault, std::string_view kind) {
  count(kind);
  later(fault.lasts, [this] { world_.network().heal(); });
}

void Storm::isolate(const PlannedFault& fault, NodeId node) {
  if (world_.size() < 2) return;
  world_.network().isolate(node);
  partitioned(fault, "full partitions");
}

void Storm::split(const PlannedFault& fault, NodeId) {
  bool any_cut = false;
  each_in(fault.with, [&](NodeId one) {
    each_in(~fault.with, [&](NodeId other) {
      world_.network().cut_between(one, other);
      any_cut = true;
    });
  });
  if (any_cut) partitioned(fault, "full partitions");
}

void Storm::cut_pair(const PlannedFault& fault, NodeId node) {
  if (fault.other == nobody || fault.other == node) return;
  world_.network().cut_between(node, fault.other);
  partitioned(fault, "partial partitions");
}

void Storm::one_way(const PlannedFault& fault, NodeId node) {
  bool any_cut = false;
  each_in(fault.with, [&](NodeId other) {
    if (other == node) return;
    world_.network().cut(fault.inbound ? other : node, fault.inbound ? node : other);
    any_cut = true;
  });
  if (any_cut) partitioned(fault, "one-way cuts");
}

void Storm::lose_entries(const PlannedFault& fault, NodeId node) {
  const RuleId rule = world_.network().drop(Messages::of<AppendRequest>().with_entries().from(node));
  black_holes_.insert(rule);
  count("black holes for entries", node);
  later(fault.lasts, [this, rule] {
    world_.network().remove(rule);
    black_holes_.erase(rule);
  });
}

// Timeouts of a few milliseconds must be refused. Leases come and go, and may be longer than the election timeout.
void Storm::change_settings(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node)) return;
  Random random(fault.place);
  const Duration usual = world_.election_timeout();
  ClusterSettings settings;
  if (random.chance(0.5)) settings.election_timeout = random.chance(0.2) ? 2ms : random.between(usual / 2, usual);
  if (random.chance(0.1)) settings.write_stall_timeout = 4ms;
  if (schedule_.world.lease > Duration() && random.chance(0.7)) settings.lease = random.between(usual / 10, 3 * usual);
  note("is asked to change the settings", node);
  world_.node(node).change_members({}, {.cluster = {.settings = settings}, .timeout = fault.lasts},
                                   [results = counters_](const Result<Index>& result) {
                                     if (result) results->add("settings: changed");
                                     if (!result && result.error().code == ErrorCode::invalid)
                                       results->add("settings: refused");
                                   });
}

// Raft follows an unknown leader, because its own configuration may be old. But it must refuse an unknown leader with
// another founding, or with the highest possible term.
void Storm::stray_leader(const PlannedFault&, NodeId node) {
  const auto notes = decode_notes(world_.checks().durable(node).notes);
  if (!world_.is_up(node) || world_.is_paused(node) || !notes || notes->founding == 0) return;
  const Raft& raft = world_.raft(node);
  const auto send_heartbeat = [&](std::uint64_t founding, Term term) {
    const NodeId from(world_.size() + 1);
    const GroupId group = raft.options().group;
    Sender sender;
    sender.cluster = raft.genesis()->cluster_id();
    sender.founding = founding;
    world_.node(node).receive({group, from, node, Message{group, from, node, term, Heartbeat{}}, sender},
                              [](const PeerMessage&) {});
    if (raft.leader() == from) world_.fail("identity", fmt::format("node {} follows a stray leader", node.value()));
  };
  count("stray leaders", node);
  send_heartbeat(~notes->founding, raft.term().next());
  send_heartbeat(notes->founding, Term(~std::uint64_t{0}));
}

// Processes.

void Storm::crash(const PlannedFault& fault, NodeId node) {
  if (fault.mid_write) return crash_in_write(fault, node, world_.now() + longest_wait_for_a_write);
  crash_now(fault, node);
}

void Storm::crash_in_write(const PlannedFault& fault, NodeId node, SimTime latest) {
  if (world_.checks().writing(node) || world_.now() >= latest) return crash_now(fault, node);
  later(between_looks, [this, &fault, node, latest] { crash_in_write(fault, node, latest); });
}

// To change settings, the node stops gracefully.
void Storm::crash_now(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node)) return;
  if (fault.change_settings) {
    world_.resume(node);
    world_.stop(node);
    bool& pre_vote = world_.options(node).raft.pre_vote;
    pre_vote = !pre_vote;
    count("settings changed");
  } else {
    world_.crash(node);
  }
  later(fault.lasts, [this, &fault, node] {
    revive(node);
    crash_in_transfer(fault, node, world_.now() + fault.by);
  });
}

void Storm::crash_in_transfer(const PlannedFault& fault, NodeId node, SimTime latest) {
  if (!world_.is_up(node) || world_.now() >= latest) return;
  if (world_.node(node).status().snapshot_bytes_wanted == 0) {
    return later(between_looks_for_a_transfer,
                 [this, &fault, node, latest] { crash_in_transfer(fault, node, latest); });
  }
  later(fault.by % longest_transfer, [this, node] { reboot(node); });
}

// All nodes lose power at once, and restart one after the other.
void Storm::crash_all(const PlannedFault& fault, NodeId) {
  const std::vector<NodeId> running = world_.running();
  if (running.size() < 2) return;
  Duration back = fault.lasts;
  for (const NodeId node : running) {
    world_.crash(node);
    later(back, [this, node] { revive(node); });
    back += fault.lasts / 4;
  }
  count("all crashed");
}

void Storm::revive(NodeId node) {
  if (world_.is_up(node) || !losses_.may_start(node) || !members_.may_start(node)) return;
  const auto started = world_.try_restart(node);
  if (started) return;
  if (started.error().code == ErrorCode::wrong_incarnation && losses_.nodes().contains(node)) {
    return count("older copies refused at a start");
  }
  if (!world_.checks().expects(node, Trouble::storage_fails)) world_.fail("restart", started.error().message);
  count("starts refused by a disk");
  later(before_next_try, [this, node] { revive(node); });
}

void Storm::reboot(NodeId node) {
  world_.crash(node);
  revive(node);
}

void Storm::pause(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node) || world_.is_paused(node)) return;
  world_.pause(node);
  count("pauses");
  stall(node, fault.lasts, [this, node] { world_.resume(node); });
}

void Storm::transfer(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node) || fault.other == nobody) return;
  note("is asked to hand over", node);
  world_.node(node).transfer_leadership(fault.other, [](const Result<void>&) {});
}

void Storm::step_down(const PlannedFault&, NodeId node) {
  if (!world_.is_up(node)) return;
  note("is asked to step down", node);
  world_.node(node).step_down();
}

void Storm::fire_timer(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node)) return;
  const Raft& raft = world_.raft(node);
  const bool leads = raft.role() == RoleName::leader;
  static constexpr std::array of_leaders = {Timer::heartbeat, Timer::check_quorum, Timer::transfer};
  const Timer timer = leads ? of_leaders[fault.timer % of_leaders.size()] : Timer::election;
  const auto state = [&raft] { return std::pair(raft.role(), raft.term()); };
  const auto before = state();
  world_.node(node).expire(timer);
  if (state() != before || (leads && timer == Timer::heartbeat)) count("timers fired");
}

// Disks.

void Storm::slow_disk(const PlannedFault& fault, NodeId node) {
  note("slow disk", node);
  world_.disk(node).slow_down(fault.by);
  stall(node, fault.lasts, [this, node] { world_.disk(node).slow_down(Duration(0)); });
}

void Storm::hang_disk(const PlannedFault& fault, NodeId node) {
  note("disk hangs", node);
  world_.disk(node).hang(true);
  stall(node, fault.lasts, [this, node] { world_.disk(node).hang(false); });
}

// One operation fails. Most kinds make the node fail; it restarts when its disk is healthy again. Many operations occur
// only during a start, so some nodes are restarted before that.
void Storm::break_disk(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node) || world_.checks().expects(node, Trouble::storage_fails)) return;
  note(fmt::format("disk is to fail: {}", to_string(fault.op)), node);
  expect(node, Trouble::storage_fails);
  world_.disk(node).fail(fault.op, fault.nth);
  if (fault.power_cut) {
    world_.crash(node);
    later(fault.lasts / 8, [this, node] { revive(node); });
  }
  later(fault.lasts, [this, node] {
    world_.crash(node);
    world_.disk(node).heal();
    world_.checks().expect_no_more(node, Trouble::storage_fails);
    revive(node);
  });
}

bool Storm::has_failed(NodeId node) const { return world_.is_up(node) && world_.holds(sim::node(node).has_failed()); }

// Until there is free space again a leader refuses commands, and a follower accepts no entries. A node fails if it had
// accepted a batch before the disk was full, and the batch is larger than a segment.
void Storm::fill_disk(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node) && world_.disk(node).files().empty()) return;  // a new node cannot start on a full disk
  note("disk is full", node);
  expect(node, Trouble::storage_full);
  SimMedia& disk = world_.disk(node);
  disk.set_capacity(disk.used_bytes() + fault.room);
  later(fault.lasts, [this, node] {
    world_.disk(node).set_capacity(SimMedia::ample);  // the node notices at its next check, by its own clock
    if (has_failed(node)) reboot(node);
  });
}

bool Storm::can_spare(NodeId node) const {
  if (is_rotten_everywhere_) return false;
  if (schedule_.world.founders != 0 && (!members_.can_spare(node) || members_.has_other_disk(node))) return false;
  const std::set<NodeId>& lost = losses_.nodes();
  return schedule_.world.log == LogKind::write_ahead && !rotten_.contains(node) && !lost.contains(node) &&
         !cut_.contains(node) && rotten_.size() + lost.size() + cut_.size() < (world_.size() - 1) / 2;
}

// Flips a bit while the node is down. The node must get from the others whatever it loses by that. They cannot help if
// they lose something as well, so only a minority is ever damaged.
void Storm::rot(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node) || has_failed(node) || members_.has_other_disk(node)) return;
  if (is_rotten_everywhere_ || (fault.place % 6 == 0 && rot_everywhere(fault))) return;
  // Damage to the log and to the vote at the same time is a lost directory.
  if (world_.checks().lost_entries(node) != LostEntries::none) return;
  if (damage_newest_snapshot(node, fault.place)) return later(fault.lasts, [this, node] { revive(node); });
  if (!rotten_.contains(node) && !can_spare(node)) return;
  world_.crash(node);
  if (flip_a_bit(node, fault.place)) {
    rotten_.insert(node);
    expect_rot();
    count("bits flipped");
  }
  later(fault.lasts, [this, node] { revive(node); });
}

// Flips a bit in a snapshot, in a full segment, in the file `vote`, or at the end of the log, where the store must
// distinguish damage from a torn write.
bool Storm::flip_a_bit(NodeId node, std::uint64_t place) {
  SimMedia& disk = world_.disk(node);
  Random random(place);
  std::vector<std::string> names;  // ordered by number
  for (std::string& name : disk.files()) {
    if (segment_sequence(name)) names.push_back(std::move(name));
  }
  if (names.empty()) return false;
  if (random.chance(0.3) && flip_in_snapshot(node, random)) return true;
  if (random.chance(0.5) && flip_at_end(node, names, random)) return true;
  names.resize(names.size() - std::min(names.size(), open_segments));
  if (names.empty()) names.emplace_back(vote_file_name);
  const std::string name = random.pick(names);
  flip(node, name, random.below(disk.size(name)), random);
  return true;
}

// Flips a bit in the newest snapshot, if the node also has an older snapshot and the log after it. The node must then
// recover.
bool Storm::damage_newest_snapshot(NodeId node, std::uint64_t place) {
  Random random(~place);
  const Index base = world_.raft(node).log().base().index;
  const bool has_older = base > Index() && world_.node(node).status().snapshot > base;
  const bool reads_it = !schedule_.world.durable_machine;  // a durable machine reads no snapshot at its start
  if (schedule_.world.log != LogKind::write_ahead || !has_older || !reads_it || random.chance(0.5)) return false;
  world_.crash(node);
  std::string newest;
  for (const std::string& name : world_.disk(node).files()) {
    const auto number = snapshot_number(name);
    if (number && name == snapshot_name(*number) && (newest.empty() || *number > *snapshot_number(newest)))
      newest = name;
  }
  const std::string part = snapshot_part_name(*snapshot_number(newest), 1);
  const auto files = world_.disk(node).files();
  if (random.chance(0.5) && std::ranges::find(files, part) != files.end()) newest = part;
  expect(node, Trouble::storage_rots);
  flip(node, newest, random.below(world_.disk(node).size(newest)), random);
  count("newest snapshots damaged");
  return true;
}

bool Storm::flip_in_snapshot(NodeId node, Random& random) {
  std::vector<std::string> names = world_.disk(node).files();
  std::erase_if(names,
                [&](const std::string& name) { return !snapshot_number(name) || world_.disk(node).size(name) == 0; });
  if (names.empty()) return false;
  const std::string name = random.pick(names);
  flip(node, name, random.below(world_.disk(node).size(name)), random);
  count("bits of snapshots flipped");
  return true;
}

bool Storm::flip_at_end(NodeId node, const std::vector<std::string>& segments, Random& random) {
  if (world_.checks().durable(node).last() < Index(8)) return false;  // without its first entry a node cannot start
  for (auto name = segments.rbegin(); name != segments.rend(); ++name) {
    const std::vector<std::byte> bytes = world_.disk(node).contents(*name);
    const auto last = std::find_if(bytes.rbegin(), bytes.rend(), [](std::byte b) { return b != std::byte{}; });
    const auto end = static_cast<std::uint64_t>(bytes.rend() - last);
    if (end <= segment_prefix) continue;  // no entries yet
    // In a recycled segment, a damaged last record looks like a torn write (docs/internals/formats-storage.md), and old
    // records hide the end.
    if (const auto header = decode_segment_header(bytes); !header || header->recycled) return false;
    flip(node, *name, end - 1 - random.below(std::min(end - segment_prefix, longest_end)), random);
    count("bits flipped at a log's end");
    return true;
  }
  return false;
}

void Storm::flip(NodeId node, const std::string& name, std::uint64_t offset, Random& random) {
  world_.disk(node).flip(name, offset, static_cast<unsigned>(random.below(std::uint64_t{8})));
  damaged_.insert(node);
  note(fmt::format("a bit of {} flips, in byte {}", name, offset), node);
}

// Clocks.

void Storm::clock_rate(const PlannedFault& fault, NodeId node) {
  const bool stops = fault.kind == FaultKind::clock_stop;
  world_.set_clock_rate(node, stops ? 0 : static_cast<std::int64_t>(fault.rate));
  count(stops ? "stopped clocks" : "clock rates");
  stall(node, fault.lasts, [this, node] { world_.set_clock_rate(node, Clock::true_rate); });
}

void Storm::clock_jump(const PlannedFault& fault, NodeId node) {
  expect(node, Trouble::storage_stalls);
  world_.jump_clock(node, fault.by);
  count("clock jumps");
  over(node, Trouble::storage_stalls);
}

void Storm::expect_rot() {
  for (const NodeId node : damaged_) {
    expect(node, Trouble::storage_rots);
    // The node may receive the whole log at once, and creates a file per segment.
    expect(node, Trouble::storage_stalls);
  }
}

void Storm::calm() {
  is_injecting_ = false;
  losses_.end();
  for (const RuleId rule : std::exchange(black_holes_, {}))
    world_.network().remove(rule);
  members_.calm();
  world_.network().set_links(schedule_.world.link);
  world_.network().heal();
  for (const NodeId node : world_.all()) {
    world_.set_clock_rate(node, Clock::true_rate);
    const bool about_to = world_.checks().expects(node, Trouble::storage_fails);
    const bool failed = has_failed(node);
    const bool stays_out = losses_.nodes().contains(node) || !members_.may_start(node);
    if (about_to || failed || stays_out) world_.crash(node);
    world_.disk(node).heal();
    world_.resume(node);
    if (!stays_out) world_.restart(node);
  }
}

}  // namespace keel::sim
