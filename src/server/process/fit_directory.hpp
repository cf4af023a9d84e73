// What a server asks the others before its node starts. It blocks.
#pragma once

#include <string_view>

#include "keel/replica/options.hpp"
#include "server/group/platform.hpp"
#include "server/process/correction.hpp"

namespace keel {

// Begins the names of the files that a removed or replaced member has set aside.
inline constexpr std::string_view removed_prefix = "removed.";

struct FittedDirectory {
  Genesis genesis;           // for an empty log
  bool sees_leader = false;  // of a cluster to join
  bool has_verdict = false;  // that leader has said whether this node is a member, and it is not held out
};

// Asks the other servers once, for a second at most. Then empties a directory that does not fit, as `plan_reuse` decides.
// `survey` is null unless `group` is a host's catalogue.
[[nodiscard]] Result<FittedDirectory> fit_directory(Platform& platform, const ReplicaOptions& options, GroupId group,
                                                    SurveyGroups survey, const EventLog& log);
// Completes what a crash has interrupted at any point.
[[nodiscard]] Result<void> finish_emptying(Platform& platform, const ReplicaOptions& options);
// Removes `answer_file` for a start of another kind, during which the node may become a member again.
[[nodiscard]] Result<void> drop_answer(Platform& platform, const ReplicaOptions& options);

}  // namespace keel
