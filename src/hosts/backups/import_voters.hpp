#pragma once

#include "hosts/catalogue/management.hpp"
#include "hosts/placement/host_reporter.hpp"

namespace keel::multi {

// Chooses the voters of a group that this host imports. Hosts that are up come first, then those that have space for
// it, then those in other zones, then those that it leaves below DiskLoad::mark_for_arrivals, then those that placement
// has proposed, and then those with the fewest replicas.
//
// Unlike a move, an import exceeds that mark if it must. A backup of a cluster that was fuller could not be restored
// otherwise.
class ImportVoters {
 public:
  struct Group {
    std::size_t voters;
    std::uint64_t bytes;
    bool is_range;
    Hosts proposed;
  };
  ImportVoters(const HostView& host, const Management& management, const HostReporter& reporter, Group group);

  // Up to Group::voters, beginning with this host.
  [[nodiscard]] std::vector<std::uint64_t> choose() const;
  // Whether the group would take this host's disk above the mark, and is better off without this host.
  [[nodiscard]] bool should_leave_to_others() const;

 private:
  [[nodiscard]] Hosts complete(Hosts chosen) const;
  [[nodiscard]] bool fits(NodeId host, double mark) const;

  const HostView& host_;
  const HostReporter& reporter_;
  const Group group_;
  Hosts candidates_;
  std::map<NodeId, std::uint64_t> replicas_;  // of each candidate
};

}  // namespace keel::multi
