#include "client/pending_calls.hpp"

#include <fmt/format.h>

namespace keel::client {

Duration PendingCall::time_for_attempt(Instant now) const {
  const Duration left = std::max(deadline - now, Duration(1));
  return may_repeat(request) ? std::min(left, longest_attempt) : left;
}

Result<void> check_room_for_call(std::size_t calls, std::size_t bytes, std::size_t more_bytes) {
  if (calls < max_pending_calls && (bytes + more_bytes <= max_pending_bytes || bytes == 0)) return {};
  return fail(ErrorCode::overloaded,
              fmt::format("{} calls with {} bytes are pending (limits: {} calls, {} bytes); try again later", calls,
                          bytes, max_pending_calls, max_pending_bytes));
}

}  // namespace keel::client
