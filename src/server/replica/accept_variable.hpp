#pragma once

#include <cstdint>
#include <cstdlib>
#include <string_view>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "keel/base/error.hpp"

namespace keel {

// The number in the environment variable KEEL_ACCEPT_RESULTS; 0 if that is absent or empty. Error: `invalid`.
[[nodiscard]] inline Result<std::uint64_t> accept_variable() {
  const char* const set = std::getenv("KEEL_ACCEPT_RESULTS");
  const std::string_view text = typed::trimmed(set == nullptr ? "" : set);
  if (text.empty()) return 0;
  if (const auto number = units::parse_number(text)) return *number;
  return fail(ErrorCode::invalid,
              fmt::format("invalid environment variable KEEL_ACCEPT_RESULTS '{}': expected the number that the "
                          "node's message names",
                          excerpt(text)));
}

}  // namespace keel
