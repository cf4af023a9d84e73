// Backups of groups, and their imports.
#include <algorithm>
#include <atomic>
#include <filesystem>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "sim/groups/random/host_steps.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// Repeats the change until it succeeds. A fault follows the first attempt.
void insist_on_change(HostsScene& scene, const std::function<GroupOperator::Pending()>& begin) {
  begin();
  scene.site.pass_up_to(scene.random.chance(0.6) ? 3ms : 400ms);
  scene.admin.allow_any_change(false);  // some faults begin one, which could remove the imported group
  scene.strike();
  scene.admin.allow_any_change(true);
  scene.site.pass_up_to(1500ms);
  scene.site.await("changes end", [&] {
    scene.site.heal();
    const Result<void> result = scene.admin.result_of(begin());
    return result ? "" : "a removal or import fails: " + result.error().message;
  });
}

// Returns the state in the file. After a linearizable read, the whole log has every acknowledged write too.
Result<std::string> back_up_group(HostsScene& scene, const ListedGroup& group, const std::filesystem::path& file) {
  const std::uint64_t id = scene.random.pick(group.voters);
  const bool is_whole = group.kind() != GroupKind::on_disk && scene.random.chance(0.4);
  if (is_whole) KEEL_TRY(scene.users.read(id, group.info.id, group.info.data));
  GroupBackup backup(scene.site, id, group.info.id, {.whole_log = is_whole});
  std::filesystem::remove(file);
  KEEL_TRY(write_backup(backup, file));
  const std::atomic<bool> is_cancelled = false;
  KEEL_ASSIGN(const auto saved, multi::ImportedState::open(file, multi::SessionChoice::unknown, is_cancelled));
  if (saved->range() != group.range) return fail(ErrorCode::conflict, "the range has split");
  for (const std::string& key : group.keys) {
    if (count_of(key, backup.state()) > scene.site.ledger().key(key).executed)
      return fail(ErrorCode::conflict, "the backup has a write that is not committed");
  }
  return backup.state();
}

// A range may have split since its backup.
void remove_keys_of(HostsScene& scene, const ListedGroup& group) {
  const auto is_other = [&](const ListedGroup& each) { return std::ranges::count(group.keys, each.info.data) == 0; };
  for (std::vector<ListedGroup> left{group}; !left.empty(); std::erase_if(left, is_other)) {
    insist_on_change(scene, [&] { return scene.admin.remove(left.front()); });
    scene.admin.settle();
    left = scene.admin.groups();
  }
}

}  // namespace

// All hosts lose their power, and only one returns. It can save each group that was at rest a moment ago.
void back_up_last_survivor(HostsScene& scene) {
  HostSite& site = scene.site;
  const std::uint64_t id = site.any_host();
  const multi::Listings before = site.catalogue(id);
  site.pass(2s);
  site.await_some_writes(id);
  const multi::Listings after = site.catalogue(id);
  site.tell(0, "all hosts lose power");
  for (const std::uint64_t each : site.running_hosts())
    site.cut_power(each);
  site.revive(id);
  for (const auto& [group, listing] : before.groups) {
    if (kind_of_key(listing.origin.data) == GroupKind::on_disk) continue;
    if (site.replica(id, group.value()) == nullptr || after.groups.at(group) != listing) continue;
    if (const auto state = site.whole_log_of(id, group.value()); !state)
      site.fail("backup", fmt::format("the survivor cannot save group {}: {}", group.value(), state.error().message));
  }
}

// The survivor has all writes, because nobody uses the keys meanwhile. The lost hosts return at any step, and then
// either the old group or the new one must have them. Nothing keeps timers from firing on the lost hosts alone.
void recover_lost_group(HostsScene& scene) {
  HostSite& site = scene.site;
  const std::optional<ListedGroup> group = scene.admin.any_group();
  if (!group || group->kind() == GroupKind::on_disk || group->voters.size() != 3 || site.shape().has_timers ||
      site.ledger().key(group->keys.back()).may_be_removed)
    return;
  scene.users.avoid(group->keys);
  scene.users.set_paused(true);
  site.await("answers", [&] { return scene.users.are_answered() ? "" : "a call has no answer"; });
  scene.users.set_paused(false);
  scene.admin.settle();
  const std::uint64_t survivor = scene.random.pick(group->voters);
  if (scene.users.read(survivor, group->info.id, group->info.data)) {
    for (const std::uint64_t id : group->voters) {
      if (id != survivor) site.crash(id);
    }
    site.pass(5s);
    scene.admin.recover(*group, survivor);
    site.pass_up_to(scene.random.chance(0.6) ? 30ms : 400ms);
    scene.admin.allow_any_change(false);
    scene.strike();
    scene.admin.allow_any_change(true);
    site.pass_up_to(1500ms);
    scene.admin.settle();
  }
  scene.users.avoid({});
}

// Nobody uses the group's keys meanwhile, so the import must have all that any caller has seen.
void replace_group_by_backup(HostsScene& scene) {
  HostSite& site = scene.site;
  std::optional<ListedGroup> group = scene.admin.any_group();
  if (!group || site.ledger().key(group->keys.back()).may_be_removed) return;
  scene.users.avoid(group->keys);
  scene.users.set_paused(true);
  site.await("answers", [&] { return scene.users.are_answered() ? "" : "a call has no answer"; });
  scene.users.set_paused(false);
  if (const std::uint64_t to = scene.admin.host_outside(*group); to != 0 && scene.random.chance(0.5)) {
    scene.admin.move(*group, {scene.random.pick(group->voters), to}, 5s);
  } else if (group->range && group->keys.size() > 1 && scene.random.chance(0.5)) {
    scene.admin.split(*group, 5s);
  }
  site.pass_up_to(scene.random.chance(0.5) ? 5ms : 400ms);
  MachineFiles folder;
  const std::filesystem::path file = folder.directory() / "backup";
  Result<std::string> state;
  site.await("backup", [&] {
    group = scene.admin.group_with(group->info.data);
    state = back_up_group(scene, *group, file);
    return state ? "" : fmt::format("group {} has no backup ({})", group->info.id, state.error().message);
  });
  remove_keys_of(scene, *group);
  for (const std::string& key : group->keys)
    site.ledger().restore(key, count_of(key, *state));
  NewGroup copy{scene.admin.next_id(), site.all_hosts(), group->info.data};
  std::ranges::rotate(copy.voters, std::ranges::find(copy.voters, site.any_host()));
  copy.voters.resize(3);
  insist_on_change(scene, [&] { return scene.admin.import_backup(copy, file); });
  scene.users.avoid({});
}

}  // namespace keel::sim
