#pragma once

#include "keel/base/ids.hpp"

namespace keel {

// The group that owns the directory of a keel::Host. It is not 0, so that no release takes that directory for a Replica's.
inline constexpr GroupId catalogue_group{~std::uint64_t{0}};

}  // namespace keel
