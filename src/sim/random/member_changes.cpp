#include "sim/random/member_changes.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "sim/random/storm.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration between_requests = 200ms;  // how often the operator repeats a request

}  // namespace

bool MemberChanges::can_spare(NodeId node) const { return node.value() > world_.size() - (world_.size() - 1) / 2; }

// A non-member that runs on another disk must not be added, because the wrong disk would become the member.
bool MemberChanges::may_have_role(NodeId node, const Configuration& current) const {
  return current.find(node) != nullptr || !has_other_disk(node);
}

// The drawn role, but without a vote if damaged disks could then be half of the voters or more.
MemberRole MemberChanges::role_in(const PlannedFault& fault, NodeId node, const Configuration& current) const {
  const auto holds = [](std::uint64_t bits, NodeId id) { return (bits >> (id.value() - 1) & 1) != 0; };
  const std::uint64_t voting = fault.with | fault.witnesses;
  const std::vector<NodeId> all = world_.all();
  const auto safe = std::ranges::count_if(
      all, [&](NodeId id) { return holds(voting, id) && !can_spare(id) && may_have_role(id, current); });
  const auto before =
      std::ranges::count_if(all, [&](NodeId id) { return holds(voting, id) && can_spare(id) && id < node; });
  if (holds(voting, node) && can_spare(node) && before + 1 >= safe) return MemberRole::learner;
  if (holds(fault.with, node)) return MemberRole::voter;
  if (holds(fault.witnesses, node)) return MemberRole::witness;
  return holds(fault.learners, node) ? MemberRole::learner : MemberRole::none;
}

void MemberChanges::change(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node)) return;
  const Configuration& current = *world_.raft(node).configurations().current();
  std::vector<MemberChange> changes;
  for (const NodeId id : world_.all()) {
    const Member* member = current.find(id);
    const MemberRole role = role_in(fault, id, current);
    if (!may_have_role(id, current)) continue;
    const bool is_joining = member != nullptr && member->wanted_role != MemberRole::none;
    if (is_joining || role != (member == nullptr ? MemberRole::none : member->role))
      changes.push_back({.id = id, .role = role});
  }
  // Settings and priorities change with the members, by what was drawn for the fault.
  const auto draw = static_cast<std::uint64_t>(fault.lasts / 1ms);
  const ClusterSettings settings{.election_timeout = world_.election_timeout() * (2 + draw % 3) / 4,
                                 .pre_vote = draw % 4 != 0,
                                 .lease = current.settings.lease};
  for (MemberChange& change : changes)
    change.priority = static_cast<std::uint8_t>(draw % (2 + change.id.value()));
  storm_.note("is asked to change the members", node);
  world_.node(node).change_members(
      std::move(changes),
      {.expected = world_.raft(node).configurations().current_index(),
       .cluster = {.settings = settings},
       .timeout = fault.lasts},
      [results = storm_.counters_](const Result<Index>& result) {
        results->add(result ? "changes: completed" : fmt::format("changes: {}", to_string(result.error().code)));
      });
}

bool MemberChanges::has_left(NodeId node) const {
  const NodeId leader = world_.leader();
  if (leader == nobody) return false;
  const Raft& raft = world_.raft(leader);
  // A new leader, or one that does not know yet that it was replaced, may not know of a later change.
  const Index known = std::max(raft.configurations().current_index(), world_.checks().committed());
  return !raft.cluster().is_member(node) && raft.commit() >= known;
}

void MemberChanges::renew(const PlannedFault& fault, NodeId node) {
  if (lost_.contains(node) || joining_.contains(node) || has_other_disk(node) || !world_.is_up(node)) return;
  const bool is_member = !has_left(node);
  if (is_member && !can_spare(node)) return start_without_disk(node, 2 * fault.lasts);
  const bool by_join = is_member && is_recorded(node) && fault.lasts / 1us % 3 != 0;
  world_.crash(node);
  storm_.count(is_member ? "disks of members lost" : "disks of former members replaced", node);
  keep_old_machine(node, fault.lasts);
  if (by_join) {
    joining_.insert(node);
    world_.checks().disk_swapped(node);  // the node's last acknowledgements may still be in transit
    world_.renew_disk(node);
    storm_.revive(node);
    return join(node);
  }
  lost_.insert(node);
  replace(node, fault.lasts);
}

