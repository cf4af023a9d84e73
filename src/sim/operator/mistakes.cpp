#include <algorithm>

#include <fmt/format.h>

#include "sim/operator/steps.hpp"

namespace keel::sim {
namespace {

Server* member_at(Crew& crew, const std::string& host) {
  for (Server* member : crew.members()) {
    if (member->host() == host) return member;
  }
  return nullptr;
}

// A member with the id of one of the first members.
Server* any_founder(Crew& crew) {
  std::vector<Server*> founders = crew.members();
  std::erase_if(founders, [&](const Server* member) { return !crew.founders().contains(member->id().value()); });
  return founders.empty() ? nullptr : crew.random().pick(founders);
}

// The options of a founder whose disk is not mounted.
ReplicaOptions without_data(Crew& crew, const Server& founder, Start start) {
  return {.cluster = crew.cluster(),
          .id = founder.id().value(),
          .members = crew.addresses(),
          .directory = {},
          .first_members = crew.founders(),
          .start = start};
}

// After a stray has run in a member's place: the member's disk returns, or is lost.
void end_mistake(Crew& crew, Server& stray, Server& member, bool may_be_lost) {
  stray.switch_off();
  if (may_be_lost && crew.random().chance(0.5)) return (void)crew.replace(member);
  crew.switch_on(member);
  crew.settle();
}

// Stops a member. True if the others can do without it.
bool take_out(Crew& crew, Server& member) {
  const bool is_spare = crew.has_spare();
  if (is_spare) crew.wait_until_spare(member);
  crew.stop(member);
  return is_spare;
}

Server& copy_of(Crew& crew, Server& member, std::string host) {
  Server& copy = crew.new_server(member.host(), member.options(), Purpose::stray);
  copy.copy_disks_of(member, crew.random().next());
  copy.move_to(std::move(host));
  return copy;
}

}  // namespace

// At its own address it is often forgotten, and runs on. The servers of an earlier cluster may serve again among themselves.
bool start_old_machine(Crew& crew) {
  if (crew.retired().empty()) return false;
  Server& old = *crew.random().pick(crew.retired());
  Server* const displaced = member_at(crew, old.host());
  if (displaced != nullptr) crew.stop(*displaced);
  crew.switch_on(old);
  if (&old.ledger() == &crew.ledger()) {
    crew.expect_never_ready(old);
  } else {
    crew.site().run_for(6 * crew.site().election_timeout());
  }
  if (displaced != nullptr) crew.switch_on(*displaced);
  if (crew.random().chance(0.5)) old.switch_off();
  crew.settle();
  return true;
}

// A sole founder may found a cluster, unless it is told not to, or hears the others.
bool start_empty_directory(Crew& crew) {
  Server* const member = any_founder(crew);
  if (member == nullptr) return false;
  const bool is_sole = crew.founders().size() == 1;
  Start start = crew.random().pick(std::array{Start::existing, Start::automatic, Start::new_cluster});
  if (is_sole && (start == Start::new_cluster || crew.members().size() == 1)) start = Start::existing;
  if (is_sole && start == Start::automatic) crew.calm_down();
  const bool is_spare = take_out(crew, *member);
  Server& empty = crew.new_server(member->host(), without_data(crew, *member, start), Purpose::stray);
  crew.switch_on(empty);
  crew.expect_never_ready(empty);
  end_mistake(crew, empty, *member, is_spare);
  return true;
}

// The second cluster has a history of its own, and no users.
bool found_second_cluster(Crew& crew) {
  Server* const member = any_founder(crew);
  if (member == nullptr || crew.founders().size() > 1 || !crew.has_spare()) return false;
  Site& site = crew.site();
  crew.calm_down();
  take_out(crew, *member);
  const Start start = crew.random().chance(0.5) ? Start::automatic : Start::new_cluster;
  Server& second =
      site.add_server(site.add_ledger(Ledger(site.journal())), member->host(), without_data(crew, *member, start));
  second.set_purpose(Purpose::stray);
  crew.mishaps().isolate(second, std::chrono::hours(1));
  crew.switch_on(second);
  crew.until("a founder that is cut off has founded a cluster", [&] { return crew.console().is_ready(second); });
  crew.mishaps().hold();
  crew.until("the second cluster has stopped", [&] { return second.last_failure().has_value(); });
  crew.expect_never_ready(second);
  end_mistake(crew, second, *member, true);
  return true;
}

// Only a copy from before the member's last start can be noticed, by those who have met that start.
bool put_back_old_copy(Crew& crew) {
  if (!crew.has_spare()) return false;
  crew.calm_down();
  Server& member = crew.any_member();
  Server& copy = copy_of(crew, member, member.host());
  crew.restart(member);
  crew.site().run_for(2 * crew.site().election_timeout());
  take_out(crew, member);
  for (std::uint64_t starts = crew.random().between(1, 3); starts > 0; --starts) {
    crew.switch_on(copy);
    crew.expect_never_ready(copy);
  }
  end_mistake(crew, copy, member, true);
  return true;
}

bool start_clone(Crew& crew) {
  if (crew.members().size() < 3) return false;
  crew.calm_down();
  Server& member = crew.any_member();
  Server& clone = copy_of(crew, member, crew.site().new_host());
  crew.switch_on(clone);
  crew.expect_never_ready(clone);
  crew.settle();
  clone.switch_off();
  return true;
}

bool join_with_taken_id(Crew& crew) {
  crew.calm_down();
  Server& second = crew.new_joiner(crew.any_member().id().value(), crew.site().new_host());
  second.set_purpose(Purpose::stray);
  crew.switch_on(second);
  crew.until(second.name() + " is refused", [&] { return second.last_failure().has_value(); });
  second.switch_off();
  crew.settle();
  return true;
}

bool move_to_taken_address(Crew& crew) {
  const std::vector<Server*> members = crew.members();
  if (members.size() < 2) return false;
  const std::string change = fmt::format("{} {}", members.back()->id().value(), members.front()->address());
  if (crew.console().post(crew.any_member(), "/members", JsonObject().add("changes", change)))
    crew.site().fail("identity", "two members were given one address: " + change);
  crew.settle();
  return true;
}

// Two machines ask for one new id at the same time. One of them must get it.
bool join_twice(Crew& crew) {
  if (crew.members().size() >= Crew::most_members) return false;
  crew.calm_down();
  const std::uint64_t id = crew.new_id();
  Server& first = crew.new_joiner(id, crew.site().new_host());
  Server& second = crew.new_joiner(id, crew.site().new_host());
  crew.switch_on(first);
  crew.site().run_for(crew.random().between(Duration(), std::chrono::milliseconds(600)));
  crew.switch_on(second);
  crew.until("one of two joiners is refused", [&] { return first.last_failure() || second.last_failure(); });
  (first.last_failure() ? first : second).switch_off();
  crew.adopt(first.last_failure() ? second : first);
  crew.settle();
  return true;
}

}  // namespace keel::sim
