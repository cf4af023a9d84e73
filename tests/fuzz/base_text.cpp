// Reads the input as a list, a name, a boolean and a file with a secret, and escapes it for a terminal.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/base/text.hpp"
#include "core/base/token_file.hpp"
#include "core/base/words.hpp"
#include "replay/accepted.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace keel;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  for (const std::string_view item : typed::items_of(text))
    KEEL_ASSERT(!item.empty() && typed::trimmed(item) == item && !item.contains(','), "an item is tidy");
  KEEL_ASSERT(typed::same_name(text, typed::plain_name(text)), "a plain name is the same name");
  constexpr std::array<std::string_view, 3> names{"yes", "no", "--token-file"};
  KEEL_ASSERT(!typed::find_name(text, names) || size > 64 || !typed::suggestion(text, names).empty(),
              "a name is near itself");
  KEEL_ASSERT(typed::parse_boolean(text) == typed::parse_boolean(typed::plain_name(text)), "a boolean is a name");

  const std::string shown = escape_controls(text);
  KEEL_ASSERT(std::ranges::none_of(shown, [](unsigned char c) { return c < 0x20 || c == 0x7f; }), "no control is left");
  KEEL_ASSERT(escape_controls(shown) == shown, "escaping twice changes nothing");

  const auto secret = secret_in(text);
  KEEL_ASSERT(secret || size > max_secret_file_bytes, "only a large file is refused");
  if (!secret) return 0;
  KEEL_ASSERT(text.starts_with(secret->exact) && decode_text(text).contains(secret->tidy), "a secret is from the file");
  fuzz::was_accepted = secret->is_alone && !secret->tidy.empty();
  return 0;
}
