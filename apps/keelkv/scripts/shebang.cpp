#include "keelkv/scripts/shebang.hpp"

#include <fmt/format.h>

#include "core/base/words.hpp"

namespace keelkv {

namespace {

std::unexpected<std::string> bad_shebang(std::string_view what, std::string_view word) {
  return std::unexpected(fmt::format("ERR {}: {}", what, word.substr(0, 128)));
}

// Empty at the end of the line.
std::string_view take_shebang_word(std::string_view& line) {
  constexpr std::string_view blanks = " \t\r";
  line.remove_prefix(std::min(line.find_first_not_of(blanks), line.size()));
  const std::string_view word = line.substr(0, line.find_first_of(blanks));
  line.remove_prefix(word.size());
  return word;
}

}  // namespace

// The other flags need nothing here: scripts never run on stale data, and may use any keys.
std::expected<Shebang, std::string> read_shebang(std::string_view source) {
  if (!source.starts_with("#!")) return Shebang{.code = source};
  const std::size_t end = source.find('\n');
  if (end == std::string_view::npos) return std::unexpected("ERR Invalid script shebang");
  Shebang shebang{.is_there = true, .code = source.substr(end)};
  std::string_view line = source.substr(0, end);
  if (const auto engine = take_shebang_word(line); engine != "#!lua")
    return bad_shebang("Unexpected engine in script shebang", engine);
  for (std::string_view option; !(option = take_shebang_word(line)).empty();) {
    if (!option.starts_with("flags=")) return bad_shebang("Unknown lua shebang option", option);
    for (std::string_view flags = option.substr(6); !flags.empty();) {
      const std::string_view flag = keel::take_item(flags, ',');
      if (flag == "no-writes") {
        shebang.has_no_writes = true;
      } else if (flag == "allow-oom") {
        shebang.allows_oom = true;
      } else if (flag != "allow-stale" && flag != "no-cluster" && flag != "allow-cross-slot-keys") {
        return bad_shebang("Unexpected flag in script shebang", flag);
      }
    }
  }
  return shebang;
}

}  // namespace keelkv
