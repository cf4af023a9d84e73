#pragma once

#include <string>
#include <string_view>

#include "keel/base/error.hpp"

namespace keel {

// Whether `given` is the secret. Always compares all of `given`, so that the time taken reveals nothing about `secret`.
[[nodiscard]] bool is_secret(std::string_view secret, std::string_view given);

// The token in a file. Error: `invalid`: it cannot be read, is too short, or has characters that HTTP headers cannot
// carry.
[[nodiscard]] Result<std::string> read_token(const std::string& file);

}  // namespace keel
