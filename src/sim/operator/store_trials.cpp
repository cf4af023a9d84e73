// Steps in which a store is ahead of what the node has recorded, or does not fit the rest of the directory or the
// program.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "sim/operator/steps.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::sim {
namespace {

// The new snapshot comes after every damaged one.
void take_new_snapshot(Operator& admin, Server& member) {
  admin.apply_command(member);
  admin.until(member.name() + " has made a backup", [&] { return admin.console().back_up(member).has_value(); });
}

// Flips a bit late in the file, so that a machine has loaded much of the snapshot when the damage is found. Skips
// unused space at the file's end.
void flip_late_bit(SimMedia& media, const std::string& name, Random& random) {
  std::vector<std::byte> bytes = media.contents(name);
  while (!bytes.empty() && bytes.back() == std::byte{})
    bytes.pop_back();
  if (bytes.empty()) return;
  const std::uint64_t offset = random.between(bytes.size() / 2, bytes.size() - 1);
  media.flip(name, offset, static_cast<unsigned>(random.below(8)));
}

// Removes or shortens a database's own write-ahead log, or flips one of its bits.
void damage_journal(const std::filesystem::path& directory, Random& random) {
  std::filesystem::path journal;
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory)) {
    const std::string name = file.path().string();
    if ((name.ends_with("-wal") || name.ends_with(".log")) && file.file_size() > 0)
      journal = std::max(journal, file.path());
  }
  if (journal.empty()) return;
  const std::uint64_t offset = random.below(std::filesystem::file_size(journal));
  if (random.chance(0.2)) {
    std::filesystem::remove(journal);
  } else if (random.chance(0.3)) {
    std::filesystem::resize_file(journal, offset);
  } else {
    std::fstream file(journal, std::ios::in | std::ios::out | std::ios::binary);
    const int byte = file.seekg(static_cast<std::streamoff>(offset)).get();
    file.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ 1));
  }
}

void damage_segments(SimMedia& media, Random& random) {
  for (const std::string& name : media.files()) {
    for (std::uint64_t bits = segment_sequence(name) ? random.below(4) : 0; bits > 0; --bits)
      flip_late_bit(media, name, random);
  }
}

// Names a consumer, or with Index(0) releases it.
void hold_log_at(Operator& admin, Server& member, const std::string& name, Index from) {
  const auto hold = [&](Completion<void> done) { member.node().hold_log(name, from, recovery_bound, std::move(done)); };
  admin.until(fmt::format("the consumer '{}' is recorded", name),
              [&] { return admin.site().await<void>(hold).has_value(); });
}

}  // namespace

// The snapshot often ends with the entry of a check, after the last command. Without other members to help, only a
// database is sure to have the state.
bool damage_snapshot(Operator& admin) {
  Site& site = admin.site();
  if (site.recipe().make_users_machine || !(admin.has_spare() || site.recipe().make_database)) return false;
  admin.calm_down();
  Server& member = admin.any_member();
  // With only one snapshot the log is still whole, and the node may apply it again.
  admin.random().chance(0.3) ? take_new_snapshot(admin, member) : admin.apply_command(member);
  admin.users().hold(true);
  admin.until("every call is answered", [&] { return admin.users().are_answered(); });
  if (admin.random().chance(0.3)) {
    admin.stop(member);
    member.switch_on();
    admin.settle();
    (void)admin.console().back_up(
        member);  // the backup must have the log's time, even without a command since the start
  }
  (void)admin.console().post(admin.any_member(), "/verify", JsonObject());
  (void)admin.console().back_up(member);
  admin.stop(member);
  member.expect_damage();
  SimMedia& media = member.computer().media;
  for (const std::string& name : media.files()) {
    if (snapshot_number(name) && admin.random().chance(0.8)) flip_late_bit(media, name, admin.random());
  }
  admin.users().hold(admin.random().chance(0.5));
  member.switch_on();
  for (std::uint64_t restarts = admin.random().below(3); restarts > 0; --restarts) {
    const Duration longest = site.election_timeout() / admin.random().between(1, 20);
    site.run_for(admin.random().between(Duration(), longest));
    member.crash(admin.random().chance(0.5), {});
  }
  admin.settle();
  admin.users().hold(false);
  take_new_snapshot(admin, member);
  return true;
}