void MemberChanges::replace(NodeId node, Duration pause) {
  if (!has_left(node)) {
    ask_to_remove(node);
    return storm_.later(between_requests, [this, node, pause] { replace(node, pause); });
  }
  world_.renew_disk(node);
  lost_.erase(node);
  storm_.later(pause, [this, node] { storm_.revive(node); });
}

// If too few voters would remain, or only witnesses, all others become voters in the same change.
void MemberChanges::ask_to_remove(NodeId node) {
  const NodeId leader = world_.leader();
  if (leader == nobody) return;
  const Raft& raft = world_.raft(leader);
  const Configurations& known = raft.configurations();
  if (known.current()->find(node) == nullptr) return;
  std::vector<MemberChange> changes{{.id = node, .role = MemberRole::none}};
  const auto has_disk = [this](NodeId id) { return !lost_.contains(id) && !joining_.contains(id); };
  const auto can_lead = [&](const Member& member) {
    return member.id != node && member.role == MemberRole::voter && has_disk(member.id);
  };
  const bool can_spare_it = raft.cluster().incoming().size() > raft.genesis()->min_election_voters &&
                            std::ranges::any_of(known.current()->members, can_lead);
  for (const NodeId other : world_.all()) {
    if (!can_spare_it && has_disk(other) && may_have_role(other, *known.current()))
      changes.push_back({.id = other, .role = MemberRole::voter});
  }
  world_.node(leader).change_members(std::move(changes),
                                     {.expected = known.current_index(), .timeout = 10 * world_.election_timeout()},
                                     [](const Result<Index>&) {});
}

// Restarts failed nodes, as a service manager does. A removed node with an empty disk may believe that it founds the
// cluster; the others then refuse it, and it fails each time until they have added it again.
void MemberChanges::restart_failed() {
  if (has_ended_) return;
  for (const NodeId node : world_.running()) {
    if (!storm_.has_failed(node)) continue;
    world_.crash(node);
    world_.restart(node);
  }
  world_.timeline().post(0, world_.now() + between_requests, [this] { restart_failed(); });
}

void MemberChanges::end(SimTime bound) {
  restart_failed();
  const Condition is_led("there is a leader", [](const World& world) { return world.leader() != nobody; });
  while (!lost_.empty()) {
    const NodeId node = *lost_.begin();
    if (has_left(node)) {
      world_.renew_disk(node);
      lost_.erase(node);
      world_.restart(node);
      continue;
    }
    if (world_.now() >= bound) world_.fail("membership", "a node without its disk was not removed");
    ask_to_remove(node);
    world_.run_for(between_requests);
  }
  finish_joins(bound);
  // A node that was removed while it was down or cut off is told, unless all members that it knows were removed too. A
  // node with an empty disk only waits to be added, or has failed.
  const Condition all_know("each removed node knows that it was removed", [this](const World& world) {
    if (world.leader() == nobody) return false;
    const Cluster& present = world.raft(world.leader()).cluster();
    return std::ranges::all_of(world.running(), [&](NodeId id) {
      const Raft& raft = world.raft(id);
      const bool is_lost =
          std::ranges::none_of(raft.cluster().members(), [&](NodeId known) { return present.is_member(known); });
      return present.is_member(id) || !raft.is_member() || raft.lacks_entries() || is_lost || storm_.has_failed(id);
    });
  });
  world_.run_until(all_know, bound - world_.now());
  check_hold(bound);
  const auto votes = [this](NodeId id) {
    const Member* member = world_.raft(world_.leader()).configurations().current()->find(id);
    return member != nullptr && member->role == MemberRole::voter;
  };
  for (;;) {
    world_.run_until(is_led, bound - world_.now());
    std::vector<MemberChange> changes;
    for (const NodeId id : world_.all()) {
      if (!votes(id)) changes.push_back({.id = id, .role = MemberRole::voter});
    }
    // A change from the storm may still wait for a new voter. If no change is waiting, this request is refused because
    // it changes nothing.
    const bool is_done = changes.empty();
    if (is_done) changes.push_back({.id = world_.leader(), .role = MemberRole::voter});
    const Result<Index> changed = world_.change_members(changes, {.timeout = bound - world_.now()});
    if (changed) continue;
    has_ended_ = is_done && changed.error().code == ErrorCode::invalid;
    if (has_ended_) return;
    if (world_.now() + world_.election_timeout() >= bound) {
      world_.fail("membership", "the nodes did not all become voters again: " + changed.error().message);
    }
    world_.run_for(world_.election_timeout() / 4);
  }
}

