// Correcting a mistyped address in the list of first members.
//
// The list decides the cluster's id, so members with different lists refuse each other, and the first start records
// that id. A directory that has never had an entry after the genesis, and has voted for no other node, has promised
// nothing. It may begin again with a corrected list, exactly as an empty one would.
//
// But the other members may have founded the cluster with the earlier list. So they are asked first.
#pragma once

#include <cstddef>
#include <string_view>

#include "keel/replica/options.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Names the file with the ids of the first members, because a first start may end before its genesis is written.
inline constexpr std::string_view first_ids_file = "member-ids";

// What is known of the cluster with the earlier list.
struct EarlierList {
  std::size_t members = 0;    // including this node
  std::size_t accepting = 0;  // the peers that now accept this node under the earlier list
  std::size_t refusing = 0;
  bool has_met_peer = false;  // in an earlier run

  // Whether the cluster with the earlier list may have committed something without this node.
  [[nodiscard]] bool may_be_in_use() const {
    return (accepting > 0 || has_met_peer) && members - 1 - refusing > members / 2;
  }
};

// What the shared log in a host's directory holds.
struct SurveyedGroups {
  bool can_start = false;
  bool has_groups = false;
};
// Reads that log. A host passes this function in, so that a program with one group links no code of the shared log.
using SurveyGroups = Result<SurveyedGroups> (*)(Disk& directory, const LogIdentity& host);

// Call this at a founder's first start with a write-ahead log, before the log is created.
Result<void> record_first_ids(Disk& disk, const Genesis& genesis);

// Completes a correction that a crash has interrupted at any point. `survey` is null unless `group` is a host's catalogue.
Result<void> finish_correction(Platform& platform, const ReplicaOptions& options, GroupId group, SurveyGroups survey);
// Resets a directory that has promised nothing, if `options` has the same ids at other addresses; leaves every other
// directory alone. Blocks, and waits at most a second for the other members.
Result<void> correct_first_members(Platform& platform, const ReplicaOptions& options, GroupId group,
                                   SurveyGroups survey, const TcpOptions& tcp, const EventLog& log);

}  // namespace keel
