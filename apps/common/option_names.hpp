// The library's messages name its options. A program's users know its flags.
#pragma once

#include <string>
#include <string_view>

namespace keel::apps {

// These functions replace the options that `message` marks with the program's flags.
[[nodiscard]] std::string with_keelkv_flags(std::string_view message);
[[nodiscard]] std::string with_keelctl_flags(std::string_view message);

}  // namespace keel::apps
