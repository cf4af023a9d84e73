#include <algorithm>

#include "sim/random/log_damage.hpp"
#include "sim/random/storm.hpp"

namespace keel::sim {

// The fault that destroys the end of a log. It affects no more nodes at a time than a majority can do without, but each
// repair makes room for the next, so in the course of a run any number of nodes is damaged.

namespace {

using namespace std::chrono_literals;

constexpr Duration until_the_others_go_down = 300ms;  // the other nodes commit entries during this time
constexpr Duration between_looks_at_a_repair = 100ms;
constexpr Duration longer_than_any_run = 1h;
constexpr std::uint64_t most_bytes_destroyed = 6000;

}  // namespace

void Storm::cut_log(const PlannedFault& fault, NodeId node) {
  if (!fault.power_cut || fault.other == nobody || fault.other == node) return cut_log_now(fault, node);
  world_.crash(fault.other);
  later(until_the_others_go_down, [this, &fault, node] {
    for (const NodeId each : world_.running()) {
      if (each == node) continue;
      world_.crash(each);
      later(fault.lasts, [this, each] { revive(each); });
    }
    cut_log_now(fault, node);
    revive(node);
    revive(fault.other);
  });
}

// A wiped end looks like a torn write, and is safe only as long as the node waits for absent members.
void Storm::cut_log_now(const PlannedFault& fault, NodeId node) {
  if (!world_.is_up(node) || has_failed(node) || world_.checks().durable(node).last() < Index(8)) return;
  if (world_.checks().lost_entries(node) != LostEntries::none || (!rotten_.contains(node) && !can_spare(node))) return;
  for (const NodeId other : world_.all()) {  // a voter that was readmitted without its disk has no copy of the log yet
    if (world_.raft(node).cluster().is_voter(other) && world_.checks().durable(other).last() <= Index(1)) return;
  }
  world_.crash(node);
  Random random(fault.place);
  const auto how = static_cast<EndDamage>(random.below(end_damages));
  if (destroy_log_end(world_.disk(node), how, random.below(most_bytes_destroyed))) {
    world_.checks().log_cut(node);
    world_.options(node).raft.absent_member_wait = longer_than_any_run;
    cut_.insert(node);
    damaged_.insert(node);
    expect_rot();
    count(how == EndDamage::removed     ? "log files removed"
          : how == EndDamage::shortened ? "log files shortened"
                                        : "ends of logs wiped",
          node);
    watch_cut_log(node);
  }
  later(fault.lasts / 4, [this, node] { revive(node); });
}

// The repair counts once the node's notes say that it is over.
void Storm::watch_cut_log(NodeId node) {
  later(between_looks_at_a_repair, [this, node] {
    const auto notes = decode_notes(world_.checks().durable(node).notes);
    const bool is_whole = world_.is_up(node) && !world_.raft(node).doubt() && !world_.raft(node).lacks_entries() &&
                          world_.checks().lost_entries(node) == LostEntries::none &&
                          !world_.node(node).status().restoring && notes && !notes->recovery_state.doubt;
    if (!is_whole) return watch_cut_log(node);
    cut_.erase(node);
    world_.options(node).raft.absent_member_wait = usual_wait_for_absent(world_.election_timeout());
  });
}

// The fault that damages every node's log at once, each in a different entry. Any other damage or loss could then
// destroy an entry's last copy, so this fault occurs only while all disks are intact, and is the last of its kind in a
// run.

bool Storm::rot_everywhere(const PlannedFault& fault) {
  const bool has_lasting_members = schedule_.world.founders == 0 && losses_.nodes().empty();
  if (schedule_.world.log != LogKind::write_ahead || !has_lasting_members || !damaged_.empty()) return false;
  // Entries that every node has committed, and still has in its log.
  IndexRange shared{Index(2), world_.checks().committed()};
  for (const NodeId node : world_.all()) {
    if (!world_.is_up(node) || has_failed(node) || world_.raft(node).doubt()) return false;
    const Raft& raft = world_.raft(node);
    shared = {std::max(shared.first, raft.log().first()), std::min({shared.last, raft.commit(), raft.log().stable()})};
  }
  if (shared.empty() || shared.last - shared.first < world_.size()) return false;
  Random random(fault.place);
  const std::uint64_t each = (shared.last - shared.first) / world_.size();
  for (const NodeId node : world_.all()) {
    world_.crash(node);
    const Index index = shared.first + (node.value() - 1) * each + random.below(each);
    damage_entry(world_.disk(node), {world_.checks().committed_term(index).value(), index}, random.next(),
                 LastRecord::spared);
    damaged_.insert(node);
    later(fault.lasts * node.value() / 2, [this, node] { revive(node); });
  }
  is_rotten_everywhere_ = true;
  expect_rot();
  count("entries damaged on every node");
  return true;
}

}  // namespace keel::sim
