#pragma once

#include <optional>
#include <vector>

#include "hosts/catalogue/management.hpp"
#include "hosts/placement/replica_sizes.hpp"

namespace keel::multi {

// The groups as the catalogue lists them, with the states that this host's replicas have published. Lives on the host's
// executor.
class GroupStatusView {
 public:
  static constexpr std::size_t max_listed = 10'000;

  // The problems of this host's replicas, and of groups that have no host left to report them.
  struct Troubles {
    std::uint64_t unavailable = 0;   // groups that cannot serve
    std::uint64_t degraded = 0;      // groups that serve although a voter's host is down
    std::vector<GroupStatus> worst;  // unavailable groups first, then degraded ones, then those being changed
  };

  GroupStatusView(const HostView& host, const ReplicaSizes& sizes) : host_(host), sizes_(sizes) {}

  [[nodiscard]] std::vector<GroupStatus> page(const GroupQuery& query) const;
  [[nodiscard]] Troubles troubles(std::size_t limit) const;
  // Lowers `redundancy` to the failures that every group tolerates, given the hosts that are up.
  void limit(Redundancy& redundancy) const;
  // A group in which this host votes, and whose other working replicas are no majority; 0 if there is none.
  [[nodiscard]] GroupId group_that_needs(NodeId host) const;
  // Whether this host has lost its disk, and some of its replicas have not got their votes back. Groups that cannot
  // rebuild a replica now do not count.
  [[nodiscard]] bool awaits_lost_replicas() const;

 private:
  // Calls `visit(listing, here)` by ascending id while it returns true.
  template <class Visit>
  void for_each_after(GroupId after, Visit visit) const;
  [[nodiscard]] bool is_removed(NodeId host) const { return !host_.catalogue_raft.cluster().is_member(host); }
  [[nodiscard]] bool is_up(NodeId host) const { return host_.links.is_up(host) && !is_removed(host); }
  [[nodiscard]] std::size_t voters_up(const Listing& listing) const;
  [[nodiscard]] bool has_replica(const Listing& listing, NodeId host) const;
  [[nodiscard]] std::size_t voters_with_replica(const Listing& listing) const;
  // For a group that has no replica here.
  [[nodiscard]] std::optional<Error> problem_of_absent(const Listing& listing) const;
  [[nodiscard]] ReplicaState state_of(const HostedGroup& group) const;
  // The first voter whose host is down.
  [[nodiscard]] NodeId first_down_voter(const Listing& listing) const;
  [[nodiscard]] GroupStatus status_of(const Listing& listing, const std::optional<ReplicaState>& here) const;

  const HostView host_;
  const ReplicaSizes& sizes_;
};

}  // namespace keel::multi
