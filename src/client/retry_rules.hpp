// When a client sends a call again.
#pragma once

#include <algorithm>

#include "client/protocol.hpp"
#include "keel/raft/random.hpp"

namespace keel::client {

// After this time a repeatable call is sent again, most likely to another server, because the first server may be cut
// off.
inline constexpr Duration longest_attempt = std::chrono::seconds(3);

// Another attempt may succeed.
[[nodiscard]] inline bool is_temporary(ErrorCode code) {
  switch (code) {
    case ErrorCode::not_leader:
    case ErrorCode::no_leader:
    case ErrorCode::overloaded:
    case ErrorCode::wrong_term:
    case ErrorCode::stopping:
    case ErrorCode::discarded:
    case ErrorCode::timed_out:
    case ErrorCode::leadership_lost:
    case ErrorCode::storage_failed:
    case ErrorCode::failed:
    case ErrorCode::io: return true;
    default: return false;
  }
}

[[nodiscard]] inline bool is_unknown(const Error& error) { return outcome_of(error.code) == Outcome::unknown; }

// Whether the request may be sent again even if the outcome of its last attempt is unknown.
[[nodiscard]] inline bool may_repeat(const Request& request) {
  return request.kind != RequestKind::command || request.session != 0;
}

// Exponential backoff with jitter: clients that lost the same server must not come back all at once.
[[nodiscard]] inline Duration pause_after(int failures, ErrorCode last, Random& random) {
  constexpr Duration shortest = std::chrono::milliseconds(10);
  // An election ends soon, and asking costs little.
  const Duration limit = std::chrono::milliseconds(last == ErrorCode::no_leader ? 100 : 1000);
  const Duration longest = std::min(shortest * (1 << std::min(failures, 10)), limit);
  return longest / 2 + random.below(longest / 2);
}

}  // namespace keel::client
