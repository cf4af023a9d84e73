#pragma once

#include <string>
#include <string_view>

#include "keel/base/error.hpp"

namespace keel::apps {

// Parses a path from a flag, a variable or a file, which no shell has seen: "~/kv" and "~name/kv" are in a home
// directory. Errors are `invalid` and say what to write instead: the path is too long, begins with a variable, or could
// also mean a file whose name really begins with '~'.
[[nodiscard]] Result<std::string> parse_path(std::string_view text);

}  // namespace keel::apps
