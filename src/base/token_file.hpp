#pragma once

#include <string>

#include "keel/base/error.hpp"

namespace keel {

// The first line of a file, as a token to present. Unlike `read_token` it takes any line, because the server judges it.
// Error: `invalid`: the file cannot be read or is empty.
[[nodiscard]] Result<std::string> read_presented_token(const std::string& file);

}  // namespace keel
