#pragma once

#include <string_view>

#include "keel/base/ids.hpp"

namespace keel {

// The group that owns the directory of a keel::Host. It is not 0, so that no release takes that directory for a Replica's.
inline constexpr GroupId catalogue_group{~std::uint64_t{0}};
// The names of the files of its groups' shared log begin with this. Its other files are the catalogue's.
inline constexpr std::string_view prefix_of_shared_log = "groups.";

}  // namespace keel
