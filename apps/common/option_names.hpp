// The library's messages name its options. A program's users know its flags.
#pragma once

#include <string>

namespace keel::apps {

// These functions replace the library's option names in `message` with the program's flags.
[[nodiscard]] std::string with_keelkv_flags(std::string message);
[[nodiscard]] std::string with_keelctl_flags(std::string message);

}  // namespace keel::apps
