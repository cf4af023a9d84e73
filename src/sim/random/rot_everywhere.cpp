// The fault that damages every node's log at once, each in a different entry. Any other damage or loss could then
// destroy an entry's last copy, so this fault occurs only while all disks are intact, and is the last of its kind in a
// run.
#include <algorithm>

#include "sim/random/log_damage.hpp"
#include "sim/random/storm.hpp"

namespace keel::sim {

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
