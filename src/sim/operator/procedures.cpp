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

// Each founder first runs with one random address of its member list wrong. It reads the corrected list at its next
// start.
void mistype_addresses(Operator& admin) {
  const std::vector<Server*> founders = admin.members();
  for (Server* server : founders) {
    std::string& address = server->options().members.at(admin.random().pick(founders)->id().value());
    address = fmt::format("{}:{}", admin.site().new_host(), peer_port);
    server->options().listen = server->address();
    admin.switch_on(*server);
  }
  // Without a file of the log, a directory may be that of another store, and is refused.
  admin.until("every founder has a log", [&] {
    return std::ranges::all_of(founders, [](Server* server) {
      return server->runs() && std::ranges::count(server->computer().media.files(), vote_file_name) > 0;
    });
  });
  admin.site().run_for(admin.random().between(Duration(), 6 * admin.site().election_timeout()));
  for (Server* server : founders) {
    server->options().members = admin.addresses();
    server->options().listen.clear();
  }
  admin.site().journal().count("operator: addresses corrected");
}

void found_at(Operator& admin, std::string name, const std::vector<std::string>& hosts) {
  Site& site = admin.site();
  admin.begin_cluster(site.add_ledger(Ledger(site.journal())), std::move(name), hosts);
  for (Server* server : admin.members())
    server->options().start = site.schedule().automatic_start ? Start::join_or_found : Start::new_cluster;
  // Keel cannot correct the first members in a database.
  if (hosts.size() > 1 && !site.recipe().make_database && admin.random().chance(0.2)) mistype_addresses(admin);
  start_all(admin);
  for (Server* server : admin.members()) {
    if (admin.random().chance(0.2)) server->options().start = Start::existing;
  }
}

void record_address(Operator& admin, const std::vector<Server*>& moved) {
  std::string changes;
  for (const Server* server : moved)
    changes += fmt::format("{}{} {}", changes.empty() ? "" : ",", server->id().value(), server->address());
  admin.settle(changes);
}

void list_all_members(Operator& admin, Server& server) {
  server.options().members = admin.addresses();
  server.options().first_members = admin.founders();
}

void move_cluster(Operator& admin) {
  for (Server* server : admin.members()) {
    admin.stop(*server);
    server->move_to(admin.site().new_host());
  }
  for (Server* server : admin.members()) {
    list_all_members(admin, *server);
    admin.switch_on(*server);
  }
  record_address(admin, admin.members());
}

void promote_while_dead(Operator& admin, Server& learner) {
  admin.calm_down();
  admin.stop(learner);
  if (admin.console().post(admin.any_member(), "/members",
                           JsonObject().add("changes", fmt::format("{} voter", learner.id().value()))))
    admin.site().fail("membership", learner.name() + " was promoted although it is down");
  admin.switch_on(learner);
}

}  // namespace

// Pauses at random between the servers, like a person who goes from one machine to the next.
void start_all(Operator& admin) {
  for (Server* server : admin.members()) {
    admin.switch_on(*server);
    if (admin.random().chance(0.4))
      admin.site().run_for(admin.random().between(Duration(), 6 * admin.site().election_timeout()));
  }
  admin.settle();
}

void found_cluster(Operator& admin) {
  found_at(admin, "shop", new_hosts(admin.site(), admin.site().schedule().world.nodes));
}

bool grow(Operator& admin) {
  if (admin.members().size() >= Operator::most_members) return false;
  std::vector<Server*> joiners{&admin.new_joiner(admin.new_id(), admin.site().new_host())};
  if (admin.members().size() + 1 < Operator::most_members && admin.random().chance(0.5))
    joiners.push_back(&admin.new_joiner(admin.new_id(), admin.site().new_host()));
  for (Server* joiner : joiners) {
    admin.adopt(*joiner);
    admin.switch_on(*joiner);
  }
  admin.settle();
  return true;
}

bool remove_member(Operator& admin) {
  if (!admin.may_shrink()) return false;
  Server& leaving = admin.any_member();
  if (admin.has_spare() && admin.random().chance(0.5)) admin.stop_when_spare(leaving);
  admin.retire(leaving);
  admin.remove(leaving.id());
  if (admin.random().chance(0.5)) restart_removed(admin, leaving);
  if (admin.random().chance(0.7)) leaving.switch_off();
  return true;
}

bool replace_member(Operator& admin) {
  if (!admin.has_spare()) return false;
  Server& member = admin.any_member();
  admin.stop_when_spare(member);
  admin.replace(member);
  return true;
}

