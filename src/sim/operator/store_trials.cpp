// Steps in which a store is ahead of what the node has recorded, or does not fit the rest of the directory or the program.
#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "sim/operator/steps.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"

namespace keel::sim {
namespace {

RunUntil runner_of(Site& site) {
  return [&site](const std::function<bool()>& ended) { site.run_until(ended); };
}

void run_until_or_for(Site& site, Duration longest, const std::function<bool()>& ended) {
  const SimTime limit = site.now() + longest;
  site.later(longest, [] {});
  site.run_until([&] { return site.now() >= limit || ended(); });
}

void apply_command(Crew& crew, Server& member) {
  crew.until(member.name() + " has applied a command",
             [&] { return member.runs() && crew.users().submit_at(member, recovery_bound); });
}

// The new snapshot comes after every damaged one.
void take_new_snapshot(Crew& crew, Server& member) {
  apply_command(crew, member);
  crew.until(member.name() + " has made a backup", [&] { return crew.console().back_up(member).has_value(); });
}

// Late in the file, so that a machine has loaded much of it when the damage is found. The file may end with unused space.
void flip_late_bit(SimMedia& media, const std::string& name, Random& random) {
  std::vector<std::byte> bytes = media.contents(name);
  while (!bytes.empty() && bytes.back() == std::byte{})
    bytes.pop_back();
  if (bytes.empty()) return;
  const std::uint64_t offset = random.between(bytes.size() / 2, bytes.size() - 1);
  media.flip(name, offset, static_cast<unsigned>(random.below(8)));
}

// Names a consumer, or with Index(0) releases it.
void hold_log_at(Crew& crew, Server& member, const std::string& name, Index from) {
  crew.until(fmt::format("the consumer '{}' is recorded", name), [&] {
    return wait_for<void>(
               runner_of(crew.site()),
               [&](Completion<void> done) { member.node().hold_log(name, from, recovery_bound, std::move(done)); })
        .has_value();
  });
}

}  // namespace

// The snapshot often ends with the entry of a check, after the last command. Without other members to help, only a database is sure
// to have the state.
bool damage_snapshot(Crew& crew) {
  Site& site = crew.site();
  if (site.recipe().make_users_machine || !(crew.has_spare() || site.recipe().make_database)) return false;
  crew.calm_down();
  Server& member = crew.any_member();
  // With only one snapshot the log is still whole, and the node may apply it again.
  crew.random().chance(0.3) ? take_new_snapshot(crew, member) : apply_command(crew, member);
  crew.users().hold(true);
  crew.until("every call is answered", [&] { return crew.users().are_answered(); });
  if (crew.random().chance(0.3)) {
    crew.stop(member);
    member.switch_on();
    crew.settle();
    (void)crew.console().back_up(
        member);  // it must have the time of the log, although no command has come since the start
  }
  (void)crew.console().post(crew.any_member(), "/verify", JsonObject());
  (void)crew.console().back_up(member);
  crew.stop(member);
  member.expect_damage();
  SimMedia& media = member.computer().media;
  for (const std::string& name : media.files()) {
    if (snapshot_number(name) && crew.random().chance(0.8)) flip_late_bit(media, name, crew.random());
  }
  crew.users().hold(crew.random().chance(0.5));
  member.switch_on();
  for (std::uint64_t restarts = crew.random().below(3); restarts > 0; --restarts) {
    const Duration longest = site.election_timeout() / crew.random().between(1, 20);
    site.run_for(crew.random().between(Duration(), longest));
    member.crash(crew.random().chance(0.5), {});
  }
  crew.settle();
  crew.users().hold(false);
  take_new_snapshot(crew, member);
  return true;
}

// A member is killed as soon as it has caught up with a new name. Then it leads, and records another one.
bool name_consumers(Crew& crew) {
  if (!crew.has_spare()) return false;
  Site& site = crew.site();
  crew.calm_down();
  Server& member = crew.any_member();
  crew.wait_until_spare(member);
  crew.stop(member);
  crew.settle();
  Server& other = crew.any_member();
  hold_log_at(crew, other, "first", other.reached().next());
  const auto after = crew.users().submit_at(other, recovery_bound);
  member.switch_on();
  run_until_or_for(site, recovery_bound,
                   [&] { return !after || (member.runs() && member.reached() >= after->position.index); });
  member.crash(false, {});
  crew.settle();
  (void)crew.console().post(other, "/transfer", JsonObject().add("to", member.id().value()));
  hold_log_at(crew, member, "second", member.reached().next());
  for (const Server* each : crew.members()) {
    crew.until(each->name() + " knows the second name",
               [&] { return each->node().status().consumers.contains("second"); });
    if (!each->node().status().consumers.contains("first"))
      site.fail("consumers", each->name() + " has lost the name of a consumer");
  }
  for (const char* name : {"first", "second"})
    hold_log_at(crew, other, name, Index());
  return true;
}

// Without its SessionMachine, a store would execute the repetition of a command.
bool start_wrong_stack(Crew& crew) {
  Site& site = crew.site();
  if (!site.recipe().sessions || !site.recipe().is_durable()) return false;
  crew.calm_down();
  Server& member = crew.any_member();
  take_new_snapshot(crew, member);
  member.close();
  crew.until(member.name() + " has ended", [&] { return !member.is_on(); });
  member.leave_out_sessions(true);
  member.switch_on();
  run_until_or_for(site, site.election_timeout(), [&] { return member.last_failure().has_value(); });
  if (!member.last_failure()) site.fail("stack", member.name() + " starts without the SessionMachine of its store");
  member.switch_off();
  member.leave_out_sessions(false);
  member.switch_on();
  crew.settle();
  return true;
}

}  // namespace keel::sim
