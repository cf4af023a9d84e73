#pragma once

#include <string>
#include <string_view>

#include "keel/replica/fencing.hpp"
#include "keel/replica/groups.hpp"

namespace keel {

// What a POST to a path below /groups/ asks for. Each kind uses some of the members.
struct GroupChange {
  enum class Kind : std::uint8_t { create, move, remove, drain, import_backup, pause, resume, keep };

  Kind kind = Kind::drain;
  NewGroup group = {};
  GroupMove move = {};
  std::string file = {};
  FencingOptions fencing = {};
  std::uint64_t host = 0;
  Duration timeout{};
};

// Error: `invalid`, with what was expected.
[[nodiscard]] Result<GroupChange> parse_group_change(std::string_view path, std::string_view body);

}  // namespace keel
