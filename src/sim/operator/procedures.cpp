#include <fmt/format.h>

#include "keel/port/snapshot_source.hpp"
#include "offline/restore.hpp"
#include "offline/survivor.hpp"
#include "sim/operator/steps.hpp"

namespace keel::sim {
namespace {

std::vector<std::string> new_hosts(Site& site, std::size_t count) {
  std::vector<std::string> hosts;
  while (hosts.size() < count)
    hosts.push_back(site.new_host());
  return hosts;
}

// With the pauses of somebody who goes from one machine to the next.
void start_all(Crew& crew) {
  for (Server* server : crew.members()) {
    crew.switch_on(*server);
    if (crew.random().chance(0.4))
      crew.site().run_for(crew.random().between(Duration(), 6 * crew.site().election_timeout()));
  }
  crew.settle();
}

// The new cluster keeps the old one's name or its machines, since it cannot keep both.
void succeed_cluster(Crew& crew, Ledger next, std::size_t size) {
  Site& site = crew.site();
  const bool keeps_name = crew.random().chance(0.5);
  std::vector<std::string> hosts;
  for (Server* server : crew.members()) {
    server->switch_off();
    crew.retire(*server);
    if (!keeps_name && hosts.size() < size) hosts.push_back(server->host());
  }
  while (hosts.size() < size)
    hosts.push_back(site.new_host());
  crew.begin_cluster(site.add_ledger(std::move(next)), crew.cluster() + (keeps_name ? "" : "2"), hosts);
}

}  // namespace

void found_cluster(Crew& crew) {
  Site& site = crew.site();
  crew.begin_cluster(site.add_ledger(Ledger(site.journal())), "shop", new_hosts(site, site.schedule().world.nodes));
  for (Server* server : crew.members())
    server->options().start = site.schedule().automatic_start ? Start::automatic : Start::new_cluster;
  start_all(crew);
  for (Server* server : crew.members()) {
    if (crew.random().chance(0.5)) server->options().start = Start::existing;
  }
}

bool grow(Crew& crew) {
  if (crew.members().size() >= Crew::most_members) return false;
  std::vector<Server*> joiners{&crew.new_joiner(crew.new_id(), crew.site().new_host())};
  if (crew.members().size() + 1 < Crew::most_members && crew.random().chance(0.5))
    joiners.push_back(&crew.new_joiner(crew.new_id(), crew.site().new_host()));
  for (Server* joiner : joiners) {
    crew.adopt(*joiner);
    crew.switch_on(*joiner);
  }
  crew.settle();
  return true;
}

bool remove_member(Crew& crew) {
  if (!crew.may_shrink()) return false;
  Server& leaving = crew.any_member();
  if (crew.has_spare() && crew.random().chance(0.5)) {
    crew.wait_until_spare(leaving);
    crew.stop(leaving);
  }
  crew.retire(leaving);
  crew.settle(fmt::format("{} none", leaving.id().value()));
  if (crew.random().chance(0.7)) leaving.switch_off();
  return true;
}

bool replace_member(Crew& crew) {
  if (!crew.has_spare()) return false;
  Server& member = crew.any_member();
  crew.wait_until_spare(member);
  crew.stop(member);
  crew.replace(member);
  return true;
}

// If the others are no majority, they must learn the new address from their options.
bool move_member(Crew& crew) {
  Server& member = crew.any_member();
  const bool by_options = crew.members().size() < 3 || crew.random().chance(0.3);
  if (!by_options) crew.wait_until_spare(member);
  crew.stop(member);
  member.move_to(crew.site().new_host());
  crew.switch_on(member);
  if (by_options) {
    for (Server* server : crew.members()) {
      crew.stop(*server);
      server->options().members = crew.addresses();
      crew.switch_on(*server);
    }
  }
  crew.settle(fmt::format("{} {}", member.id().value(), member.address()));
  return true;
}

bool change_role(Crew& crew) {
  if (!crew.may_shrink()) return false;
  Server& member = crew.any_member();
  (void)crew.console().post(crew.any_member(), "/transfer", JsonObject().add("to", member.id().value()));
  const std::string_view role = crew.random().chance(0.5) ? "learner" : "witness";
  crew.settle(fmt::format("{} {}", member.id().value(), role), &member, role);
  crew.settle(fmt::format("{} voter", member.id().value()));
  return true;
}

bool roll(Crew& crew) {
  for (Server* member : crew.members())
    crew.restart(*member);
  crew.settle();
  return true;
}

// With faults, a request of the joiner might still be on its way afterwards.
bool cancel_join(Crew& crew) {
  crew.calm_down();
  Server& joiner = crew.new_joiner(crew.new_id(), crew.site().new_host());
  crew.switch_on(joiner);
  const std::size_t members = crew.members().size();
  crew.until(joiner.name() + " is a member", [&] {
    const auto report = crew.console().status(crew.any_member());
    return report && report->members.size() > members;
  });
  crew.settle(fmt::format("{} none", joiner.id().value()));
  crew.expect_never_ready(joiner);
  joiner.switch_off();
  return true;
}

bool restore_backup(Crew& crew) {
  Site& site = crew.site();
  const Index answered = crew.ledger().answered();
  Result<Console::Backup> backup;
  crew.until("a backup is complete", [&] {
    backup = crew.console().back_up(crew.any_member());
    return backup || backup.error().code == ErrorCode::unsupported;
  });
  if (!backup) return false;
  const Index index = backup->info.snapshot.base.position.index;
  if (index < answered) {
    site.fail("backup", fmt::format("a backup ends at entry {}, but entry {} was answered before it began",
                                    index.value(), answered.value()));
  }
  site.run_for(crew.random().between(Duration(), std::chrono::seconds(2)));
  succeed_cluster(crew, crew.ledger().continued_from(index, true), crew.random().chance(0.7) ? 3 : 1);
  for (Server* server : crew.members()) {
    SimPlatform tool(server->computer());
    auto state = make_snapshot_source([bytes = backup->state]() mutable { return std::exchange(bytes, {}); });
    if (const auto made = restore_directory(tool, server->options(), backup->info, std::move(state), {}); !made)
      site.fail("restore", made.error().message);
  }
  start_all(crew);
  return true;
}

bool recover_survivor(Crew& crew) {
  Site& site = crew.site();
  Server& survivor = crew.any_member();
  survivor.switch_off();
  survivor.computer().media.heal();
  Computer bench(survivor.computer().surroundings, survivor.host(), site.new_random());  // faults do not reach it
  bench.media = survivor.computer().media.copy(crew.random().next());
  SimPlatform reader(bench);
  const auto disk = reader.open_directory({}).value();
  SurvivorData data(*disk, reader.executor(), reader.runner());
  if (const auto opened = data.open({}); !opened) site.fail("recovery", opened.error().message);
  const SurvivorInfo& info = data.info();
  if (info.last.index < survivor.reached()) {
    site.fail("recovery", fmt::format("{} has applied entry {}, but its directory ends at {}", survivor.name(),
                                      survivor.reached().value(), info.last.index.value()));
  }
  // Only a machine with snapshots gets higher indexes.
  succeed_cluster(crew, crew.ledger().continued_from(survivor.reached(), info.snapshot.has_value()), 1);
  Server& heir = crew.any_member();
  SimPlatform writer(heir.computer());
  if (const auto made = recover_directory(writer, heir.options(), data, {}, {}); !made)
    site.fail("recovery", made.error().message);
  start_all(crew);
  return true;
}

}  // namespace keel::sim
