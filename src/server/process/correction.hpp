// Releases up to 0.6 reset a directory without data when its list of first members was corrected, and marked that
// work with `correcting_file`. A directory in which a crash has interrupted it must still open.
#pragma once

#include "keel/replica/options.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Whether the shared log in a host's directory has groups. A host passes this function in, so that a program with one
// group links no code of the shared log.
using SurveyGroups = Result<bool> (*)(Disk& directory, const LogIdentity& host);

// Completes the reset, at whatever point it was interrupted. `survey` is null unless `group` is a host's catalogue.
Result<void> finish_correction(Platform& platform, const ReplicaOptions& options, GroupId group, SurveyGroups survey);

}  // namespace keel
