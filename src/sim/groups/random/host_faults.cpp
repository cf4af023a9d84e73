// Faults that destroy no data, both brief and lasting.
#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "sim/groups/random/host_steps.hpp"

namespace keel::sim {

using namespace std::chrono_literals;

void crash_host(HostsScene& scene, std::uint64_t id) {
  scene.site.crash(id);
  if (scene.random.chance(0.3)) scene.site.revive(id);
}

void cut_host_power(HostsScene& scene, std::uint64_t id) {
  if (scene.random.chance(0.5)) scene.site.await_some_writes(id);
  const double share = scene.random.pick(std::array{0.0, 0.0, 0.5, 1.0});
  std::vector<std::uint64_t> hosts = scene.site.running_hosts();
  std::erase_if(hosts, [&](std::uint64_t each) { return each != id && !scene.random.chance(share); });
  for (const std::uint64_t each : hosts) {
    scene.site.tell(each, "loses power");
    scene.site.cut_power(each);
  }
  for (const std::uint64_t each : hosts) {
    if (scene.random.chance(0.6)) scene.site.revive(each);
  }
}

namespace {

void take_down_at_a_write(HostsScene& scene, std::uint64_t id) {
  scene.site.await_some_writes(id);
  if (!scene.site.runs(id)) return;
  if (scene.random.chance(0.2)) return scene.site.crash(id);
  scene.site.tell(id, "loses power");
  scene.site.cut_power(id);
}

}  // namespace

void cut_power_during_recovery(HostsScene& scene, std::uint64_t id) {
  for (std::uint64_t count = scene.random.between(2, 4); count > 0; --count) {
    take_down_at_a_write(scene, id);
    scene.site.revive(id);
  }
}

// The host misses a part of the log, and sometimes counts as dead.
void keep_host_away(HostsScene& scene, std::uint64_t id) {
  take_down_at_a_write(scene, id);
  scene.site.pass_up_to(9s);
  scene.site.revive(id);
}

void cut_link_between(HostSite& site, std::uint64_t id, std::uint64_t other) {
  site.tell(id, other == id ? "is cut off" : fmt::format("cannot reach host {}", other));
  other == id ? site.set_isolated(id, true) : site.set_cut(id, other, true);
}

void cut_host_links(HostsScene& scene, std::uint64_t id) {
  cut_link_between(scene.site, id, scene.random.chance(0.4) ? id : scene.site.any_host());
}

void pause_host(HostsScene& scene, std::uint64_t id) {
  HostFarm::Process& process = *scene.site.server(id).process;
  process.on_each_thread(&SimExecutor::pause);
  scene.site.pass_up_to(3s);
  scene.site.tell(id, "resumes");
  process.on_each_thread(&SimExecutor::resume);
}

SimExecutor& any_thread_of(HostsScene& scene, std::uint64_t id) {
  HostFarm::Process& process = *scene.site.server(id).process;
  const std::size_t thread = scene.random.below(process.loops.size() + 1);
  scene.site.tell(id, fmt::format("the fault is in thread {}", thread));
  return thread == 0 ? process.platform.executor() : process.loops[thread - 1].timers();
}

void hang_host_loop(HostsScene& scene, std::uint64_t id) {
  SimExecutor& hanging = any_thread_of(scene, id);
  hanging.pause();
  scene.admin.begin_any_change();
  scene.site.pass_up_to(3s);
  scene.site.tell(id, "the thread resumes");
  hanging.resume();
}

void hang_host_machines(HostsScene& scene, std::uint64_t id) {
  scene.site.machine_thread(id).hang(true);
  for (SimThread* const thread : scene.site.range_threads(id))
    thread->hang(true);
  scene.site.pass_up_to(3s);
}

namespace {

void doom(HostsScene& scene, std::uint64_t id, std::uint64_t group, bool hangs) {
  scene.site.tell(id, fmt::format("the machine of group {} {} for good", group, hangs ? "hangs" : "fails"));
  scene.site.doom_machine(id, group, hangs ? CounterMachine::Fate::hangs : CounterMachine::Fate::fails);
}

}  // namespace

// A hung machine is rebuilt only from another, so those of a group must not all hang.
void doom_any_machine(HostsScene& scene, std::uint64_t id) {
  for (const auto& replica : scene.site.replicas_on(id)) {
    const std::uint64_t group = replica->id().value();
    if (scene.random.chance(0.7)) doom(scene, id, group, !scene.site.is_doomed(group) && scene.random.chance(0.5));
  }
}

void slow_host_disk(HostsScene& scene, std::uint64_t id) {
  const bool hangs = scene.random.chance(0.4);
  scene.site.tell(id, hangs ? "the disk hangs" : "the disk takes 30 ms");
  hangs ? scene.site.disk(id).hang(true) : scene.site.disk(id).slow_down(30ms);
}

void fail_host_disk(HostsScene& scene, std::uint64_t id) {
  const DiskOp operation = scene.random.chance(0.5) ? DiskOp::sync : DiskOp::write;
  scene.site.expect_failure(id);
  scene.site.disk(id).fail(operation, scene.random.between(1, 9));
}

// Another program takes the space, and the host's reserve with it. So a write may fail.
void fill_host_disk(HostsScene& scene, std::uint64_t id) {
  SimMedia& disk = scene.site.disk(id);
  scene.site.expect_failure(id);
  disk.set_capacity(disk.used_bytes() + scene.random.below(200'000));
}

void hang_host_database(HostsScene& scene, std::uint64_t id) {
  SimThread& thread = *scene.random.pick(scene.site.range_threads(id));
  if (scene.random.chance(0.5)) return thread.hang(true);
  thread.spend(scene.random.between(1ms, 3s));
}

void fail_host_database(HostsScene& scene, std::uint64_t id) {
  scene.site.expect_failure(id);
  scene.site.await_some_writes(id);
  scene.site.server(id).ranges.set_failure(Error{ErrorCode::io, "the database is broken"});
  scene.site.pass_up_to(2s);
  scene.site.crash(id);
}

void restart_on_small_disk(HostSite& site, std::uint64_t id, std::uint64_t free_bytes) {
  site.tell(id, fmt::format("restarts on a disk with {} bytes free", free_bytes));
  site.disk(id).set_capacity(site.disk(id).used_bytes() + free_bytes);
  site.require("recovery", "a start on a small disk", site.try_start(id));
}

void change_host_clock(HostsScene& scene, std::uint64_t id) {
  HostFarm::Server& server = scene.site.server(id);
  server.computer.clock.set_rate(scene.random.between(500'000, 2'000'000));
  server.computer.clock.shift_wall(scene.random.between(Duration(-1h), Duration(1h)));
  server.process->on_each_thread(&SimExecutor::clock_changed);
}

void change_host_priority(HostsScene& scene, std::uint64_t id) {
  const MemberChange change{.id = NodeId(id), .priority = scene.random.chance(0.5) ? 50 : 200};
  scene.site.host(id).core().group().calls().change_members({change}, {}, [](const Result<Index>&) {});
}

// Lasting faults: one host has a fault that nobody repairs. The others are a majority of every group, so all work must
// go on without that host.

namespace {

class WorkBesideFault {
 public:
  // `faulty`: one host, or both ends of a broken link.
  WorkBesideFault(HostsScene& scene, const std::set<std::uint64_t>& faulty) : scene_(scene), faulty_(faulty) {
    admin_.avoid(faulty);
  }
  ~WorkBesideFault() { admin_.avoid({}); }
  WorkBesideFault(const WorkBesideFault&) = delete;
  WorkBesideFault& operator=(const WorkBesideFault&) = delete;

  void run() {
    using Work = WorkBesideFault;
    constexpr std::array steps{&Work::store, &Work::erase, &Work::replace,  &Work::split,
                               &Work::move,  &Work::move,  &Work::interrupt};
    for (std::uint64_t count = random_.between(1, 3); count > 0; --count) {
      await_service();
      const ListedGroup group = random_.pick(admin_.groups());
      (this->*random_.pick(steps))(group);
      site_.pass_up_to(random_.chance(0.7) ? 10ms : 2s);
    }
    await_service();
  }

  void store(const ListedGroup& group) {
    const std::size_t keys = random_.between(1, group.keys.size());
    const std::size_t bytes = random_.between(100'000, 500'000) / keys;
    for (std::size_t key = 0; key < keys; ++key)
      write(group, {KeyWrite::Kind::store, group.keys[key], 0, bytes});
  }
  void erase(const ListedGroup& group) {
    for (const std::string& key : group.keys)
      write(group, {KeyWrite::Kind::erase, key});
  }
  // Writes far more than any log should keep, and leaves the size of the state as it is.
  void flood(const ListedGroup& group, const std::vector<std::uint64_t>& hosts) {
    erase(group);
    for (int count = 0; count < 40; ++count) {
      write(group, {.key = group.info.data, .padding = 25'000});
      site_.pass_up_to(50ms);
    }
    const auto find_long_log = [&] {
      for (const std::uint64_t id : hosts) {
        const auto replica = site_.replica(id, group.info.id);
        if (replica == nullptr || replica->node() == nullptr || replica->log_bytes() <= 400'000) continue;
        // A hung machine may only be slow, so its log stays for as long as a consumer waits there.
        if (replica->shared_node()->machine_fault() == MachineFault::hung) scene_.users.set_consumer_paused(true);
        return fmt::format("group {} has a log of {} bytes on host {}", group.info.id, replica->log_bytes(), id);
      }
      return std::string();
    };
    // A snapshot waits 30 s for its reader, and holds the log meanwhile. A machine that hangs is replaced only after
    // `max_machine_stall` and `max_machine_hang`, which are 12 s together.
    site_.await("disk use", find_long_log, admin_.has_unread_backup(group.info.id) ? 40s : 13s);
    scene_.users.set_consumer_paused(false);
  }
  // The full host misses a move, and sleeps under a leader that it may not know as a member. That leader dies, and the
  // group needs the full host once it has some space again. No call reaches the full host, because that would wake it.
  void lose_leader(std::uint64_t full) {
    const auto groups = admin_.groups();
    const auto group = std::ranges::find_if(groups, [&](const ListedGroup& each) {
      return each.voters.size() == 3 && std::ranges::count(each.voters, full) > 0;
    });
    if (group == groups.end()) return;
    const std::vector<std::uint64_t> others = healthy(group->voters);
    std::uint64_t lost = others.front();
    if (const std::uint64_t to = admin_.host_outside(*group); to != 0) {
      admin_.must_succeed("a move beside a full host", admin_.move(*group, {lost, to}));
      lost = to;
    }
    scene_.users.set_paused(true);
    site_.pass(3s);
    if (const std::uint64_t leader = site_.leader_of(group->info.id); leader != 0)
      site_.replica(leader, group->info.id)->node()->transfer_leadership(NodeId(lost), [](const Result<void>&) {});
    site_.pass_up_to(10s);
    site_.crash(lost);
    site_.pass_up_to(3s);
    site_.tell(full, "gets some space");
    site_.disk(full).set_capacity(site_.disk(full).used_bytes() + (10u << 20));
    write({group->info, {others.back()}, group->keys}, {.key = group->info.data});
    scene_.users.set_paused(false);
  }

 private:
  [[nodiscard]] std::vector<std::uint64_t> healthy(std::vector<std::uint64_t> hosts) const {
    std::erase_if(hosts, [this](std::uint64_t id) { return faulty_.contains(id); });
    return hosts;
  }

  // If a group records its results, a split needs a majority that works and runs one release (docs/guide/releases.md).
  [[nodiscard]] bool has_majority_for_split(const ListedGroup& group) const {
    std::vector<std::string> releases;
    for (const std::uint64_t id : healthy(group.voters)) {
      const auto replica = site_.replica(id, group.info.id);
      if (replica == nullptr || !replica->records_results()) return true;
      releases.push_back(site_.server(id).options.release);
    }
    return std::ranges::any_of(releases, [&](const std::string& release) {
      return std::ranges::count(releases, release) > std::ssize(group.voters) / 2;
    });
  }

  void write(const ListedGroup& group, const KeyWrite& command) {
    site_.await("availability", [&] {
      const auto reply = scene_.users.write(random_.pick(healthy(group.voters)), group.info.id, command, 2s);
      return reply ? "" : fmt::format("group {} takes no write ({})", group.info.id, reply.error().message);
    });
  }

  void await_service() {
    for (const std::uint64_t id : healthy(site_.all_hosts()))
      site_.revive(id);
    for (const std::uint64_t id : healthy(site_.all_hosts())) {
      site_.await("availability", [&] {
        const auto read = site_.wait<ReadPoint>(
            [&](Completion<ReadPoint> done) { site_.host(id).core().group().calls().read({}, std::move(done)); });
        return read ? "" : fmt::format("host {} cannot read the catalogue ({})", id, read.error().message);
      });
    }
    for (const ListedGroup& group : admin_.groups())
      write(group, {.key = group.info.data});
  }

  void replace(const ListedGroup& group) {
    admin_.must_succeed("creating a group beside a faulty host", admin_.create());
    admin_.must_succeed("removing a group beside a faulty host", admin_.remove(group));
  }
  void split(const ListedGroup& group) {
    if (!admin_.can_split(group)) return;
    const Result<void> result = admin_.result_of(admin_.split(group));
    const bool lacks_majority =
        !result && result.error().code == ErrorCode::no_quorum && !has_majority_for_split(group);
    // One end of a broken link may miss the catalogue's entries, and the other the group's.
    if (faulty_.size() == 1 && !lacks_majority) site_.require("changes end", "a split beside a faulty host", result);
    const auto is_open = [&, id = healthy(group.voters).front()] {
      return site_.catalogue(id).groups.at(GroupId(group.info.id)).is_changing() ? "a split is not abandoned" : "";
    };
    if (!result) site_.await("changes end", is_open, 3min);
  }
  std::optional<GroupMove> any_move(const ListedGroup& group) {
    const std::uint64_t to = admin_.host_outside(group);
    if (to == 0 || faulty_.contains(to)) return std::nullopt;
    return GroupMove{random_.pick(group.voters), to};
  }
  void move(const ListedGroup& group) {
    if (const auto moved = any_move(group))
      admin_.must_succeed("a move beside a faulty host", admin_.move(group, *moved));
  }
  // A second fault takes the majority away for a moment, in the middle of a large write or of a move.
  void interrupt(const ListedGroup& group) {
    const std::uint64_t id = random_.pick(healthy(group.voters));
    const std::optional<GroupMove> moved = any_move(group);
    if (moved) (void)admin_.move(group, *moved, 1s);
    site_.pass_up_to(random_.chance(0.5) ? 5ms : 500ms);
    const KeyWrite large{KeyWrite::Kind::store, group.info.data, 0, random_.below(200'000)};
    scene_.users.begin_write(id, group.info.id, large, 1s, [](const Result<Reply>&) {});
    site_.pass_up_to(1ms);
    site_.tell(id, "loses power");
    site_.cut_power(id);
    site_.pass_up_to(3s);
    site_.revive(id);
    if (moved) admin_.must_succeed("repeating a move beside a faulty host", admin_.move(group, *moved));
  }

  HostsScene& scene_;
  const std::set<std::uint64_t> faulty_;
  HostSite& site_ = scene_.site;
  GroupOperator& admin_ = scene_.admin;
  Random& random_ = scene_.random;
};

// A replica that waits for its first state, as the child of a split does on a full disk, keeps its group awake.
void rest_without_calls(HostsScene& scene, std::uint64_t full) {
  scene.users.set_paused(true);
  scene.site.pass(3s);
  const auto lacks_state = [](const auto& group) {
    return group->node() != nullptr && group->label().birth != multi::Birth() && group->node()->snapshots().empty();
  };
  if (std::ranges::none_of(scene.site.replicas_on(full), lacks_state)) check_hosts_rest(scene.site);
  scene.users.set_paused(false);
}

void await_catch_up(HostsScene& scene, std::uint64_t id) {
  for (const ListedGroup& group : scene.admin.groups()) {
    if (std::ranges::count(group.voters, id) == 0) continue;
    scene.site.await("recovery", [&] {
      const auto reply = scene.users.read(id, group.info.id, group.info.data);
      return reply ? ""
                   : fmt::format("host {} has space, and lags in group {} ({})", id, group.info.id,
                                 reply.error().message);
    });
  }
}

}  // namespace

void work_beside_faulty_host(HostsScene& scene) {
  HostSite& site = scene.site;
  (void)scene.admin.splittable_group();
  const std::uint64_t id = site.any_host();
  if (scene.random.chance(0.2)) {
    SimExecutor& hanging = any_thread_of(scene, id);
    hanging.pause();
    WorkBesideFault(scene, {id}).run();
    return hanging.resume();
  }
  if (scene.random.chance(0.3)) {
    const std::uint64_t other = site.any_host();
    cut_link_between(site, id, other);
    return WorkBesideFault(scene, {id, other}).run();
  }
  constexpr std::array faults{crash_host, hang_host_machines, slow_host_disk, fail_host_disk, fill_host_disk};
  scene.random.pick(faults)(scene, id);
  WorkBesideFault(scene, {id}).run();
}

// Nobody restarts the host, unless each new machine fails too.
void work_beside_unfit_replica(HostsScene& scene) {
  HostSite& site = scene.site;
  const ListedGroup group = scene.admin.splittable_group();
  const std::uint64_t id = scene.random.pick(group.voters);
  if (scene.random.chance(0.5)) {  // the replica has been rebuilt before
    doom(scene, id, group.info.id, scene.random.chance(0.5));
    WorkBesideFault(scene, {id}).erase(group);
    scene.admin.settle();
  }
  const bool relapses = scene.random.chance(0.4);
  if (relapses) site.break_machines(id, group.info.id);
  doom(scene, id, group.info.id, scene.random.chance(0.5));
  WorkBesideFault work(scene, {id});
  work.flood(group, group.voters);
  if (relapses) {
    site.pass_up_to(20s);
    work.flood(group, group.voters);
  }
  work.run();
  if (relapses) site.crash(id);
  site.break_machines(0, 0);
}

// The disk never works again, and is replaced in the end.
void work_beside_dead_disk(HostsScene& scene) {
  const ListedGroup group = scene.admin.splittable_group();
  const std::uint64_t id = scene.random.pick(group.voters);
  std::vector<std::uint64_t> others = group.voters;
  std::erase(others, id);
  scene.random.chance(0.7) ? scene.site.disk(id).hang(true) : fail_host_disk(scene, id);
  WorkBesideFault work(scene, {id});
  work.flood(group, others);
  work.run();
  join_with_empty_disk(scene.site, id);
}

// A group recovers by itself unless all its machines hang. The checks at the end of the run notice if a write has gone.
void fail_all_replicas(HostsScene& scene) {
  const ListedGroup group = scene.admin.splittable_group();
  const bool recovers = scene.random.chance(0.5);
  const std::uint64_t failing = recovers ? scene.random.pick(group.voters) : 0;
  for (const std::uint64_t id : group.voters)
    doom(scene, id, group.info.id, id != failing && scene.random.chance(0.5));
  (void)scene.users.write(group.voters.front(), group.info.id, {.key = group.info.data}, 1s);
  scene.site.pass_up_to(25s);
  for (const ListedGroup& other : scene.admin.groups()) {
    if (other.info.id != group.info.id) WorkBesideFault(scene, {}).erase(other);
  }
  if (recovers) return;
  for (const std::uint64_t id : group.voters)
    scene.site.crash(id);
}

// The host fills its disk itself, so it must keep running, and catch up without a restart when there is space again.
void work_beside_small_disk(HostsScene& scene) {
  HostSite& site = scene.site;
  const ListedGroup first = scene.admin.splittable_group();
  const std::uint64_t id = scene.random.pick(first.voters);
  restart_on_small_disk(site, id, scene.random.between(400'000, 900'000));
  WorkBesideFault work(scene, {id});
  work.store(first);
  work.run();
  if (scene.random.chance(0.2)) site.require("recovery", "a start on a full disk", site.try_start(id));
  if (scene.random.chance(0.4)) rest_without_calls(scene, id);
  if (scene.random.chance(0.3)) return work.lose_leader(id);
  scene.users.set_paused(scene.random.chance(0.5));
  if (scene.random.chance(0.3)) {
    site.tell(id, "gets a larger disk");
    site.disk(id).heal();
  } else {
    site.tell(0, "all data is deleted");
    for (const ListedGroup& group : scene.admin.groups())
      work.erase(group);
  }
  await_catch_up(scene, id);
  scene.users.set_paused(false);
}

}  // namespace keel::sim
