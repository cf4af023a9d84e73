// Files with a token or a password.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"

namespace keel {

inline constexpr std::size_t max_secret_file_bytes = 4096;  // no more of such a file is used

struct SecretLine {
  // The first line that is not blank, without what editors add: a byte order mark, blanks around it, any kind of line
  // end.
  std::string tidy;
  std::string exact;      // all bytes before the first line end: a password may begin or end with a blank
  bool is_alone = false;  // the file has nothing else but blanks
  bool is_empty_file = false;
};

// The secret in the contents of a file. Nothing if its line does not end within the limit.
[[nodiscard]] std::optional<SecretLine> secret_in(std::string_view bytes);
// Reads the secret from a file; `what` is "token" or "password". Error: `invalid` if the file cannot be read, or is too
// large.
[[nodiscard]] Result<SecretLine> read_secret(const std::string& file, std::string_view what);

// Like `read_token`, but the file may have one token per line. The result has at least one token.
[[nodiscard]] Result<std::vector<std::string>> read_tokens(const std::string& file);

// A token to present. Unlike `read_token` it takes any line of text, because the server judges it.
// Error: `invalid`: as `read_secret`, or the file is empty.
[[nodiscard]] Result<std::string> read_presented_token(const std::string& file);

}  // namespace keel
