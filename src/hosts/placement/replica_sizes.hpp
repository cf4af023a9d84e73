#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "hosts/formats/records.hpp"

namespace keel::multi {

// The disk space of each replica in the cluster, in bytes, as its host has last reported it. The replicas of one range
// differ, because each database drops erased and overwritten keys at its own time.
class ReplicaSizes {
 public:
  // RocksDB estimates sizes by blocks, so less than this may belong to the neighbours of an empty range.
  static constexpr std::uint64_t usual_negligible_bytes = 128u << 10;

  ReplicaSizes() = default;
  explicit ReplicaSizes(std::uint64_t negligible_bytes) : negligible_bytes_(negligible_bytes) {}

  // Also forgets the sizes of the group's former replicas, apart from the source of a move whose target has reported none.
  void set(const Listing& listing, NodeId host, std::uint64_t bytes);
  // As in NameReport.
  void set_first_held(const Listing& listing, NodeId host, Index first);
  void forget_removed(const Listings& catalogue);
  // Rises with each change.
  [[nodiscard]] std::uint64_t version() const { return version_; }

  // Empty if no host has reported the group.
  [[nodiscard]] std::optional<std::uint64_t> largest(GroupId group) const;
  // A replica that is not reported yet is taken to be like the one that it replaces, or else like the largest.
  [[nodiscard]] std::uint64_t on(const Listing& listing, NodeId host) const;
  // What the replica counts for when disks are evened out. That is 0 for a group that is no range: its machine may have
  // files that Keel does not see, and its snapshots come and go.
  [[nodiscard]] std::uint64_t weight_on(const Listing& listing, NodeId host) const;
  // Whether this replica has entries that a named consumer needs, and no other voter has them.
  [[nodiscard]] bool is_last_with_held_log(const Listing& listing, NodeId host) const;

 private:
  using Reports = std::vector<std::pair<NodeId, std::uint64_t>>;

  std::uint64_t negligible_bytes_ = usual_negligible_bytes;
  std::map<GroupId, Reports> groups_;                      // none is empty
  std::map<GroupId, std::map<NodeId, Index>> first_held_;  // without the zeros
  std::uint64_t version_ = 0;
};

}  // namespace keel::multi
