// The library's messages name its options. A program's users know its flags.
#pragma once

#include <string>

namespace keel::apps {

// Each replaces the names of the options that the program sets by its flags.
[[nodiscard]] std::string with_keelkv_flags(std::string message);
[[nodiscard]] std::string with_keelctl_flags(std::string message);

}  // namespace keel::apps
