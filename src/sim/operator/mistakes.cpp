#include <ranges>

#include <fmt/format.h>

#include "sim/operator/steps.hpp"

namespace keel::sim {
namespace {

Server* member_at(Operator& admin, const std::string& host) {
  for (Server* member : admin.members()) {
    if (member->host() == host) return member;
  }
  return nullptr;
}

// A member with the id of one of the first members.
Server* any_founder(Operator& admin) {
  std::vector<Server*> founders = admin.members();
  std::erase_if(founders, [&](const Server* member) { return !admin.founders().contains(member->id().value()); });
  return founders.empty() ? nullptr : admin.random().pick(founders);
}

// The options of a member whose disk is not mounted.
ReplicaOptions without_data(Operator& admin, const Server& member, Start start) {
  return {.cluster = admin.cluster(),
          .id = member.id().value(),
          .members = admin.addresses(),
          .directory = {},
          .first_members = admin.founders(),
          .start = start};
}

// After a stray has run in a member's place: the member's disk returns, or is lost.
void end_mistake(Operator& admin, Server& stray, Server& member, bool may_be_lost) {
  stray.switch_off();
  if (may_be_lost && admin.random().chance(0.5)) return (void)admin.replace(member);
  admin.switch_on(member);
  admin.settle();
}

// Another directory has run with the member's id and address, and may have taken its place. The member then sets its
// data aside, and joins again.
void put_disk_back(Operator& admin, Server& member) {
  ReplicaOptions& options = member.options();
  options.cluster = admin.cluster();
  options.members = admin.addresses();
  options.first_members = admin.founders();
  options.start = Start::join_or_found;
  if (options.members.size() == 1 || admin.random().chance(0.5)) options.join_through.clear();
  member.set_purpose(Purpose::stray);
  admin.switch_on(member);
}

// Stops a member. Returns whether the other members could remove or replace it.
bool stop_member(Operator& admin, Server& member) {
  const bool is_spare = admin.has_spare();
  if (is_spare) admin.wait_until_spare(member);
  admin.stop(member);
  return is_spare;
}

Server& copy_of(Operator& admin, Server& member, std::string host) {
  Server& copy = admin.new_server(member.host(), member.options(), Purpose::stray);
  copy.copy_disks_of(member, admin.random().next());
  copy.move_to(std::move(host));
  return copy;
}

}  // namespace

// Starts a retired server. If no member has taken its address, it is often left running. The servers of an earlier
// cluster may serve again among themselves.
bool start_old_machine(Operator& admin) {
  if (admin.retired().empty()) return false;
  Server& old = *admin.random().pick(admin.retired());
  Server* const displaced = member_at(admin, old.host());
  if (displaced != nullptr) admin.stop(*displaced);
  admin.switch_on(old);
  const bool is_of_cluster = &old.ledger() == &admin.ledger();
  const bool may_take_place = is_of_cluster && displaced != nullptr && displaced->id() == old.id();
  if (is_of_cluster && !may_take_place) {
    admin.expect_never_ready(old);
  } else {
    admin.site().run_for(6 * admin.site().election_timeout());
  }
  if (displaced != nullptr) may_take_place ? put_disk_back(admin, *displaced) : admin.switch_on(*displaced);
  if (admin.random().chance(0.5)) old.switch_off();
  admin.settle();
  return true;
}

// One member or a majority starts without its disks, which are mounted later. At least one member keeps its data, or
// nothing could keep the others from founding a cluster.
bool start_empty_directory(Operator& admin) {
  std::vector<Server*> members = admin.members();
  const bool is_majority = members.size() >= 3 && admin.random().chance(0.3);
  const std::size_t count = is_majority ? (members.size() / 2) + 1 : 1;
  Start start =
      admin.random().pick(std::array{Start::join_or_found, Start::join_or_found, Start::existing, Start::new_cluster});
  if (members.size() == 1) start = Start::existing;
  while (members.size() > count)
    std::erase(members, admin.random().pick(std::vector(members)));
  const bool is_spare = stop_member(admin, *members.front());
  for (Server* member : members | std::views::drop(1))
    admin.stop(*member);
  std::vector<Server*> empty;
  for (Server* member : members) {
    empty.push_back(&admin.new_server(member->host(), without_data(admin, *member, start), Purpose::stray));
    admin.switch_on(*empty.back());
  }
  if (is_majority || !is_spare || start == Start::new_cluster) {
    admin.expect_never_ready(*admin.random().pick(empty));
  } else if (admin.random().chance(0.5)) {
    admin.until("an empty server has taken its place", [&] { return admin.console().is_ready(*empty.front()); });
  } else {
    admin.site().run_for(admin.random().between(Duration(), 6 * admin.site().election_timeout()));
  }
  for (Server* each : empty)
    each->switch_off();
  if (is_spare && !is_majority && admin.random().chance(0.3)) return admin.replace(*members.front()), true;
  for (Server* member : members)
    put_disk_back(admin, *member);
  admin.settle();
  return true;
}

// The second cluster has a history of its own, and no users.
bool found_second_cluster(Operator& admin) {
  Server* const member = any_founder(admin);
  if (member == nullptr || admin.founders().size() > 1 || !admin.has_spare()) return false;
  Site& site = admin.site();
  admin.calm_down();
  stop_member(admin, *member);
  ReplicaOptions options =
      without_data(admin, *member, admin.random().chance(0.5) ? Start::join_or_found : Start::new_cluster);
  options.members = {{options.id, member->address()}};  // it knows nobody to ask
  Server& second = site.add_server(site.add_ledger(Ledger(site.journal())), member->host(), std::move(options));
  second.set_purpose(Purpose::stray);
  admin.injector().isolate(second, std::chrono::hours(1));
  admin.switch_on(second);
  admin.until("a founder that is cut off has founded a cluster", [&] { return admin.console().is_ready(second); });
  admin.injector().hold();
  admin.until("the second cluster has stopped", [&] { return second.last_failure().has_value(); });
  admin.expect_never_ready(second);
  end_mistake(admin, second, *member, true);
  return true;
}

// An old copy can be detected only if it is from before the member's last start, and only by peers that have met the
// member since that start.
bool put_back_old_copy(Operator& admin) {
  if (!admin.has_spare()) return false;
  admin.calm_down();
  Server& member = admin.any_member();
  Server& copy = copy_of(admin, member, member.host());
  admin.restart(member);
  admin.site().run_for(2 * admin.site().election_timeout());
  stop_member(admin, member);
  for (std::uint64_t starts = admin.random().between(1, 3); starts > 0; --starts) {
    admin.switch_on(copy);
    admin.expect_never_ready(copy);
  }
  end_mistake(admin, copy, member, true);
  return true;
}

// The original may be down meanwhile, and the copy's options may name a test system in place of the other members.
bool start_clone(Operator& admin) {
  if (admin.members().size() < 3) return false;
  admin.calm_down();
  Server& member = admin.any_member();
  Server& clone = copy_of(admin, member, admin.site().new_host());
  if (admin.random().chance(0.5)) {
    for (auto& [id, address] : clone.options().members) {
      if (id != member.id().value()) address = fmt::format("{}:{}", admin.site().new_host(), peer_port);
    }
  }
  const bool is_original_down = admin.random().chance(0.7);
  if (is_original_down) admin.stop(member);
  admin.switch_on(clone);
  admin.expect_never_ready(clone);
  if (is_original_down) admin.switch_on(member);
  admin.settle();
  clone.switch_off();
  return true;
}

bool join_with_taken_id(Operator& admin) {
  admin.calm_down();
  Server& second = admin.new_joiner(admin.any_member().id().value(), admin.site().new_host());
  second.set_purpose(Purpose::stray);
  admin.switch_on(second);
  admin.until(second.name() + " is refused", [&] { return second.last_failure().has_value(); });
  second.switch_off();
  admin.settle();
  return true;
}

bool move_to_taken_address(Operator& admin) {
  const std::vector<Server*> members = admin.members();
  if (members.size() < 2) return false;
  const std::string change = fmt::format("{} {}", members.back()->id().value(), members.front()->address());
  if (admin.console().post(admin.any_member(), "/members", JsonObject().add("changes", change)))
    admin.site().fail("identity", "two members were given one address: " + change);
  admin.settle();
  return true;
}

// Two machines ask for one new id at the same time. One of them must get it.
bool join_twice(Operator& admin) {
  if (admin.members().size() >= Operator::most_members) return false;
  admin.calm_down();
  const std::uint64_t id = admin.new_id();
  Server& first = admin.new_joiner(id, admin.site().new_host());
  Server& second = admin.new_joiner(id, admin.site().new_host());
  admin.switch_on(first);
  admin.site().run_for(admin.random().between(Duration(), std::chrono::milliseconds(600)));
  admin.switch_on(second);
  admin.until("one of two joiners is refused", [&] { return first.last_failure() || second.last_failure(); });
  (first.last_failure() ? first : second).switch_off();
  admin.adopt(first.last_failure() ? second : first);
  admin.settle();
  return true;
}

}  // namespace keel::sim
