#pragma once

#include <string>

#include "keel/base/error.hpp"

namespace keelctl {

// The first line of a file, without the blanks around it. "-" is standard input; if that is a terminal, it asks twice and shows
// nothing. Error: `invalid`, which never quotes the password.
[[nodiscard]] keel::Result<std::string> read_new_password(const std::string& file);

}  // namespace keelctl
