#include "client/pending_calls.hpp"

#include <charconv>

#include <fmt/format.h>

namespace keel::client {

Duration PendingCall::time_for_attempt(Instant now) const {
  const Duration left = std::max(deadline - now, Duration(1));
  return may_repeat(request) ? std::min(left, longest_attempt) : left;
}

void ClientSession::end_opening(const Result<Answer>& opened) {
  is_opening_ = false;
  if (!opened) return;
  std::from_chars(opened->body.data(), opened->body.data() + opened->body.size(), id_);
  numbers_ = {};
}

// A command keeps its number in all attempts, so that the state machines can detect duplicates.
bool ClientSession::prepare(PendingCall& call) {
  if (needs_number(call)) {
    const auto number = id_ == 0 ? std::nullopt : numbers_.begin();
    if (!number) return false;
    call.number = *number;
    call.request.session = id_;
  }
  if (has(call)) call.request.sequence = numbers_.sequence_of(call.number);
  return true;
}

ClientSession::Next ClientSession::after_failure(PendingCall& call, const Error& why) {
  if (why.code == ErrorCode::session_expired && call.number != 0) {
    if (has(call)) id_ = 0;
    if (call.is_uncertain) return Next::finish;
    call.number = call.request.session = 0;
    return Next::renumber;
  }
  if (!is_temporary(why.code) || (is_unknown(why) && !may_repeat(call.request))) return Next::finish;
  call.is_uncertain |= is_unknown(why) && call.request.kind == RequestKind::command;
  return Next::repeat;
}

// Whatever became of the last attempt, an earlier one may have been applied. But a range's refusal is the session's reply
// to the command, and so holds for all attempts. After `not_found`, callers send a command to the key's new group, whose
// sessions do not know it.
void ClientSession::finish(PendingCall& call, Result<Answer> result) {
  if (has(call)) numbers_.end(call.number);
  const bool is_reply =
      result || result.error().code == ErrorCode::wrong_range || result.error().code == ErrorCode::rejected;
  if (!is_reply && call.is_uncertain && (!is_unknown(result.error()) || result.error().code == ErrorCode::not_found))
    result = fail(ErrorCode::leadership_lost, "an earlier attempt may have been applied; " + result.error().message);
  call.done(std::move(result));
}

Result<void> check_room_for_call(std::size_t calls, std::size_t bytes, std::size_t more_bytes) {
  if (calls < max_pending_calls && (bytes + more_bytes <= max_pending_bytes || bytes == 0)) return {};
  return fail(ErrorCode::overloaded,
              fmt::format("{} calls with {} bytes are pending (limits: {} calls, {} bytes); try again later", calls,
                          bytes, max_pending_calls, max_pending_bytes));
}

}  // namespace keel::client
