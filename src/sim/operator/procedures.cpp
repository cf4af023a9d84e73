#include <algorithm>

#include <fmt/format.h>

#include "sim/operator/steps.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::sim {
namespace {

std::vector<std::string> new_hosts(Site& site, std::size_t count) {
  std::vector<std::string> hosts;
  while (hosts.size() < count)
    hosts.push_back(site.new_host());
  return hosts;
}

// Each founder first runs with another address wrong. It reads the corrected list at its next start.
void mistype_addresses(Crew& crew) {
  const std::vector<Server*> founders = crew.members();
  for (Server* server : founders) {
    std::string& address = server->options().members.at(crew.random().pick(founders)->id().value());
    address = fmt::format("{}:{}", crew.site().new_host(), peer_port);
    server->options().listen = server->address();
    crew.switch_on(*server);
  }
  // Without a file of the log, a directory may be that of another store, and is refused.
  crew.until("every founder has a log", [&] {
    return std::ranges::all_of(founders, [](Server* server) {
      return server->runs() && std::ranges::count(server->computer().media.files(), vote_file_name) > 0;
    });
  });
  crew.site().run_for(crew.random().between(Duration(), 6 * crew.site().election_timeout()));
  for (Server* server : founders) {
    server->options().members = crew.addresses();
    server->options().listen.clear();
  }
  crew.site().journal().count("operator: addresses corrected");
}

void found_at(Crew& crew, std::string name, const std::vector<std::string>& hosts) {
  Site& site = crew.site();
  crew.begin_cluster(site.add_ledger(Ledger(site.journal())), std::move(name), hosts);
  for (Server* server : crew.members())
    server->options().start = site.schedule().automatic_start ? Start::automatic : Start::new_cluster;
  // Keel cannot correct the first members in a database.
  if (hosts.size() > 1 && !site.recipe().make_database && crew.random().chance(0.2)) mistype_addresses(crew);
  start_all(crew);
  for (Server* server : crew.members()) {
    // A founder whose disk has not stored anything yet would not vote after a restart as `existing`.
    const bool has_data = server->reached() > Index(1);
    if (crew.random().chance(0.5) && has_data) server->options().start = Start::existing;
  }
}

void record_address(Crew& crew, const std::vector<Server*>& moved) {
  std::string changes;
  for (const Server* server : moved)
    changes += fmt::format("{}{} {}", changes.empty() ? "" : ",", server->id().value(), server->address());
  crew.settle(changes);
}

void list_all_members(Crew& crew, Server& server) {
  server.options().members = crew.addresses();
  server.options().first_members = crew.founders();
}

void move_cluster(Crew& crew) {
  for (Server* server : crew.members()) {
    crew.stop(*server);
    server->move_to(crew.site().new_host());
  }
  for (Server* server : crew.members()) {
    list_all_members(crew, *server);
    crew.switch_on(*server);
  }
  record_address(crew, crew.members());
}

void promote_while_dead(Crew& crew, Server& learner) {
  crew.calm_down();
  crew.stop(learner);
  if (crew.console().post(crew.any_member(), "/members",
                          JsonObject().add("changes", fmt::format("{} voter", learner.id().value()))))
    crew.site().fail("membership", learner.name() + " was promoted although it is down");
  crew.switch_on(learner);
}

}  // namespace

// With the pauses of somebody who goes from one machine to the next.
void start_all(Crew& crew) {
  for (Server* server : crew.members()) {
    crew.switch_on(*server);
    if (crew.random().chance(0.4))
      crew.site().run_for(crew.random().between(Duration(), 6 * crew.site().election_timeout()));
  }
  crew.settle();
}

void found_cluster(Crew& crew) { found_at(crew, "shop", new_hosts(crew.site(), crew.site().schedule().world.nodes)); }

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
  if (crew.random().chance(0.2)) return move_cluster(crew), true;
  Server& member = crew.any_member();
  const bool by_options = crew.members().size() < 3 || crew.random().chance(0.3);
  if (!by_options) crew.wait_until_spare(member);
  crew.stop(member);
  member.move_to(crew.site().new_host());
  crew.switch_on(member);
  if (by_options) {
    for (Server* server : crew.members()) {
      crew.stop(*server);
      list_all_members(crew, *server);
      crew.switch_on(*server);
    }
  }
  record_address(crew, {&member});
  return true;
}

bool change_role(Crew& crew) {
  if (!crew.may_shrink()) return false;
  Server& member = crew.any_member();
  (void)crew.console().post(crew.any_member(), "/transfer", JsonObject().add("to", member.id().value()));
  const std::string_view role = crew.random().chance(0.5) ? "learner" : "witness";
  const NodeId id = member.id();
  crew.expect_role(id, role);
  crew.settle(fmt::format("{} {}", id.value(), role));
  if ((role == "learner" || crew.has_spare()) && crew.random().chance(0.5)) {
    crew.wait_until_spare(member);
    crew.stop(member);
    crew.replace(member);  // keeps the role
  } else if (role == "learner" && crew.random().chance(0.5)) {
    promote_while_dead(crew, member);
  }
  crew.expect_role(id, "voter");
  crew.settle(fmt::format("{} voter", id.value()));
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
  crew.site().run_for(2 * crew.site().election_timeout());  // it may notice only that its leader is silent
  crew.expect_never_ready(joiner);
  joiner.switch_off();
  return true;
}

// While one member is away, another is replaced, or one is added. The absent one returns together with the replaced machine, and
// at first reaches only that and perhaps one member.
bool work_without_member(Crew& crew) {
  if (crew.members().size() < 3) return false;
  Server& absent = crew.any_member();
  crew.wait_until_spare(absent);
  crew.stop(absent);
  std::vector<std::string> side{absent.host()};
  if (crew.members().size() == Crew::most_members) {
    Server& old = crew.any_member();
    crew.wait_until_spare(old);
    crew.stop(old);
    if (crew.replace(old).host() != old.host()) {
      crew.switch_on(old);
      side.push_back(old.host());
    }
  } else {
    grow(crew);
  }
  if (crew.random().chance(0.7)) side.push_back(crew.any_member().host());
  const Duration apart = crew.random().between(1, 10) * crew.site().election_timeout();
  crew.mishaps().split(side, apart);
  crew.switch_on(absent);
  crew.site().run_for(apart);
  crew.settle();
  return true;
}

// All data is given up, and a cluster is founded with the same name and addresses. One machine of the old one returns.
bool found_again(Crew& crew) {
  if (crew.members().size() < 3) return false;
  Site& site = crew.site();
  crew.calm_down();
  crew.users().stop();  // they could not tell the two clusters apart
  crew.until("every call is answered", [&] { return crew.users().are_answered(); });
  Server& stale = crew.any_member();
  site.switch_off();
  for (Server* server : crew.members())
    crew.retire(*server);
  crew.forget_retired();  // a majority of them would be the first cluster, and stop the second
  std::vector<std::string> hosts;
  for (const auto& [id, address] : crew.founders())
    hosts.push_back(net::Address::parse(address).value().host);
  found_at(crew, crew.cluster(), hosts);
  crew.switch_on(stale);
  crew.expect_never_ready(stale);
  stale.switch_off();
  for (Server* server : crew.members()) {
    if (!server->is_on()) crew.switch_on(*server);
  }
  crew.settle();
  return true;
}

}  // namespace keel::sim
