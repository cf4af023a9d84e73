// A message marks an option by writing its C++ name between backticks, as in "set `TlsOptions::directory`". C and the
// programs have other names for it. Python does the same with the marks that C leaves.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace keel {

// What an interface writes in place of a mark. A `name` that ends in "::" stands for all fields of that type, and the
// field's name then follows `text`.
struct OptionSpelling {
  std::string_view name;
  std::string_view text;
};

// Replaces each mark by the first spelling that fits. All other text stays, such as paths and the names of users.
[[nodiscard]] std::string spell_options(std::string_view message, std::span<const OptionSpelling> spellings);

}  // namespace keel
