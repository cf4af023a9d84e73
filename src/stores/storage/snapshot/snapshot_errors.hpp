#pragma once

#include <fmt/format.h>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"

// Errors that every snapshot store reports in the same words.
namespace keel {

[[nodiscard]] inline std::unexpected<Error> no_snapshot(Index index) {
  return fail(ErrorCode::not_found, fmt::format("there is no snapshot at {}", index.value()));
}
[[nodiscard]] inline std::unexpected<Error> snapshot_exists(Index index) {
  return fail(ErrorCode::exists, fmt::format("there already is a snapshot at {}", index.value()));
}

}  // namespace keel
