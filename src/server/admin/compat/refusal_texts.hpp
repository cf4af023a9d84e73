// Refusals that only their text tells apart. Released programs send and expect these beginnings, so they never change.
#pragma once

#include <string_view>

namespace keel::compat {

// For a status 401 without the field "needs". Releases before 0.3.0 know only tokens, and send no error code.
[[nodiscard]] inline bool asks_for_token(std::string_view text, bool has_code) {
  return !has_code || text.starts_with("a token is required") || text.starts_with("the token is wrong");
}

// For an error of keelkv's Redis port.
[[nodiscard]] inline bool asks_for_tls(std::string_view text) { return text.starts_with("ERR plain text"); }

}  // namespace keel::compat
