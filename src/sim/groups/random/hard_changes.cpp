// Changes that cannot finish, and states that outgrow their disks or shrink.
#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/groups/random/host_steps.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// A write may get lost with its leader, and a full follower serves nobody, so each further attempt goes to the next
// voter.
void write_to_each_key(HostsScene& scene, const ListedGroup& group, KeyWrite::Kind kind, std::size_t padding = 0) {
  for (const std::string& key : group.keys) {
    std::size_t turn = scene.random.below(group.voters.size());
    scene.site.await("availability", [&] {
      const std::uint64_t through = group.voters[turn++ % group.voters.size()];
      const auto reply = scene.users.write(through, group.info.id, {kind, key, 0, padding}, 5s);
      return reply ? "" : fmt::format("a write to {} fails ({})", key, reply.error().message);
    });
  }
}

// The answer to a change is lost if the asked host dies, so the run checks the catalogue of a running host instead.
bool is_listed_on(HostSite& site, std::uint64_t group, std::uint64_t voter) {
  const multi::Listing& listing = site.catalogue(site.running_hosts().front()).groups.at(GroupId(group));
  return std::ranges::binary_search(listing.voters, NodeId(voter));
}

void move_off(HostsScene& scene, const ListedGroup& group, std::uint64_t from, std::uint64_t to) {
  scene.admin.must_succeed("a move away from a full disk", scene.admin.move(group, {from, to}));
  scene.site.await("disk use", [&] {
    return scene.site.replica(from, group.info.id) == nullptr ? "" : "a full host keeps a replica that was moved away";
  });
}

// One voter is dead and one refuses the split, so there is no majority for the split or against it.
void refuse_split_beside_dead_host(HostsScene& scene) {
  const ListedGroup group = scene.admin.splittable_group(GroupKind::in_memory);
  const std::size_t first = scene.random.below(group.voters.size());
  const std::uint64_t refusing = group.voters[(first + 1) % group.voters.size()];
  scene.site.crash(group.voters[first]);
  scene.site.tell(refusing, "refuses the next split");
  scene.site.refuse_split(scene.admin.next_id(), {refusing});
  const Result<void> result = scene.admin.result_of(scene.admin.split(group));
  if (result || result.error().code == ErrorCode::timed_out)
    scene.site.fail("changes end", "a split that only one of three machines makes is not given up");
  write_to_each_key(scene, group, KeyWrite::Kind::count);
  scene.site.journal().count("abandoned: splits that cannot be decided");
}

void cancel_move_to_broken_machine(HostsScene& scene, const ListedGroup& group, std::uint64_t from, std::uint64_t to) {
  write_to_each_key(scene, group, KeyWrite::Kind::count);
  scene.site.tell(to, "makes a broken machine for the next replica");
  scene.site.break_machines(to, group.info.id);
  if (scene.admin.result_of(scene.admin.move(group, {from, to}, 3s)))
    scene.site.fail("availability", "a replica whose machine has failed has replaced a working one");
  scene.site.crash(to);
  scene.site.break_machines(0, 0);
  if (is_listed_on(scene.site, group.info.id, to))
    scene.admin.must_succeed("cancelling a move", scene.admin.move(group, {to, from}));
  scene.site.journal().count("abandoned: moves to a broken machine");
}

void cancel_move_to_filling_disk(HostsScene& scene, const ListedGroup& group, std::uint64_t from, std::uint64_t to) {
  HostSite& site = scene.site;
  restart_on_small_disk(site, to, scene.random.between(400'000, 600'000));
  site.pass(1s);
  const GroupOperator::Pending move = scene.admin.move(group, {from, to}, 2s);
  site.pass_up_to(300ms);
  for (std::size_t count = 0; count < 20; ++count) {
    const KeyWrite write{KeyWrite::Kind::store, group.keys[count % group.keys.size()], 0, 20'000};
    scene.users.begin_write(from, group.info.id, write, 500ms, [](const Result<Reply>&) {});
  }
  (void)scene.admin.result_of(move);
  if (!is_listed_on(site, group.info.id, to)) return;
  scene.admin.must_succeed("cancelling a move", scene.admin.move(group, {to, from}));
  site.journal().count("abandoned: moves to a disk that fills up");
}

// A replica must load the snapshots that it has taken when only sessions have changed since a split.
void restart_after_sessions(HostsScene& scene, const ListedGroup& group) {
  HostSite& site = scene.site;
  const std::uint64_t id = scene.random.pick(group.voters);
  for (int count = 0; count < 2; ++count) {
    const auto replica = site.replica(id, group.info.id);
    (void)site.wait<Applied>([&](Completion<Applied> done) {
      replica->node()->submit({}, {.kind = EntryKind::session, .timeout = 5s}, std::move(done));
    });
    (void)site.wait<Index>([&](Completion<Index> done) { replica->node()->take_snapshot(std::move(done)); });
  }
  site.crash(id);
  site.revive(id);
}

}  // namespace

