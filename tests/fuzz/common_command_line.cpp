// Reads the lines of the input as the words of a command line, and the whole as a path.
#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/paths.hpp"
#include "core/base/assert.hpp"
#include "core/base/words.hpp"
#include "replay/accepted.hpp"
#include "sample_tool.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto path = keel::apps::parse_path(text);
  KEEL_ASSERT(!path || keel::apps::parse_path(*path) == path, "reading a path twice changes nothing");
  KEEL_ASSERT(!path || *path == text || text.starts_with('~'), "only a tilde is replaced");
  std::vector<std::string> words;
  while (!text.empty())
    words.emplace_back(keel::take_item(text, '\n'));
  const keel::test::SampleTool tool(words);
  KEEL_ASSERT(std::isfinite(tool.seconds), "a number is finite");
  keel::fuzz::was_accepted = tool.error.empty();
  return 0;
}
