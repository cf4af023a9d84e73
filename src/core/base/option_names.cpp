#include "core/base/option_names.hpp"

#include <algorithm>

namespace keel {

// Backticks are not taken in pairs, because a path may contain a single one.
std::string spell_options(std::string_view message, std::span<const OptionSpelling> spellings) {
  std::string spelled;
  while (true) {
    const std::size_t begin = message.find('`');
    const std::size_t end = begin == std::string_view::npos ? begin : message.find('`', begin + 1);
    if (end == std::string_view::npos) return spelled.append(message);
    const std::string_view name = message.substr(begin + 1, end - begin - 1);
    const std::string_view type = name.substr(0, name.find_last_not_of("abcdefghijklmnopqrstuvwxyz_") + 1);
    const auto found =
        std::ranges::find_if(spellings, [&](const auto& each) { return each.name == name || each.name == type; });
    if (found == spellings.end()) {
      spelled += message.substr(0, end);
      message.remove_prefix(end);
    } else {
      spelled.append(message.substr(0, begin)).append(found->text).append(name.substr(found->name.size()));
      message.remove_prefix(end + 1);
    }
  }
}

}  // namespace keel
