// Reads the input as a host name, and as an environment with a zero byte after each entry.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/base/words.hpp"
#include "keel/transport/host_name.hpp"
#include "keelkv/config/environment.hpp"
#include "keelkv/config/settings.hpp"
#include "replay/accepted.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto id = keel::id_from_host_name(text);
  KEEL_ASSERT(!id || (*id >= 1 && *id <= 10000), "an id is a number of at most four digits, plus one");

  const auto values = keelkv::parse_environment(keel::typed::items_of(text, std::string_view("\0", 1)));
  KEEL_ASSERT(values || values.error().message.contains("KEELKV_"), "a refusal names the variable");
  if (!values) return 0;
  keelkv::KvSettings settings;
  for (const auto& unknown : values->unknown)
    KEEL_ASSERT(unknown.message.contains("KEELKV_"), "a warning names the variable");
  for (const auto& [name, value] : values->values) {
    if (name != "config" && !keelkv::apply_setting(*keelkv::find_setting(name), settings, value)) return 0;
  }
  keel::fuzz::was_accepted = id || (keelkv::resolve_id(settings) && keelkv::validate(settings));
  return 0;
}
