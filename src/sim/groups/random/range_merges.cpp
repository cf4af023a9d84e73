// Empty ranges that are merged while faults strike and the first writes arrive.
#include <algorithm>
#include <memory>

#include <fmt/format.h>

#include "sim/groups/random/host_steps.hpp"

namespace keel::sim {

using namespace std::chrono_literals;

// The hosts begin to merge when the operator lets them. No range with a key is merged, so none is after this incident.
// A named consumer is away for some of the time. The hosts settle only once no merged group stays for it.
void merge_empty_ranges(HostsScene& scene) {
  HostSite& site = scene.site;
  std::vector<std::string> keys;
  for (char last = 'a'; last <= 'h'; ++last)
    keys.push_back(fmt::format("r{}{}", scene.admin.next_id(), last));
  scene.users.avoid(keys);
  scene.admin.must_succeed("creating a range", scene.admin.create(GroupKind::range));
  scene.admin.settle();
  const ListedGroup first = scene.admin.group_with(keys.front());
  KeyFollower& follower = scene.users.follow_keys(first.range, fmt::format("copy-{}", first.info.id));
  site.pass_up_to(1s);
  if (scene.random.chance(0.5)) follower.stop();
  for (std::size_t cut = keys.size() - 1; cut > 0; cut -= std::min(cut, scene.random.between(1, 3)))
    scene.admin.must_succeed("a split", scene.admin.split_like_a_host(first, keys[cut]));
  scene.admin.settle();
  const ListedGroup last = scene.admin.group_with(keys.back());
  if (const std::uint64_t target = scene.admin.host_outside(last); target != 0)
    scene.admin.must_succeed("a move", scene.admin.move(last, {scene.random.pick(last.voters), target}));

  const auto is_over = std::make_shared<bool>(false);
  if (scene.random.chance(0.5)) follower.stop();
  site.later(scene.random.between(Duration(), Duration(15s)), [&follower, is_over] {
    if (!*is_over) follower.start();
  });
  scene.admin.set_automation_paused(false);
  for (std::vector<std::string> unused = keys; !unused.empty();) {
    site.pass_up_to(scene.random.chance(0.5) ? 20ms : 600ms);
    if (scene.random.chance(0.4)) scene.strike();
    if (scene.random.chance(0.3)) site.heal();
    std::erase(unused, std::string(scene.random.pick(unused)));
    scene.users.avoid(unused);
  }
  site.heal();
  for (const std::string& key : keys) {  // some faults have the operator remove a group
    if (!site.ledger().key(key).may_be_removed) insist_on_write(scene, {.key = key});
  }
  *is_over = true;
  scene.users.avoid(keys);
  check_copy(scene, follower);
  scene.users.avoid({});
  site.await("consumers", [&] {
    const Result<void> released = follower.release();
    return released ? "" : "a name cannot be released: " + released.error().message;
  });
  scene.admin.settle();
  const auto is_merge = [](const auto& each) { return each.second.origin.is_merge(); };
  if (std::ranges::any_of(site.catalogue(site.any_host()).groups, is_merge))
    site.journal().count("changes: merge done");
}

}  // namespace keel::sim
