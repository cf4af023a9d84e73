#include "sim/groups/random/host_site.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stores/storage/catalogue_group.hpp"

namespace keel::sim {

using namespace std::chrono_literals;

namespace {

net::MemoryFabric::Options network_for(const HostsShape& shape) {
  return shape.is_far_apart ? net::MemoryFabric::Options{.delay = 70ms} : net::MemoryFabric::Options();
}

bool has_met_its_fate(const multi::HostedGroup& replica) {
  const CounterMachine* const counters = replica.node() == nullptr ? nullptr : counters_in(replica.machine().own());
  return counters != nullptr && !counters->works();
}

}  // namespace

HostSite::HostSite(std::uint64_t seed, const HostsShape& shape, const RunOptions& options)
    : HostFarm(
          seed, [this](HostOptions& each) { complete(each); }, network_for(shape)),
      shape_(shape),
      random_(Random(seed).fork(1)),
      journal_(timeline_, options, [this] { return describe_all(); }) {
  if (shape.is_crowded) set_crowd(1);
}

void HostSite::switch_off() {
  kill_all();
  for (Server& stray : strays_)
    stray.process.reset();
  executor_.drop();
}

void HostSite::complete(HostOptions& options) {
  const std::uint64_t id = options.id;
  machine_threads_.emplace_back(executor_, 200us, random_.fork(id));
  hosts_.push_back(id);
  replace_machine_files(id);
  options.log = [this, id](const LogLine& line) { on_line(id, line); };
  options.release = "old";
  options.threads = shape_.loops;
  options.heartbeat_interval = 250ms;  // idle hosts cost most of a run's time
  options.max_machine_stall = 2s;
  options.max_machine_hang = 10s;
  options.exactly_once = shape_.has_sessions;
  options.clients = {.listen = address_of(id) + ":7201", .token_file = "token"};
  options.answer = [](const GroupInfo&, const StateMachine& machine, std::string_view key) {
    return read_count(machine, std::string(key));
  };
  if (shape_.has_placement) options.placement = {{.dead_after = 5s, .max_moves = 2}};
  if (!shape_.has_ranges) return;
  options.ranges = counting_ranges(std::bind_front(&HostSite::hooks_for, this, id));
  options.ranges->split_bytes = shape_.split_bytes;
  options.ranges->merge_after = 2s;
  options.ranges->overlapping_calls = id % 2 == 1;
  server(id).ranges_take_space = true;
}

void HostSite::replace_machine_files(std::uint64_t id) {
  const auto files = files_[id] = std::make_shared<Files>();
  HostOptions& options = server(id).options;
  options.make_machine = [this, id, files](const GroupInfo& group) { return make_machine(id, *files, group); };
  if (shape_.has_ranges) options.delete_state = [files](const GroupInfo& group) { files->erase(group.id); };
}

bool HostSite::is_threaded(const GroupInfo& group) const {
  return shape_.has_threaded_machines && group.parent == 0 && group.id % 2 == 0;
}

CounterMachine::Hooks HostSite::hooks_for(std::uint64_t id, const GroupInfo& group) {
  CounterMachine::Hooks hooks;
  hooks.is_broken = broken_ == std::pair(id, group.id);
  hooks.refuses_split = [this, id](const GroupInfo& child) {
    return child.id == refusal_.first && refusal_.second.contains(id);
  };
  if (group.is_copy) return hooks;
  hooks.executed = std::bind_front(&KeyLedger::executed, &ledger_, group.id);
  hooks.executed_in = std::bind_front(&KeyLedger::set_range_of, &ledger_);
  hooks.fate = [this, replica = std::pair(id, group.id)] {
    const auto fate = fates_.extract(replica);
    if (!fate) return CounterMachine::Fate::works;
    if (++fates_met_[replica] > 1) journal_.count("hosts: replicas that lose another machine");
    return fate.mapped();
  };
  return hooks;
}

std::unique_ptr<StateMachine> HostSite::make_machine(std::uint64_t id, Files& files, const GroupInfo& group) {
  CounterMachine::Hooks hooks = hooks_for(id, group);
  if (kind_of_key(group.data) == GroupKind::on_disk)
    return make_counters_on_disk(files[group.id], random_.fork(group.id), std::move(hooks));
  hooks.has_digest = is_threaded(group);
  hooks.records_results = group.id % 3 != 0;
  if (is_threaded(group)) return make_threaded_counters(std::move(hooks), machine_thread(id));
  return std::make_unique<CounterMachine>(std::move(hooks));
}

bool HostSite::is_doomed(std::uint64_t group) {
  return std::ranges::any_of(all_hosts(), [&](std::uint64_t id) {
    const auto here = replica(id, group);
    return fates_.contains({id, group}) || (here != nullptr && has_met_its_fate(*here));
  });
}

void HostSite::on_line(std::uint64_t id, const LogLine& line) {
  journal_.note(TraceKind::event, NodeId(id), {}, line.text);
  // A disk fault that may stop the host may also make a split fail.
  const bool may_fail = may_stop_.contains(id) || refusal_.second.contains(id) || broken_.first == id ||
                        line.text.contains(CounterMachine::fated_failure) || line.text.contains("bad_alloc") ||
                        line.text.contains("ran out of memory") ||
                        (server(id).ranges.damaged_keys() > 0 && line.text.contains("keys are damaged"));
  const bool has_machine_failed = line.text.contains("MachineFailed") && !may_fail;
  if (has_machine_failed || line.text.contains("invariant") || line.text.contains("violation"))
    journal_.violate("assertion", fmt::format("host {}: {}", id, line.text));
}

void HostSite::require(std::string_view check, std::string_view what, const Result<void>& result) {
  if (!result) fail(check, fmt::format("{} fails: {}", what, result.error().message));
}

std::string HostSite::describe_all() {
  std::string text;
  for (const std::uint64_t id : all_hosts())
    text += describe(id);
  return text;
}

std::string HostSite::describe(std::uint64_t id) {
  if (!runs(id)) return fmt::format("\n  host {} is down", id);
  std::string text = fmt::format("\n  host {}: catalogue at {}, {} bytes free", id, catalogue(id).index.value(),
                                 disk(id).free_bytes());
  for (const auto& group : replicas_on(id)) {
    text += fmt::format("\n    group {} ({}):", group->id().value(), group->info().data);
    if (const Raft* const raft = group->raft()) {
      text += fmt::format(" term {}, leader {}, last {}, commit {}, applied {}, {}, members", raft->term().value(),
                          raft->leader().value(), raft->log().last().index.value(), raft->commit().value(),
                          raft->last_applied().value(), raft->is_asleep() ? "asleep" : "awake");
      for (const NodeId member : raft->cluster().members())
        text += fmt::format(" {}", member.value());
      text += fmt::format(", log of {} bytes", group->node()->status().log.bytes);
      for (const SnapshotInfo& each : group->node()->snapshots())
        text += fmt::format(", snapshot at {} of {} bytes", each.base.position.index.value(), each.bytes);
    }
    if (const auto problem = group->problem()) text += fmt::format(" ({})", problem->message);
  }
  return text;
}

void HostSite::pass(Duration time) {
  run_until([this] { return journal_.violation().has_value(); }, time);
  journal_.throw_if_violated();
}

void HostSite::await(std::string_view check, const Complaint& complaint, Duration longest) {
  if (shape_.has_placement || shape_.is_far_apart || shape_.disk_bytes > 0 || shape_.sluggish_host != 0) longest *= 3;
  const SimTime begin = now();
  for (std::string wrong = complaint(); !wrong.empty(); wrong = complaint()) {
    if (now() >= begin + longest) fail(check, fmt::format("{} after {} s", wrong, longest / 1s));
    if (now() >= begin + std::min<Duration>(45s, longest / 2)) relieve_sluggish_host();
    // While ranges grow and move, the cluster rests only for moments, which long steps can all miss.
    pass(now() < begin + (longest / 2) ? 50ms + (now() - begin) / 8 : Duration(100ms));
  }
}

// That host may lag for as long as the users write, but must not keep the other voters from electing a leader.
void HostSite::relieve_sluggish_host() {
  if (std::ranges::count(running_hosts(), sluggish_host_) == 0) return;
  for (const auto& [group, listing] : catalogue(sluggish_host_).groups) {
    if (listing.voters.size() > 1 && leader_of(group.value()) == 0) return;
  }
  heal_disk(std::exchange(sluggish_host_, 0));
}

void HostSite::await_some_writes(std::uint64_t id) {
  const auto writes = [&] { return disk(id).ops(DiskOp::write) + server(id).ranges.operations(); };
  const std::uint64_t end = writes() + random_.below(random_.chance(0.5) ? 8u : 30u);
  run_until([&] { return writes() >= end; }, 1s);
}

std::uint64_t HostSite::any_running_host() {
  while (running_hosts().empty())
    revive(any_host());
  return random_.pick(running_hosts());
}

std::vector<SimThread*> HostSite::range_threads(std::uint64_t id) {
  return runs(id) ? server(id).process->platform.threads() : std::vector<SimThread*>();
}

std::vector<std::uint64_t> HostSite::running_hosts() {
  std::vector<std::uint64_t> ids = all_hosts();
  std::erase_if(ids, [this](std::uint64_t id) { return !runs(id); });
  return ids;
}

std::vector<std::shared_ptr<multi::HostedGroup>> HostSite::replicas_on(std::uint64_t id) {
  std::vector<std::shared_ptr<multi::HostedGroup>> all;
  if (!runs(id)) return all;
  const multi::ReplicaReconciler& reconciler = host(id).parts().reconciler;
  for (const auto* each = reconciler.next_after(GroupId()); each != nullptr; each = reconciler.next_after(each->id()))
    all.push_back(reconciler.find(each->id()));
  return all;
}

void HostSite::crash(std::uint64_t id) {
  tell(id, "is killed");
  kill(id);
}

// A start after a torn write gives the catalogue another file of 1 MB, which would leave nothing of a small disk. So
// the limit counts only the other files, and begins a moment after each start.
void HostSite::heal_disk(std::uint64_t id) {
  SimMedia& media = disk(id);
  media.heal();
  server(id).ranges.set_failure({});
  if (id == sluggish_host_) media.slow_down(150ms);
  if (shape_.disk_bytes == 0 || !runs(id) || now() < started_at_[id] + 1s) return;
  std::uint64_t capacity = shape_.disk_bytes;
  for (const std::string& name : media.files())
    capacity += name.starts_with(prefix_of_shared_log) || name == SimRanges::file_name ? 0 : media.size(name);
  media.set_capacity(std::max(capacity, media.used_bytes() + 400'000));
}

void HostSite::revive(std::uint64_t id) {
  heal_disk(id);
  if (runs(id)) return;
  if (is_up(id) && !may_stop_.contains(id)) fail("availability", fmt::format("host {} has stopped by itself", id));
  if (is_up(id)) journal_.count("hosts: stopped by their disks");
  tell(id, "starts");
  started_at_[id] = now();
  if (random_.chance(0.1)) server(id).options.threads = random_.between(1, 3);
  if (shape_.has_new_release) {
    server(id).options.release = random_.chance(0.7) ? "new" : "old";
    tell(id, fmt::format("runs the {} release", server(id).options.release));
  }
  const Result<void> started = try_start(id);
  if (!started && started.error().message.contains("cannot join the cluster")) return tell(id, started.error().message);
  require("recovery", fmt::format("the start of host {}", id), started);
  may_stop_.erase(id);
}

void HostSite::start_stray(Server stray) {
  Server& kept = strays_.emplace_back(std::move(stray));
  kept.options.log = [this, id = NodeId(kept.options.id)](const LogLine& line) {
    journal_.note(TraceKind::event, id, "old machine:", line.text);
  };
  kept.ranges_take_space = true;
  const auto opened = start_process(kept, multi::CommitNotices::usual_crowd);
  if (opened) return journal_.count("hosts: old machines started");
  tell(kept.options.id, "the old machine does not start: " + opened.error().message);
}

void HostSite::heal() {
  tell(0, "all faults end");
  fates_.clear();
  for (const std::uint64_t id : all_hosts()) {
    set_isolated(id, false);
    heal_disk(id);
    machine_thread(id).hang(false);
    for (SimThread* const thread : range_threads(id))
      thread->hang(false);
    server(id).computer.clock.set_rate(1'000'000);
    if (is_up(id)) server(id).process->on_each_thread(&SimExecutor::clock_changed);
  }
  for (const std::uint64_t id : all_hosts())
    revive(id);
}

void HostSite::settle() {
  heal();
  Duration backoff{};  // of the Rebuilder, after a relapse
  for (const auto& [doomed, count] : fates_met_) {
    if (count > 1) backoff = std::max<Duration>(backoff, 5s * (1 << (2 * (count - 1))));
  }
  const auto complaint = [this] {
    for (const std::uint64_t id : all_hosts()) {
      // After an error in the background, a host stops only with its next write, which may be long in coming.
      if (runs(id) && may_stop_.contains(id) && may_stop_.at(id).failed != disk(id).troubles().failed) crash(id);
      revive(id);
    }
    for (const std::uint64_t id : all_hosts()) {
      if (const std::string why = why_unsettled(id); !why.empty()) return fmt::format("on host {}, {}", id, why);
    }
    return std::string();
  };
  await("recovery", complaint, 1min + backoff);
  tell(0, "all hosts serve");
}

std::string HostSite::why_unsettled(std::uint64_t id) {
  if (!runs(id)) return "nothing runs";
  const Node& node = host(id).core().group().node();
  if (const auto why = node.status().not_ready) return "the catalogue is not ready: " + why->message;
  const multi::Listings& listed = catalogue(id);
  const bool lags =
      listed.index != catalogue(hosts_.front()).index || node.raft().last_applied() != node.raft().log().last().index;
  if (lags || !host(id).parts().reconciler.is_enrolled()) return "the catalogue lags";
  const auto votes = [&](std::uint64_t each) {
    return std::ranges::count(node.raft().cluster().incoming(), NodeId(each)) > 0;
  };
  if (!std::ranges::all_of(hosts_, votes)) return "the catalogue lacks a voter";
  if (host(id).parts().log.ledger().room_to_grow() == 0) return "the disk still counts as full";
  std::size_t expected = 0;
  for (const auto& [group, listing] : listed.groups) {
    if (listing.is_changing()) return fmt::format("a change of group {} has not ended", group.value());
    if (listing.was_merged()) return fmt::format("group {} was merged, and is not removed", group.value());
    const auto is_given_up = [this](NodeId voter) { return std::ranges::count(hosts_, voter.value()) == 0; };
    if (std::ranges::any_of(listing.voters, is_given_up)) return fmt::format("group {} lacks a replica", group.value());
    if (!listing.holders.contains(NodeId(id))) continue;
    ++expected;
    const auto here = replica(id, group.value());
    if (here == nullptr) return fmt::format("group {} is missing", group.value());
    if (const auto why = here->problem()) return fmt::format("group {} is not ready: {}", group.value(), why->message);
    if (has_met_its_fate(*here)) return fmt::format("group {} is not rebuilt", group.value());
  }
  return host(id).parts().reconciler.replicas() == expected ? "" : "a replica is left over";
}

}  // namespace keel::sim
