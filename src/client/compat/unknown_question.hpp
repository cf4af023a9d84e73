// How a host of 0.5 refuses a question about ranges that a later release has added.
#pragma once

#include "keel/base/error.hpp"

namespace keel::compat {

// Such a host takes the question for one about a key, and cannot decode it. Only the text tells that refusal from refused
// credentials, which are `invalid` too.
[[nodiscard]] inline bool is_unknown_question(const Error& refusal) {
  return refusal.code == ErrorCode::invalid && refusal.message.ends_with("malformed message about ranges");
}

}  // namespace keel::compat
