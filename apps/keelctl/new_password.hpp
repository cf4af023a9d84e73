#pragma once

#include <string>

#include "keel/base/error.hpp"

namespace keelctl {

// Reads a password from the first line of a file, without surrounding whitespace. "-" is standard input; on a terminal,
// the user is asked twice with echo turned off. Error: `invalid`, which never quotes the password.
[[nodiscard]] keel::Result<std::string> read_new_password(const std::string& file);

}  // namespace keelctl