// The removed nodes have restarted in the storm, with or without their data. One of them is held out, asks to join as a
// server does, and is admitted again. A change that the storm has left behind may add it first; then nothing is checked.
void MemberChanges::check_hold(SimTime bound) {
  const std::vector<NodeId> running = world_.running();
  const auto removed = std::ranges::find_if(running, [this](NodeId id) { return has_left(id); });
  if (removed == running.end() || storm_.schedule_.seed % 2 == 0) return;
  const NodeId node = *removed;
  const Incarnation directory = world_.node(node).status().directory;
  const auto ask = [&](const MemberChange& change) {
    return world_.change_members({change}, {.timeout = bound - world_.now()});
  };
  if (ask({.id = node, .hold = true})) {
    if (ask({.id = node, .directory = directory}))
      world_.fail("membership", fmt::format("node {} is held out, and has joined", node.value()));
    storm_.count("joins of held ids refused", node);
  }
  // `invalid` means that there is no hold.
  for (auto admitted = ask({.id = node, .hold = false}); !admitted && admitted.error().code != ErrorCode::invalid;
       admitted = ask({.id = node, .hold = false})) {
    if (world_.now() + world_.election_timeout() >= bound)
      world_.fail("membership", "a node that is held out was not admitted: " + admitted.error().message);
    world_.run_for(world_.election_timeout() / 4);
  }
}

// Machines that come and go in a random run: one that replaces a member by a join, the old one that returns, and a
// founder that starts without its disk. A World has one host for each id, so two machines with one id take turns.

// Whether the leader has committed a configuration that names the directory on which the node runs.
bool MemberChanges::is_recorded(NodeId node) const {
  const NodeId leader = world_.leader();
  if (leader == nobody || !world_.is_up(node)) return false;
  const Raft& raft = world_.raft(leader);
  const Member* member = raft.configurations().current()->find(node);
  return member != nullptr && member->directory == world_.node(node).status().directory &&
         raft.commit() >= std::max(raft.configurations().current_index(), world_.checks().committed());
}

// SafetyChecks tracks the damage of only one disk per node, so a damaged disk is not swapped.
bool MemberChanges::may_swap_disk(NodeId node) const {
  return storm_.schedule_.world.log == LogKind::write_ahead && !storm_.damaged_.contains(node) &&
         world_.checks().lost_entries(node) == LostEntries::none &&
         !world_.checks().expects(node, Trouble::storage_fails);
}

void MemberChanges::keep_old_machine(NodeId node, Duration pause) {
  if (!may_swap_disk(node) || world_.checks().durable(node).last() <= Index(1)) return;
  if (old_machines_.insert_or_assign(node, world_.disk(node).copy(storm_.schedule_.seed)).second)
    storm_.later(pause, [this, node, pause] { start_old_machine(node, pause); });
}

void MemberChanges::join(NodeId node) {
  ask_to_join(node);
  if (joining_.contains(node)) storm_.later(between_requests, [this, node] { join(node); });
}

