// Reads the input as a line of a trace. What is written from it can be read again, and is safe inside a page.
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/assert.hpp"
#include "replay/accepted.hpp"
#include "sim/merge/trace_line.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using keel::sim::TraceLine;
  const auto line = TraceLine::parse(std::string_view(reinterpret_cast<const char*>(data), size));
  if (!line) return 0;
  const std::string json = line->json();
  KEEL_ASSERT(json.find_first_of("<\n") == std::string::npos, "it is one line, and ends no script");
  KEEL_ASSERT(TraceLine::parse(json), "it is a line of a trace");
  keel::fuzz::was_accepted = true;
  return 0;
}
