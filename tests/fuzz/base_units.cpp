// Reads the input as a number, a time and a size. What is accepted can be shown and read again.
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/base/units.hpp"
#include "replay/accepted.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace keel::units;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto number = parse_number(text);
  const auto bytes = parse_size(text);
  const auto time = parse_duration(text);
  const auto seconds = parse_seconds(text);
  KEEL_ASSERT(!number || (parse_number(std::to_string(*number)) == number && bytes == number), "a number is a size");
  KEEL_ASSERT(!bytes || parse_size(size_text(*bytes, {"gb", "kb"})) == bytes, "a size can be read as it is shown");
  KEEL_ASSERT(!time || parse_duration(duration_text(*time, {"h", "ms"})) == time, "so can a time");
  KEEL_ASSERT(!time || seconds == time, "a time with a unit means the same where seconds are expected");
  KEEL_ASSERT(!text.contains('-') || !(bytes || seconds), "nothing is negative");
  keel::fuzz::was_accepted = bytes || seconds;
  return 0;
}
