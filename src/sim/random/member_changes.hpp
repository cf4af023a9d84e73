#pragma once

#include <map>
#include <optional>
#include <set>

#include "keel/sim/schedule.hpp"
#include "keel/sim/sim_disk.hpp"

namespace keel::sim {

class Storm;

// Changes of the members in a random run: nodes join, leave, change their roles, and come back with empty disks.
//
// The same few nodes may have damaged disks or lose them. They are always a minority of the voters, so that the others
// have everything that was acknowledged.
class MemberChanges {
 public:
  MemberChanges(World& world, Storm& storm) : world_(world), storm_(storm) {}

  // Whether the node's disk may be damaged or lost while it is a member.
  [[nodiscard]] bool can_spare(NodeId node) const;
  // Whether other faults may restart the node. A member that has lost its disk stays down until it is removed.
  [[nodiscard]] bool may_start(NodeId node) const { return !lost_.contains(node); }

  // Asks `node` for the roles that the fault gives to each node.
  void change(const PlannedFault& fault, NodeId node);
  // The node gets an empty disk, and may return under the same id. If it is a member, it loses its disk, and is removed
  // first or replaced by a join; later its old machine comes back for a while. A founder may instead start without its
  // disk, and get it back.
  void renew(const PlannedFault& fault, NodeId node);
  // Whether the node runs on a disk that is not the member's.
  [[nodiscard]] bool has_other_disk(NodeId node) const { return own_disks_.contains(node); }
  // At the end of the storm: gives each node its own disk back.
  void calm();
  // After the storm, waits until removed nodes know of their removal, then makes all nodes voters again. Throws Failed
  // if that is not done by `bound`.
  void end(SimTime bound);

 private:
  [[nodiscard]] MemberRole role_in(const PlannedFault& fault, NodeId node, const Configuration& current) const;
  [[nodiscard]] bool may_have_role(NodeId node, const Configuration& current) const;
  // Whether the leader has committed a configuration without the node. Others may not know that yet.
  [[nodiscard]] bool has_left(NodeId node) const;
  void ask_to_remove(NodeId node);
  void replace(NodeId node, Duration pause);
  void restart_failed();
  void check_hold(SimTime bound);

  [[nodiscard]] bool is_recorded(NodeId node) const;
  [[nodiscard]] bool may_swap_disk(NodeId node) const;
  void keep_old_machine(NodeId node, Duration pause);
  void join(NodeId node);
  void ask_to_join(NodeId node);
  void finish_joins(SimTime bound);
  void start_old_machine(NodeId node, Duration pause);
  void start_without_disk(NodeId node, Duration pause);
  void run_on_other_disk(NodeId node, SimMedia disk, Duration pause);
  void return_own_disk(NodeId node);

  struct OwnDisk {
    SimMedia media;
    std::optional<Start> start;
  };

  World& world_;
  Storm& storm_;
  std::set<NodeId> lost_;     // members without a disk
  std::set<NodeId> joining_;  // nodes whose empty disk is to replace the member's disk
  std::map<NodeId, SimMedia> old_machines_;
  std::map<NodeId, OwnDisk> own_disks_;  // the disks of the nodes that currently run on another disk
  bool has_ended_ = false;
};

}  // namespace keel::sim
