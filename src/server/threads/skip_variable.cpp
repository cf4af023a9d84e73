#include "server/threads/skip_variable.hpp"

#include <unistd.h>

#include <cstdlib>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"

namespace keel {
namespace {

// Without any buffer: the process may crash in the next instruction.
void announce_entry(Index index) {
  const std::string line = fmt::format("keel: applying entry {}\n", index.value());
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

}  // namespace

Result<void> read_skip_variable(ReplicaOptions& options) {
  const char* const set = std::getenv("KEEL_SKIP_ENTRY");
  const std::string_view text = typed::trimmed(set == nullptr ? "" : set);
  if (text.empty()) return {};
  if (typed::same_name(text, "find")) {
    options.tune = [own = std::move(options.tune)](ReplicaSettings& settings) {
      settings.node.before_command = announce_entry;
      if (own) own(settings);
    };
    return {};
  }
  const auto index = units::parse_number(text);
  if (!index) {
    return fail(
        ErrorCode::invalid,
        fmt::format("invalid environment variable KEEL_SKIP_ENTRY '{}': expected the index of an entry, or 'find'",
                    excerpt(text)));
  }
  options.skip_entry = Index(*index);
  return {};
}

}  // namespace keel
