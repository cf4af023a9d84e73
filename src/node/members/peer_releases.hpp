#pragma once

#include <cstdint>

#include "keel/raft/raft.hpp"
#include "node/state/small_map.hpp"
#include "node/storage/state_trust.hpp"

namespace keel {

// What a follower tells its leader about its release.
struct MemberRelease {
  std::uint64_t name = 0;
  StateRank rank = StateRank::replaying;
  Index trusted_until = {};  // only for a matching state
  bool serves = false;       // it has compared its state, or needs no comparison
  bool is_held = false;
  bool is_accepted = false;

  bool operator==(const MemberRelease&) const = default;
};

// The reports that this node has got since it last became the leader. A peer whose machine records no results sends
// none, and counts like one of the same release.
class PeerReleases {
 public:
  PeerReleases(const Raft& raft, std::uint64_t own_release) : raft_(raft), own_(own_release) {}

  void set(NodeId peer, const MemberRelease& report) { reports_[peer] = report; }
  void forget(NodeId peer) { reports_.erase(peer); }
  void clear() {
    reports_.clear();
    cleared_at_ = raft_.now();
  }
  // Null if the peer has not reported.
  [[nodiscard]] const MemberRelease* find(NodeId peer) const;
  // The same, and also null if this leader has not heard the peer for so many election timeouts.
  [[nodiscard]] const MemberRelease* find_alive(NodeId peer, int timeouts = 1) const;

  // Whether the peer would have to compare its state, or begin an era, before it could lead.
  [[nodiscard]] bool needs_take_over(NodeId peer) const;
  // Whether the peer runs another release, which may not lead while this node can.
  [[nodiscard]] bool is_canary(NodeId peer) const;
  [[nodiscard]] bool any_needs_take_over() const;
  // Whether the peer, once elected, would pass the lead to a member that runs the era's release.
  [[nodiscard]] bool would_give_way(NodeId peer) const;
  // Whether no peer that can lead is known to continue the era, and one is known not to.
  [[nodiscard]] bool has_only_other_releases() const;
  // Whether a majority of the voters, this node included, runs this release. Held members do not count.
  [[nodiscard]] bool has_majority(std::uint64_t release) const;
  // Whether a majority of the voters, this node included, is known to run releases other than this one.
  [[nodiscard]] bool is_outnumbered(std::uint64_t release) const;
  // Whether a majority of the voters serves with this release, which is not this node's.
  [[nodiscard]] bool succeeds_own(std::uint64_t release) const;
  // The same, if the voters that have yet to report to this new leader may all run that release.
  [[nodiscard]] bool may_succeed_own(std::uint64_t release) const;
  // Whether there are three voters or more, and each is known to run a release of its own.
  [[nodiscard]] bool are_all_different() const;

 private:
  [[nodiscard]] bool has_current_peer() const;
  [[nodiscard]] bool serves_with(NodeId peer, std::uint64_t release) const;

  const Raft& raft_;
  std::uint64_t own_;
  SmallMap<NodeId, MemberRelease> reports_;
  Instant cleared_at_{};
};

}  // namespace keel
