#pragma once

#include <array>
#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "keel/sim/counters.hpp"
#include "keel/sim/schedule.hpp"
#include "sim/random/losses.hpp"
#include "sim/random/member_changes.hpp"

namespace keel::sim {

// RaftOptions::absent_member_wait in random runs: short enough for recovery_bound.
[[nodiscard]] inline Duration usual_wait_for_absent(Duration election_timeout) { return 4 * election_timeout; }

[[nodiscard]] inline SimMedia emptied(SimMedia disk) {
  for (const std::string& name : disk.files())
    disk.erase(name);
  return disk;
}

// Injects the faults of a schedule into a World, several at the same time, until `calm`.
class Storm {
 public:
  Storm(World& world, const Schedule& schedule);

  // Faults that are active at the end of the schedule's storm last until `calm`.
  void start();
  // Heals partitions, links, clocks and disks, and starts or resumes all nodes, except those with lost promises. Nodes
  // may still report effects of the faults until SafetyChecks::expect_nothing.
  void calm();
  // Makes all nodes voters again by the time `bound`. Call this after `calm`.
  void restore_members(SimTime bound) { members_.end(bound); }
  // Nodes may find flipped bits at any later time.
  void expect_rot();
  [[nodiscard]] const Counters& counters() const { return *counters_; }

 private:
  friend class Losses;
  friend class MemberChanges;
  using Begin = void (Storm::*)(const PlannedFault&, NodeId);
  static const std::array<Begin, fault_kinds>& beginnings();

  void next();
  void later(Duration after, std::function<void()> what);
  void note(std::string_view what, NodeId node = nobody);
  void count(std::string_view what, NodeId node = nobody);
  // `node` may report the effects of a fault from its beginning until some time after its end.
  void expect(NodeId node, Trouble trouble);
  void over(NodeId node, Trouble trouble);
  // For a fault that can stall the writes of `node`, until `undo` ends it.
  void stall(NodeId node, Duration lasts, std::function<void()> undo);
  [[nodiscard]] Link changed(const PlannedFault& fault) const;
  template <class Each>
  void each_in(std::uint64_t bits, Each each);

  void weather(const PlannedFault& fault, NodeId node);
  void bad_link(const PlannedFault& fault, NodeId node);
  void isolate(const PlannedFault& fault, NodeId node);
  void split(const PlannedFault& fault, NodeId node);
  void cut_pair(const PlannedFault& fault, NodeId node);
  void one_way(const PlannedFault& fault, NodeId node);
  void crash(const PlannedFault& fault, NodeId node);
  void crash_all(const PlannedFault& fault, NodeId node);
  void pause(const PlannedFault& fault, NodeId node);
  void transfer(const PlannedFault& fault, NodeId node);
  void step_down(const PlannedFault& fault, NodeId node);
  void stray_leader(const PlannedFault& fault, NodeId node);
  void fire_timer(const PlannedFault& fault, NodeId node);
  void slow_disk(const PlannedFault& fault, NodeId node);
  void hang_disk(const PlannedFault& fault, NodeId node);
  void break_disk(const PlannedFault& fault, NodeId node);
  void fill_disk(const PlannedFault& fault, NodeId node);
  void rot(const PlannedFault& fault, NodeId node);
  // log_faults.cpp
  void cut_log(const PlannedFault& fault, NodeId node);
  void cut_log_now(const PlannedFault& fault, NodeId node);
  void watch_cut_log(NodeId node);

  void lose_entries(const PlannedFault& fault, NodeId node);
  void change_settings(const PlannedFault& fault, NodeId node);
  void lose_directory(const PlannedFault& fault, NodeId node) { losses_.lose_directory(fault, node); }
  void old_copy(const PlannedFault& fault, NodeId node) { losses_.old_copy(fault, node); }
  void lose_writes(const PlannedFault& fault, NodeId node) { losses_.lose_writes(fault, node); }
  void clock_rate(const PlannedFault& fault, NodeId node);  // also for a clock that stops
  void clock_jump(const PlannedFault& fault, NodeId node);

  void change_members(const PlannedFault& fault, NodeId node) { members_.change(fault, node); }
  void renew_disk(const PlannedFault& fault, NodeId node) { members_.renew(fault, node); }

  void crash_in_write(const PlannedFault& fault, NodeId node, SimTime latest);
  void crash_now(const PlannedFault& fault, NodeId node);
  void crash_in_transfer(const PlannedFault& fault, NodeId node, SimTime latest);
  void raise_alarms(const PlannedFault& fault, NodeId node);
  void partitioned(const PlannedFault& fault, std::string_view kind);  // counts the partition, and heals it later
  [[nodiscard]] bool has_failed(NodeId node) const;
  // Whether a majority remains without this node and all damaged ones.
  [[nodiscard]] bool can_spare(NodeId node) const;
  void revive(NodeId node);
  void reboot(NodeId node);
  bool rot_everywhere(const PlannedFault& fault);
  bool flip_a_bit(NodeId node, std::uint64_t place);
  bool damage_newest_snapshot(NodeId node, std::uint64_t place);
  bool flip_in_snapshot(NodeId node, Random& random);
  bool flip_at_end(NodeId node, const std::vector<std::string>& segments, Random& random);
  void flip(NodeId node, const std::string& name, std::uint64_t offset, Random& random);

  World& world_;
  const Schedule& schedule_;
  std::size_t begun_ = 0;
  bool is_injecting_ = false;
  bool is_rotten_everywhere_ = false;
  std::set<NodeId> damaged_;  // nodes with flipped bits, which may be found at any later time
  std::set<NodeId> rotten_;   // damaged nodes that cannot repair themselves without their peers
  std::set<NodeId> cut_;      // nodes whose logs have lost their ends, until they are repaired
  std::set<RuleId> black_holes_;
  Losses losses_;
  MemberChanges members_;
  // Shared, because a node may answer after the Storm is destroyed.
  std::shared_ptr<Counters> counters_ = std::make_shared<Counters>();
};

}  // namespace keel::sim