// Asks the leader or any running node. If the member was removed meanwhile, the node comes back as a learner.
void MemberChanges::ask_to_join(NodeId node) {
  if (is_recorded(node)) {
    joining_.erase(node);
    return storm_.count("members replaced by a join", node);
  }
  const NodeId leader = world_.leader();
  if (leader == nobody || !world_.is_up(node)) return;
  const Raft& raft = world_.raft(leader);
  const Configuration& current = *raft.configurations().current();
  MemberChange change{.id = node, .directory = world_.node(node).status().directory};
  if (current.find(node) == nullptr) change.role = MemberRole::learner;
  const auto can_lead = [&](const Member& member) { return member.id != node && member.role == MemberRole::voter; };
  const bool is_needed = raft.cluster().incoming().size() <= raft.genesis()->min_election_voters ||
                         std::ranges::none_of(current.members, can_lead);
  if (is_needed && raft.cluster().is_voter(node)) return ask_to_remove(node);
  const std::vector<NodeId> running = world_.running();
  const NodeId asked = world_.steps() % 2 == 0 ? leader : running[world_.steps() / 2 % running.size()];
  world_.node(asked).change_members(
      {change}, {.expected = raft.configurations().changed_at(), .timeout = 2 * world_.election_timeout()}, {});
}

void MemberChanges::finish_joins(SimTime bound) {
  while (!joining_.empty()) {
    if (world_.now() >= bound) world_.fail("membership", "a node with an empty disk could not join");
    for (const NodeId node : std::set(joining_))
      ask_to_join(node);
    world_.run_for(between_requests);
  }
}

// Waits until the new machine is the member.
void MemberChanges::start_old_machine(NodeId node, Duration pause) {
  const bool is_replaced = !lost_.contains(node) && !joining_.contains(node) && is_recorded(node);
  if (!is_replaced || has_other_disk(node) || !may_swap_disk(node))
    return storm_.later(between_requests, [this, node, pause] { start_old_machine(node, pause); });
  storm_.count("replaced machines that returned", node);
  run_on_other_disk(node, std::move(old_machines_.extract(node).mapped()), 3 * pause);
}

// The founder starts with Start::existing, the safe choice, because a sole founder that is cut off cannot know of its
// cluster.
void MemberChanges::start_without_disk(NodeId node, Duration pause) {
  const bool is_founder = node.value() <= storm_.schedule_.world.founders;
  const auto knows_it = [&](NodeId other) {
    const Member* member = world_.is_up(other) ? world_.raft(other).configurations().current()->find(node) : nullptr;
    return member != nullptr && member->directory != Incarnation();
  };
  if (!is_founder || !is_recorded(node) || !may_swap_disk(node)) return;
  // A leader that has never heard of the directory would accept any.
  for (std::uint64_t founder = 1; founder <= storm_.schedule_.world.founders; ++founder) {
    if (!knows_it(NodeId(founder))) return;
  }
  storm_.count("founders started without their disk", node);
  run_on_other_disk(node, emptied(world_.disk(node).copy(storm_.schedule_.seed)), pause);
}

void MemberChanges::run_on_other_disk(NodeId node, SimMedia disk, Duration pause) {
  world_.crash(node);
  const std::optional<Start> start = world_.options(node).start;
  if (disk.files().empty()) world_.options(node).start = Start::existing;
  own_disks_.emplace(node, OwnDisk{world_.swap_disk(node, std::move(disk)), start});
  storm_.revive(node);
  storm_.later(pause, [this, node] {
    return_own_disk(node);
    storm_.revive(node);
  });
}

void MemberChanges::return_own_disk(NodeId node) {
  OwnDisk own = std::move(own_disks_.extract(node).mapped());
  world_.crash(node);
  world_.swap_disk(node, std::move(own.media));
  world_.options(node).start = own.start;
}

void MemberChanges::calm() {
  while (!own_disks_.empty())
    return_own_disk(own_disks_.begin()->first);
}

}  // namespace keel::sim