// A member is killed as soon as it has caught up with a new consumer name. Then it leads, and records a second name.
bool name_consumers(Operator& admin) {
  if (!admin.has_spare()) return false;
  Site& site = admin.site();
  admin.calm_down();
  Server& member = admin.any_member();
  admin.stop_when_spare(member);
  admin.settle();
  Server& other = admin.any_member();
  hold_log_at(admin, other, "first", other.reached().next());
  const auto after = admin.users().submit_at(other, recovery_bound);
  member.switch_on();
  site.run_for(recovery_bound, [&] { return !after || (member.runs() && member.reached() >= after->position.index); });
  member.crash(false, {});
  admin.settle();
  (void)admin.console().post(other, "/transfer", JsonObject().add("to", member.id().value()));
  hold_log_at(admin, member, "second", member.reached().next());
  for (const Server* each : admin.members()) {
    admin.until(each->name() + " knows the second name",
                [&] { return each->node().status().consumers.contains("second"); });
    if (!each->node().status().consumers.contains("first"))
      site.fail("consumers", each->name() + " has lost the name of a consumer");
  }
  for (const char* name : {"first", "second"})
    hold_log_at(admin, other, name, Index());
  return true;
}

// Without its sessions, a store would execute the repetition of a command.
bool start_wrong_stack(Operator& admin) {
  Site& site = admin.site();
  if (!site.recipe().sessions || !site.recipe().is_durable()) return false;
  admin.calm_down();
  Server& member = admin.any_member();
  take_new_snapshot(admin, member);
  member.close();
  admin.until(member.name() + " has ended", [&] { return !member.is_on(); });
  member.leave_out_sessions(true);
  member.switch_on();
  site.run_for(site.election_timeout(), [&] { return member.last_failure().has_value(); });
  if (!member.last_failure()) site.fail("stack", member.name() + " starts without the sessions of its store");
  member.switch_off();
  member.leave_out_sessions(false);
  member.switch_on();
  admin.settle();
  return true;
}

// The damaged member and those that lag must not elect a leader without the writes of the intact ones.
bool damage_log_end(Operator& admin) {
  if (!admin.has_spare()) return false;
  Site& site = admin.site();
  Random& random = admin.random();
  const bool has_database = site.recipe().make_database != nullptr;
  admin.calm_down();
  std::vector<Server*> members = admin.members();
  std::ranges::rotate(members, members.begin() + static_cast<std::ptrdiff_t>(random.below(members.size())));
  const std::span<Server*> majority = std::span(members).first(members.size() / 2 + 1);
  const std::span<Server*> lagging = std::span(members).subspan(majority.size());
  Server& victim = *majority.front();
  MachineFiles files;
  const bool gets_old_copy = random.chance(0.3);
  if (gets_old_copy) files.copy_from(victim.machine_files());
  for (Server* member : lagging)
    admin.stop(*member);
  for (std::uint64_t commands = random.between(1, 20); commands > 0; --commands)
    admin.apply_command(victim);

  // The simulator closes the database of a process that crashes, which would empty the journal.
  if (!gets_old_copy) files.copy_from(victim.machine_files());
  const bool loses_power = random.chance(0.5);
  victim.crash(loses_power, {});
  for (Server* member : majority)
    member->switch_off();
  if (has_database) {
    if (!gets_old_copy) damage_journal(files.directory(), random);
    victim.machine_files().copy_from(files);
    victim.set_purpose(Purpose::damaged);
  } else {
    damage_segments(victim.computer().media, random);
  }

  victim.switch_on();
  for (Server* member : lagging)
    member->switch_on();
  // Damage that looks like a torn end delays an election only for `absent_member_wait`, which is 15 timeouts.
  const int timeouts = has_database && !loses_power ? 25 : 12;
  site.run_for(random.between(site.election_timeout(), timeouts * site.election_timeout()));
  for (Server* member : majority.subspan(1))
    member->switch_on();
  admin.until(victim.name() + " is ready or has failed",
              [&] { return victim.last_failure() || admin.console().is_ready(victim); });
  if (victim.last_failure()) {
    site.journal().count("operator: damaged database replaced");
    victim.switch_off();
    admin.replace(victim);
    admin.forget_retired();
  }
  admin.settle();
  return true;
}

}  // namespace keel::sim
