#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

#include "keel/sim/checks.hpp"
#include "keel/sim/schedule.hpp"
#include "node/identity/peers.hpp"

namespace keel::sim {

class Storm;

// Faults by which a node loses what it has promised, and its readmission. Keel protects the other nodes as long as
//   * fewer nodes are affected than a majority can do without;
//   * the others have met the node before its loss, because otherwise no one can detect it;
//   * a node that has lost synced writes first hears from the leader that counts on them, because only that leader can
//     tell the node.
// Only faults within these limits are drawn.
class Losses {
 public:
  Losses(World& world, Storm& storm) : world_(world), storm_(storm) {}

  // The node comes back with an empty directory.
  void lose_directory(const PlannedFault& fault, NodeId node);
  // A copy of the node's directory is made between two starts, and replaces the directory when the fault ends. The node
  // is then started several times in isolation, so that the copy counts more starts than the original had.
  void old_copy(const PlannedFault& fault, NodeId node);
  // Power loss after which the writes synced during the fault are lost.
  void lose_writes(const PlannedFault& fault, NodeId node);

  // The nodes that lack something they have acknowledged.
  [[nodiscard]] const std::set<NodeId>& nodes() const { return lost_; }
  // Whether other faults may restart the node.
  [[nodiscard]] bool may_start(NodeId node) const;
  // The storm is over. The nodes that are still in `nodes` stay down.
  void end();

 private:
  struct Reverted {
    NodeId node;
    NodeId leader;
    bool leader_dies;            // the leader crashes after it has told the node of the loss; the node restarts
    std::optional<RuleId> wall;  // the rule that drops the node's messages from and to others than the leader
    // If the node has not noticed its loss by this time, it is stopped and readmitted with an empty directory.
    SimTime until;
  };

  [[nodiscard]] Result<Notes> notes_of(NodeId node) const;
  [[nodiscard]] std::optional<Notes::Peer> as_known_by(NodeId other, NodeId node) const;
  [[nodiscard]] bool may_lose(NodeId node) const;
  // Whether every other node knows start number `start` of the node or a later one, and so detects an older directory.
  [[nodiscard]] bool all_have_met(NodeId node, std::uint32_t start) const;
  [[nodiscard]] SimMedia copy_of(NodeId node) const;
  void lose(NodeId node, SimMedia left, std::string_view what);
  void start_alone(NodeId node, int times);

  void revert(NodeId node, const SafetyChecks::Durable& earlier, SimMedia disk, bool leader_dies);
  [[nodiscard]] bool leader_has_all_of(NodeId leader, NodeId node) const;
  void watch_reverted();
  [[nodiscard]] bool votes_again(NodeId node) const;
  void end_isolation();

  void wait_for_the_others(NodeId node);
  [[nodiscard]] bool others_are_caught_up(NodeId node) const;
  void readmit();
  [[nodiscard]] NodeId who_remembers(NodeId node) const;
  [[nodiscard]] bool nobody_forgets() const;
  [[nodiscard]] bool is_named_everywhere(NodeId node) const;
  void restart_to_forget(NodeId peer, NodeId node);

  World& world_;
  Storm& storm_;
  std::set<NodeId> lost_;
  std::set<NodeId> stopped_;  // nodes that stay down until they are readmitted
  std::optional<Reverted> reverted_;
  NodeId readmitting_{};
};

}  // namespace keel::sim