// If the other members are not a majority, they must learn the new address from their options.
bool move_member(Operator& admin) {
  if (admin.random().chance(0.2)) return move_cluster(admin), true;
  Server& member = admin.any_member();
  const bool by_options = admin.members().size() < 3 || admin.random().chance(0.3);
  if (!by_options) admin.wait_until_spare(member);
  admin.stop(member);
  member.move_to(admin.site().new_host());
  admin.switch_on(member);
  if (by_options) {
    for (Server* server : admin.members()) {
      admin.stop(*server);
      list_all_members(admin, *server);
      admin.switch_on(*server);
    }
  }
  record_address(admin, {&member});
  return true;
}

bool change_role(Operator& admin) {
  if (!admin.may_shrink()) return false;
  Server& member = admin.any_member();
  (void)admin.console().post(admin.any_member(), "/transfer", JsonObject().add("to", member.id().value()));
  const std::string_view role = admin.random().chance(0.5) ? "learner" : "witness";
  const NodeId id = member.id();
  admin.expect_role(id, role);
  admin.settle(fmt::format("{} {}", id.value(), role));
  if ((role == "learner" || admin.has_spare()) && admin.random().chance(0.5)) {
    admin.stop_when_spare(member);
    admin.replace(member);  // keeps the role
  } else if (role == "learner" && admin.random().chance(0.5)) {
    promote_while_dead(admin, member);
  }
  admin.expect_role(id, "voter");
  admin.settle(fmt::format("{} voter", id.value()));
  return true;
}

bool roll(Operator& admin) {
  for (Server* member : admin.members())
    admin.restart(*member);
  admin.settle();
  return true;
}

// Ends the faults first, because otherwise a delayed request of the joiner might arrive after the cancellation.
bool cancel_join(Operator& admin) {
  admin.calm_down();
  Server& joiner = admin.new_joiner(admin.new_id(), admin.site().new_host());
  admin.switch_on(joiner);
  const std::size_t members = admin.members().size();
  admin.until(joiner.name() + " is a member", [&] {
    const auto report = admin.console().status(admin.any_member());
    return report && report->members.size() > members;
  });
  admin.remove(joiner.id());
  // The joiner may notice its removal only by its leader's silence.
  admin.site().run_for(2 * admin.site().election_timeout());
  admin.expect_never_ready(joiner);
  joiner.switch_off();
  return true;
}

// While one member is away, another is replaced, or a new one is added. The absent member returns together with the
// replaced machine, and at first reaches only that machine and perhaps one member.
bool work_without_member(Operator& admin) {
  if (admin.members().size() < 3) return false;
  Server& absent = admin.any_member();
  admin.stop_when_spare(absent);
  std::vector<std::string> side{absent.host()};
  if (admin.members().size() == Operator::most_members) {
    Server& old = admin.any_member();
    admin.stop_when_spare(old);
    if (admin.replace(old).host() != old.host()) {
      admin.switch_on(old);
      side.push_back(old.host());
    }
  } else {
    grow(admin);
  }
  if (admin.random().chance(0.7)) side.push_back(admin.any_member().host());
  const Duration apart = admin.random().between(1, 10) * admin.site().election_timeout();
  admin.injector().split(side, apart);
  admin.switch_on(absent);
  admin.site().run_for(apart);
  admin.settle();
  return true;
}

// All data is given up, and a cluster is founded with the same name and addresses. One machine of the old one returns.
bool found_again(Operator& admin) {
  if (admin.members().size() < 3) return false;
  Site& site = admin.site();
  admin.calm_down();
  admin.users().stop();  // the users could not tell the two clusters apart
  admin.until("every call is answered", [&] { return admin.users().are_answered(); });
  Server& stale = admin.any_member();
  site.switch_off();
  for (Server* server : admin.members())
    admin.retire(*server);
  admin.forget_retired();  // a majority of the old servers would revive the first cluster, and stop the second
  std::vector<std::string> hosts;
  for (const auto& [id, address] : admin.founders())
    hosts.push_back(net::Address::parse(address).value().host);
  found_at(admin, admin.cluster(), hosts);
  admin.switch_on(stale);
  admin.expect_never_ready(stale);
  stale.switch_off();
  for (Server* server : admin.members()) {
    if (!server->is_on()) admin.switch_on(*server);
  }
  admin.settle();
  return true;
}

}  // namespace keel::sim
