#pragma once

#include <string_view>

namespace keel {

// Member::data of a host whose vote in the catalogue placement has taken: see catalogue_voters.hpp.
inline constexpr std::string_view standby_mark = "standby";

}  // namespace keel
