#pragma once

#include <string_view>

#include "keel/base/ids.hpp"

namespace keel {

// The group that owns the directory of a keel::Host. Its id is not 0, so that no release takes that directory for a
// Replica's.
inline constexpr GroupId catalogue_group{~std::uint64_t{0}};
// In a host's directory, the file names of the groups' shared log begin with this prefix. The other files are the
// catalogue's.
inline constexpr std::string_view prefix_of_shared_log = "groups.";
// The file with that log's mark lacks the prefix, so that the mark stays when the log's files are lost or replaced.
inline constexpr std::string_view mark_file = "shared-log";
// The folder in that directory with the database of the ranges.
inline constexpr std::string_view folder_of_ranges = "ranges";

}  // namespace keel
