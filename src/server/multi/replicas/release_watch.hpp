#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "server/multi/links/loop_links.hpp"
#include "server/multi/replicas/hosted_group.hpp"

namespace keel::multi {

// What the replicas that record results have found out about the program's release.
struct ReleaseFindings {
  bool is_in_doubt = false;       // the host is not ready, so that a rolling update waits
  bool avoids_leading = false;    // because a leader's results count
  std::uint64_t changed = 0;      // replicas whose results differ now
  std::string first_change = {};  // the message of one of them

  void add(const ReleaseFindings& other);
};

// Each start of a host may bring a new release, which is on trial until the loop's replicas have raised no doubt for a
// while. A replica raises doubt from the start of the host, and from each changed result, until its state is proven.
//
// After the trial, a changed result points to the release of the group's leader. It is logged, but the host stays
// ready: otherwise one bad host would take all the others out of service.
class ReleaseWatch {
 public:
  static constexpr int timeouts_of_trial = 60;

  ReleaseWatch(const HostedGroups& groups, const LoopLinks& links, Duration election_timeout)
      : groups_(groups), links_(links), timeout_(election_timeout) {}

  // Only the replicas that are added before the first tick have a past on this host.
  void add(const HostedGroup& group);
  void remove(GroupId group);
  // Call this when a replica has started or failed to, and at each of its events.
  void look(const HostedGroup& group);
  void tick(Instant now);
  [[nodiscard]] const ReleaseFindings& findings() const { return findings_; }
  // The replicas whose results differed at the last tick, ascending.
  [[nodiscard]] const std::vector<GroupId>& changed() const { return changed_; }

 private:
  [[nodiscard]] bool lacks_majority(const HostedGroup& group) const;

  const HostedGroups& groups_;
  const LoopLinks& links_;
  const Duration timeout_;
  const Duration trial_ = timeouts_of_trial * timeout_;
  std::set<GroupId> unstarted_;  // nobody knows yet whether their machines record results
  std::set<GroupId> unproven_;
  bool has_seen_machine_ = false;
  bool has_seen_records_ = false;
  bool has_new_change_ = false;
  bool has_yielded_ = false;  // to a majority with another release; the balancer must not undo that
  Instant first_tick_ = Instant::max();
  Instant trial_ends_ = Instant::max();
  Instant avoids_leading_until_ = Instant::min();
  ReleaseFindings findings_;
  std::vector<GroupId> changed_;
};

}  // namespace keel::multi
