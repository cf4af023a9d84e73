#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>

#include "keel/raft/configuration.hpp"

namespace keel {

inline constexpr std::array<std::string_view, 4> role_names{"none", "learner", "voter", "witness"};

inline std::string_view name_of(MemberRole role) { return role_names.at(static_cast<std::size_t>(role)); }

inline std::optional<MemberRole> role_named(std::string_view name) {
  const auto found = std::ranges::find(role_names, name);
  if (found == role_names.end()) return std::nullopt;
  return static_cast<MemberRole>(found - role_names.begin());
}

}  // namespace keel
