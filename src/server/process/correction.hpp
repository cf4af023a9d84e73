// Correcting a mistyped address in the list of first members.
//
// The list decides the cluster's id, so members with different lists refuse each other, and the first start records that id. A
// directory that has never had an entry after the genesis, and has voted for no other node, has promised nothing. It may begin
// again with a corrected list, exactly as an empty one would.
//
// But the other members may have founded the cluster with the earlier list. So they are asked first.
#pragma once

#include <cstddef>
#include <string_view>

#include "keel/replica/options.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Exists while the directory begins again. With it and without an identity, the log is being removed.
inline constexpr std::string_view correcting_file = "correcting";

// Has the ids of the first members, because a first start may end before its genesis is written.
inline constexpr std::string_view first_ids_file = "member-ids";

// What is known of the cluster with the earlier list.
struct EarlierList {
  std::size_t members = 0;    // with this node
  std::size_t accepting = 0;  // this node under that list, now
  std::size_t refusing = 0;
  bool has_met_peer = false;  // in an earlier run

  // Whether that cluster may have committed something without this node.
  [[nodiscard]] bool may_be_in_use() const {
    return (accepting > 0 || has_met_peer) && members - 1 - refusing > members / 2;
  }
};

// Call this at a founder's first start with a write-ahead log, before the log is created.
Result<void> record_first_ids(Disk& disk, const Genesis& genesis);

// Lets such a directory begin again if `options` has the same ids at other addresses; does nothing for all others. Blocks, for
// at most a second if it asks. After a crash at any point, the next call completes it.
Result<void> correct_first_members(Platform& platform, const ReplicaOptions& options, GroupId group,
                                   const TcpOptions& tcp, const EventLog& log);

}  // namespace keel
