#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hosts/placement/host_reporter.hpp"

namespace keel::multi {

// Decides what the names of consumers keep beyond the logs that have recorded them. Lives on the host's executor.
//
// A name is stored only where its consumer is. If it has not passed a split or a merge there, it *lags*, and the consumer
// has yet to read the child, and all that comes from the child. Those ranges are *awaited*:
//
//   group 1 has "index" at 10    its entry 12 made group 2, so the name lags
//   group 2, split again         awaited, like its child 3: both keep their logs from their first entries
//   groups 2 and 3, merged       both stay, and their child is awaited too
//
// So no name is ever copied, and all of this ends when the name moves on or is released. Each host finds the names that
// lag in its own replicas, and reports them to the others. A range counts as awaited while that is not known.
class NameKeeper {
 public:
  struct Needs : HostView {
    HostReporter& reporter;
  };
  explicit NameKeeper(const Needs& needs) : needs_(needs) {}

  // Call once per heartbeat interval.
  void tick();

  // A client soon turns away from a silent host. The request for a name that it has left there must not run when the host
  // wakes up, because it could bring back a name that was released meanwhile.
  static constexpr Duration longest_delay_of_hold = std::chrono::milliseconds(500);
  [[nodiscard]] bool has_just_woken() const;

  // Whether this merged group is known to have no consumer that is in it, or on its way to it.
  [[nodiscard]] bool is_unused(GroupId merged) const { return unused_.contains(merged); }
  // Such a consumer; empty if none is known.
  [[nodiscard]] std::string name_that_keeps(GroupId merged) const;
  // The groups that have had some of these keys. With a name, only those that had some at the name's position, and have
  // none now. So the name of a consumer of other keys stays, even if it is the same.
  [[nodiscard]] std::vector<GroupId> groups_of(const KeyRange& keys, const std::optional<std::string>& name) const;

 private:
  // What the loops have found in this host's replicas of ranges.
  struct Findings {
    std::vector<NameReport::Name> names;
    std::map<GroupId, Index> first_held;  // of the entries that a name needs, the first that the replica has
    std::map<GroupId, bool> children;     // those whose log still begins at their birth, and whether they hold it
    bool is_complete = true;

    void look(const HostedGroup& replica);
    void add(Findings other);
  };
  struct Use {
    std::string name;
    Instant until;
  };

  void decide(Findings found);
  [[nodiscard]] std::vector<NameReport::Name> only_lagging(std::vector<NameReport::Name> names) const;
  [[nodiscard]] std::set<NodeId> take_reports();
  [[nodiscard]] std::map<GroupId, std::string> find_awaited(const std::set<NodeId>& informed) const;

  const Needs needs_;
  Instant next_look_ = Instant::min();
  Instant next_tick_ = Instant::max();
  Instant woke_at_ = Instant::min();
  std::multimap<GroupId, NameReport::Name> lagging_;  // on all hosts that are up
  std::map<GroupId, Use> used_;                       // the ranges that are awaited, and merged ones with a name
  std::set<GroupId> unused_;
};

}  // namespace keel::multi
