#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "hosts/links/loop_links.hpp"
#include "hosts/replicas/hosted_group.hpp"

namespace keel::multi {

// What the replicas that record results have found out about the program's release.
struct ReleaseFindings {
  bool is_in_doubt = false;           // the host is not ready, so that a rolling update waits
  bool refuses_callers = false;       // some replica does, because of its release
  bool is_held = false;               // until an operator accepts the release
  std::uint64_t differing = 0;        // replicas whose results or states have differed
  std::string first_difference = {};  // the message of one of them

  void add(const ReleaseFindings& other);
};

// Each start of a host may bring a new release. The host is ready once each of the loop's replicas may serve with it, and
// while none holds it. Whatever else happens to one group later leaves the host ready.
class ReleaseWatch {
 public:
  ReleaseWatch(const HostedGroups& groups, const LoopLinks& links, Duration election_timeout)
      : groups_(groups), links_(links), timeout_(election_timeout) {}

  // Only the replicas that are added before the first tick have a past on this host.
  void add(const HostedGroup& group);
  void remove(GroupId group);
  // Call this when a replica has started or failed to, and at each of its events.
  void look(const HostedGroup& group);
  void tick(Instant now);
  [[nodiscard]] const ReleaseFindings& findings() const { return findings_; }
  // The replicas whose states differed at the last tick, ascending.
  [[nodiscard]] const std::vector<GroupId>& changed() const { return changed_; }

 private:
  [[nodiscard]] bool lacks_majority(const HostedGroup& group) const;
  [[nodiscard]] const SharedNode* node_of(GroupId id) const;
  void note_differences();

  const HostedGroups& groups_;
  const LoopLinks& links_;
  const Duration timeout_;
  std::set<GroupId> unstarted_;  // nobody knows yet whether their machines record results
  std::set<GroupId> starting_;
  std::set<GroupId> differing_;
  bool has_seen_machine_ = false;
  bool has_seen_records_ = false;
  Instant first_tick_ = Instant::max();
  ReleaseFindings findings_;
  std::vector<GroupId> changed_;
};

}  // namespace keel::multi
