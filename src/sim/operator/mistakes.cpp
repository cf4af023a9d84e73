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

// The options of a founder whose disk is not mounted.
ReplicaOptions without_data(Operator& admin, const Server& founder, Start start) {
  return {.cluster = admin.cluster(),
          .id = founder.id().value(),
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
  if (&old.ledger() == &admin.ledger()) {
    admin.expect_never_ready(old);
  } else {
    admin.site().run_for(6 * admin.site().election_timeout());
  }
  if (displaced != nullptr) admin.switch_on(*displaced);
  if (admin.random().chance(0.5)) old.switch_off();
  admin.settle();
  return true;
}

// A sole founder may found a cluster, unless it is told not to, or hears the others.
bool start_empty_directory(Operator& admin) {
  Server* const member = any_founder(admin);
  if (member == nullptr) return false;
  const bool is_sole = admin.founders().size() == 1;
  Start start = admin.random().pick(std::array{Start::existing, Start::automatic, Start::new_cluster});
  if (is_sole && (start == Start::new_cluster || admin.members().size() == 1)) start = Start::existing;
  if (is_sole && start == Start::automatic) admin.calm_down();
  const bool is_spare = stop_member(admin, *member);
  Server& empty = admin.new_server(member->host(), without_data(admin, *member, start), Purpose::stray);
  admin.switch_on(empty);
  admin.expect_never_ready(empty);
  end_mistake(admin, empty, *member, is_spare);
  return true;
}

// The second cluster has a history of its own, and no users.
bool found_second_cluster(Operator& admin) {
  Server* const member = any_founder(admin);
  if (member == nullptr || admin.founders().size() > 1 || !admin.has_spare()) return false;
  Site& site = admin.site();
  admin.calm_down();
  stop_member(admin, *member);
  const Start start = admin.random().chance(0.5) ? Start::automatic : Start::new_cluster;
  Server& second =
      site.add_server(site.add_ledger(Ledger(site.journal())), member->host(), without_data(admin, *member, start));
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

bool start_clone(Operator& admin) {
  if (admin.members().size() < 3) return false;
  admin.calm_down();
  Server& member = admin.any_member();
  Server& clone = copy_of(admin, member, admin.site().new_host());
  admin.switch_on(clone);
  admin.expect_never_ready(clone);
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