void cancel_move_to_dead_host(HostsScene& scene) {
  const ListedGroup group = scene.admin.splittable_group();
  const std::uint64_t from = scene.random.pick(group.voters);
  const std::uint64_t to = scene.admin.host_outside(group);
  // A broken range would still load its snapshot.
  if (!group.range && scene.random.chance(0.4)) return cancel_move_to_broken_machine(scene, group, from, to);
  if (scene.random.chance(0.25)) return cancel_move_to_filling_disk(scene, group, from, to);
  if (scene.random.chance(0.3)) scene.site.crash(to);
  const GroupOperator::Pending move = scene.admin.move(group, {from, to}, 1s);
  scene.site.pass_up_to(scene.random.chance(0.5) ? 5ms : 500ms);
  if (scene.site.is_up(to)) scene.site.crash(to);
  (void)scene.admin.result_of(move);
  if (!is_listed_on(scene.site, group.info.id, to)) return;
  scene.admin.must_succeed("cancelling a move", scene.admin.move(group, {to, from}));
  scene.site.journal().count("abandoned: moves to a dead host");
}

void split_without_majority(HostsScene& scene) {
  const ListedGroup group = scene.admin.splittable_group();
  const std::uint64_t survivor = scene.random.pick(group.voters);
  const GroupOperator::Pending split = scene.admin.split({group.info, {survivor}, group.keys}, 1s);
  scene.site.pass_up_to(3ms);
  for (const std::uint64_t id : group.voters) {
    if (id != survivor) scene.site.crash(id);
  }
  if (scene.admin.result_of(split) || scene.random.chance(0.4)) return;
  scene.admin.must_succeed("removing a group without a majority", scene.admin.remove(group));
  scene.site.journal().count("abandoned: splits without a majority");
}

// A machine that refuses what the majority has done stops until it is rebuilt, or its host restarts.
void dispute_split(HostsScene& scene) {
  HostSite& site = scene.site;
  if (scene.random.chance(0.25)) return refuse_split_beside_dead_host(scene);
  const ListedGroup group = scene.admin.splittable_group(GroupKind::in_memory);  // a range cannot refuse
  std::set<std::uint64_t> refusing;
  for (std::uint64_t draws = scene.random.between(1, 4); draws > 0; --draws)
    refusing.insert(scene.random.pick(group.voters));
  site.tell(0, fmt::format("the machines on hosts {} refuse the next split", refusing));
  site.refuse_split(scene.admin.next_id(), refusing);
  const Result<void> result = scene.admin.result_of(scene.admin.split(group));
  std::set<std::string> releases;  // a replica that runs another release than its leader may refuse too
  for (const std::uint64_t id : group.voters) {
    if (!refusing.contains(id)) releases.insert(site.server(id).options.release);
  }
  if (refusing.size() == 1 && releases.size() == 1)
    site.require("changes end", "a split that one machine refuses", result);
  if (refusing.size() > 1 && (result || result.error().code != ErrorCode::io))
    site.fail("changes end", "a split that most machines refuse does not end with their error");
  if (!result) site.journal().count("abandoned: splits that most machines refuse");
  site.pass_up_to(1s);
  site.refuse_split(0, {});
  for (const std::uint64_t id : group.voters) {
    if (result && refusing.contains(id)) site.crash(id);
  }
}

void remove_during_change(HostsScene& scene) {
  const ListedGroup group = scene.admin.splittable_group();
  const std::uint64_t to = scene.admin.host_outside(group);
  const bool moves = to != 0 && scene.random.chance(0.5);
  const GroupOperator::Pending change =
      moves ? scene.admin.move(group, {scene.random.pick(group.voters), to}) : scene.admin.split(group);
  scene.site.pass_up_to(moves ? 50ms : 4ms);
  scene.admin.must_succeed("removing a group during a change", scene.admin.remove(group));
  if (!scene.admin.result_of(change)) scene.site.journal().count("abandoned: changes of removed groups");
}

