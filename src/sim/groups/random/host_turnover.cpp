// Hosts that join, leave and die, and replicas that placement must replace.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "sim/groups/random/host_steps.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// A group that is on all hosts has nowhere to go.
void remove_groups_without_spare_host(HostsScene& scene) {
  for (;;) {
    scene.admin.settle();
    std::vector<ListedGroup> groups = scene.admin.groups();
    std::erase_if(groups, [&](const ListedGroup& each) { return scene.admin.host_outside(each) != 0; });
    if (groups.empty()) return;
    for (const ListedGroup& group : groups)
      scene.admin.must_succeed("a removal", scene.admin.remove(group));
  }
}

// The host starts once more, with or without its data. Whether that start succeeds does not matter.
void restart_removed_host(HostSite& site, std::uint64_t id) {
  Index removed_until;  // a host that lags may still list the earlier member
  for (const std::uint64_t other : site.running_hosts())
    removed_until = std::max(removed_until, site.host(other).core().group().node().raft().commit());
  const bool has_data = site.random().chance(0.5);
  site.disk(id).heal();
  if (!has_data) site.lose_disk(id);
  site.tell(id, has_data ? "starts after its removal" : "starts empty after its removal");
  site.journal().count(has_data ? "hosts: restarted after their removal" : "hosts: emptied after their removal");
  (void)site.try_start(id);
  site.pass_up_to(8s);
  for (const std::uint64_t other : site.running_hosts()) {
    const Raft& catalogue = site.host(other).core().group().node().raft();
    const Member* const member = catalogue.configurations().current()->find(NodeId(id));
    if (member != nullptr && member->added > removed_until)
      site.fail("membership", fmt::format("host {} was removed, and is a member again", id));
  }
  site.crash(id);
}

void drop_member(HostSite& site, std::uint64_t id) {
  site.expect_failure(id);
  site.await("changes end", [&] {
    for (const std::uint64_t other : site.all_hosts())
      site.revive(other);  // an earlier fault may stop a host only now
    const std::string reply =
        site.ask(site.any_running_host(), "/members", fmt::format(R"({{"changes":"{} none"}})", id));
    return reply.starts_with("200") ? "" : fmt::format("host {} cannot be removed ({})", id, reply);
  });
  site.crash(id);
  if (site.random().chance(0.5)) restart_removed_host(site, id);
}

bool could_leave(HostSite& site, std::uint64_t group, std::uint64_t id) {
  const multi::Listing& listing = site.catalogue(site.any_running_host()).groups.at(GroupId(group));
  const auto could_take = [&](std::uint64_t other) {
    const bool is_spare = !listing.holders.contains(NodeId(other)) || listing.is_moving();
    return is_spare && !site.host(other).parts().loops.totals().has_given_up;
  };
  return listing.holders.contains(NodeId(id)) && std::ranges::any_of(site.running_hosts(), could_take);
}

}  // namespace

void insist_on_write(HostsScene& scene, const KeyWrite& write) {
  scene.site.await("availability", [&] {
    const auto reply =
        scene.users.write(GroupUsers::through_client, scene.admin.group_with(write.key).info.id, write, 5s);
    return reply ? "" : fmt::format("key {} is not served ({})", write.key, reply.error().message);
  });
}

void restore_hosts(HostsScene& scene) {
  if (scene.site.all_hosts().size() >= scene.site.shape().hosts && scene.dead_member == 0) return;
  scene.admin.settle();
  if (scene.dead_member != 0) drop_member(scene.site, std::exchange(scene.dead_member, 0));
  add_empty_host(scene);
}

void add_empty_host(HostsScene& scene) {
  scene.admin.begin_any_change();
  const std::uint64_t id = scene.site.add_server().options.id;
  scene.site.lose_disk(id);
  scene.site.revive(id);
}

void remove_any_host(HostsScene& scene) {
  HostSite& site = scene.site;
  remove_groups_without_spare_host(scene);
  const std::uint64_t id = site.any_host();
  site.tell(id, "is being emptied");
  scene.admin.set_leaving(id);
  scene.admin.begin_any_change();
  site.host(site.any_host()).parts().placer.empty({NodeId(id)}, 1min, [](const Result<void>&) {});
  storm_hosts(scene);
  site.heal();
  site.give_up(id);
  drop_member(site, id);
}

void lose_host_for_good(HostsScene& scene) {
  HostSite& site = scene.site;
  remove_groups_without_spare_host(scene);
  const std::uint64_t id = scene.dead_member = site.any_host();
  scene.admin.set_leaving(id);
  scene.admin.begin_any_change();
  site.pass_up_to(scene.random.chance(0.5) ? 5ms : 400ms);
  site.give_up(id);
  if (scene.random.chance(0.5)) {
    site.crash(id);
  } else {
    site.tell(id, "the disk hangs for good");
    site.disk(id).hang(true);
  }
  site.pass_up_to(7s);
}

// A replica fails once and is rebuilt. Or it fails again and again, or its database hangs, and placement moves it if a
// host can take it.
void lose_any_replica(HostsScene& scene) {
  HostSite& site = scene.site;
  const std::optional<ListedGroup> group = scene.admin.any_group();
  if (!group) return;
  const std::uint64_t id = scene.random.pick(group->voters);
  const bool lasts = scene.random.chance(0.6);
  site.tell(id, fmt::format("loses group {} {}", group->info.id, lasts ? "for good" : "once"));
  if (lasts && group->range && scene.random.chance(0.5)) {
    for (SimThread* const thread : site.range_threads(id))
      thread->hang(true);
  } else {
    if (lasts) site.break_machines(id, group->info.id);
    site.doom_machine(id, group->info.id, CounterMachine::Fate::fails);
  }
  for (int count = 0; count < 30; ++count)
    insist_on_write(scene, {KeyWrite::Kind::store, group->info.data, 0, 20'000});
  for (const ListedGroup& each : scene.admin.groups())
    insist_on_write(scene, {.key = each.info.data});
  if (!lasts) return;
  site.await("placement", [&] {
    insist_on_write(scene, {.key = group->info.data});
    return site.shape().has_placement && could_leave(site, group->info.id, id) ? "an unfit replica stays" : "";
  });
  site.crash(id);
  site.break_machines(0, 0);
}

}  // namespace keel::sim
