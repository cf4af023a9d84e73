// Machines that come and go in a random run: one that replaces a member by a join, the old one that returns, and a
// founder that starts without its disk. A World has one host for each id, so two machines with one id take turns.
#include <algorithm>

#include "sim/random/member_changes.hpp"
#include "sim/random/storm.hpp"

namespace keel::sim {
namespace {

constexpr Duration between_joins = std::chrono::milliseconds(200);  // the time between two requests to join

}  // namespace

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
  if (joining_.contains(node)) storm_.later(between_joins, [this, node] { join(node); });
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
    world_.run_for(between_joins);
  }
}

// Waits until the new machine is the member.
void MemberChanges::start_old_machine(NodeId node, Duration pause) {
  const bool is_replaced = !lost_.contains(node) && !joining_.contains(node) && is_recorded(node);
  if (!is_replaced || has_other_disk(node) || !may_swap_disk(node))
    return storm_.later(between_joins, [this, node, pause] { start_old_machine(node, pause); });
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
  SimMedia empty = world_.disk(node).copy(storm_.schedule_.seed);
  for (const std::string& name : empty.files())
    empty.erase(name);
  storm_.count("founders started without their disk", node);
  run_on_other_disk(node, std::move(empty), pause);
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