// The check at the end of the run notices if the space stays in use.
void shrink_state(HostsScene& scene) {
  const ListedGroup group = scene.admin.splittable_group();
  write_to_each_key(scene, group, KeyWrite::Kind::store, 600'000 / group.keys.size());
  if (scene.random.chance(0.5)) return write_to_each_key(scene, group, KeyWrite::Kind::erase);
  const ListedGroup child{{scene.admin.next_id()}, group.voters, {group.keys.begin() + 1, group.keys.end()}};
  scene.users.set_paused(scene.site.shape().has_sessions);
  scene.admin.must_succeed("a split", scene.admin.split({group.info, group.voters, {group.keys[0], group.keys[1]}}));
  if (scene.site.shape().has_sessions) restart_after_sessions(scene, group);
  scene.users.set_paused(false);
  scene.admin.must_succeed("removing a group", scene.admin.remove(child));
}

// The hosts fill their disks themselves, so no host may stop, and moving or removing the group must still work.
void outgrow_disks(HostsScene& scene) {
  HostSite& site = scene.site;
  const ListedGroup group = scene.admin.splittable_group();
  const std::uint64_t to = scene.admin.host_outside(group);
  const bool moves = to != 0 && scene.random.chance(0.4);
  const std::uint64_t from = scene.random.pick(group.voters);
  for (const std::uint64_t id : moves ? std::vector{from} : group.voters) {
    const std::uint64_t free = scene.random.between(400'000, 600'000);
    site.tell(id, fmt::format("the disk has {} bytes free", free));
    site.disk(id).set_capacity(site.disk(id).used_bytes() + free);
  }
  for (std::size_t count = 0; count < 30; ++count) {
    const KeyWrite write{KeyWrite::Kind::store, group.keys[count % group.keys.size()], 0, 20'000};
    if (scene.users.write(from, group.info.id, write, 1s)) continue;
    site.journal().count("hosts: writes refused on full disks");
    break;
  }
  if (scene.random.chance(0.3)) {
    site.tell(from, "restarts");
    site.require("recovery", "a start on a full disk", site.try_start(from));
  }
  if (moves) return move_off(scene, group, from, to);
  if (scene.random.chance(0.5)) (void)scene.admin.result_of(scene.admin.split(group, 2s));
  if (scene.random.chance(0.7)) scene.admin.must_succeed("removing a group from full disks", scene.admin.remove(group));
}

// Every group gets more than the disks can take, all at once.
void burst_onto_small_disks(HostsScene& scene) {
  HostSite& site = scene.site;
  for (std::uint64_t count = scene.random.below(7); count > 0; --count)
    scene.admin.must_succeed("creating a group", scene.admin.create());
  const ListedGroup emptied = scene.admin.splittable_group();
  for (const std::uint64_t id : site.all_hosts()) {
    if (!scene.random.chance(0.3)) restart_on_small_disk(site, id, scene.random.between(500'000, 900'000));
  }
  site.pass(2s);
  for (int count = 0; count < 40; ++count) {
    const ListedGroup group = scene.admin.any_group().value_or(emptied);
    const std::size_t bytes = scene.random.below(scene.random.chance(0.1) ? 300'000 : 40'000);
    const KeyWrite write{KeyWrite::Kind::store, scene.random.pick(group.keys), 0, bytes};
    scene.users.begin_write(scene.random.pick(group.voters), group.info.id, write, 500ms, [](const Result<Reply>&) {});
  }
  site.pass(1s);
  write_to_each_key(scene, emptied, KeyWrite::Kind::erase);
}

// One voter comes back with an empty disk, and dies before it has its replica again.
void move_beside_dead_rebuild(HostsScene& scene) {
  HostSite& site = scene.site;
  const ListedGroup group = scene.admin.splittable_group();
  const std::size_t first = scene.random.below(group.voters.size());
  const std::uint64_t rebuilt = group.voters[first];
  const std::uint64_t from = group.voters[(first + 1) % group.voters.size()];
  const std::uint64_t to = scene.admin.host_outside(group);
  const std::uint64_t old_log = site.catalogue(to).logs.at(NodeId(rebuilt));
  join_with_empty_disk(site, rebuilt);
  (void)site.run_until([&] { return site.catalogue(to).logs.at(NodeId(rebuilt)) != old_log; });
  site.pass_up_to(scene.random.chance(0.5) ? 5ms : 300ms);
  site.crash(rebuilt);
  scene.admin.must_succeed("a move beside a rebuild", scene.admin.move(group, {from, to}));
  scene.admin.must_succeed("a move of the replica that is being rebuilt", scene.admin.move(group, {rebuilt, from}));
}

}  // namespace keel::sim
