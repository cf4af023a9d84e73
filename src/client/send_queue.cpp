#include "client/send_queue.hpp"

#include <algorithm>
#include <utility>

namespace keel::client {

void SendQueue::add(PendingCall& call) {
  if (exactly_once_ && call.request.kind == RequestKind::command) {
    call.ticket = commands_.add(call.request.id);
  } else {
    unsent_.insert(call.request.id);
  }
}

std::optional<std::uint64_t> SendQueue::next() {
  std::optional<std::uint64_t> id;
  if (const auto ticket = session_ == 0 ? std::nullopt : commands_.next()) id = commands_.at(*ticket);
  if (!unsent_.empty()) id = std::min(id.value_or(UINT64_MAX), *unsent_.begin());
  return id;
}

// A new session would not recognize a command that the expired one may have applied.
Result<void> SendQueue::send(PendingCall& call) {
  if (call.ticket == 0) {
    unsent_.erase(call.request.id);
    return {};
  }
  if (call.is_uncertain && call.request.session != session_)
    return fail(ErrorCode::session_expired, "its session has expired meanwhile");
  call.request.session = session_;
  call.request.sequence = commands_.send(call.ticket);
  return {};
}

// A leader refuses an early command as `overloaded`. Only a command that was sent as the oldest cannot be early.
SendQueue::Next SendQueue::after_failure(PendingCall& call, const Error& why) {
  const bool has_expired = why.code == ErrorCode::session_expired && call.ticket != 0;
  if (has_expired) session_ = 0;
  if (!has_expired && (!is_temporary(why.code) || (is_unknown(why) && !may_repeat(call.request)))) return Next::finish;
  take_back(call, why);
  const SessionSequence sent(call.request.sequence);
  const bool may_be_early = why.code == ErrorCode::overloaded && call.ticket != 0 && sent.number() != sent.floor();
  return has_expired || may_be_early ? Next::wait_for_turn : Next::back_off;
}

void SendQueue::take_back(PendingCall& call, const Error& why) {
  if (call.ticket == 0) {
    unsent_.insert(call.request.id);
  } else {
    call.is_uncertain |= is_unknown(why);
    commands_.repeat(call.ticket, why.code);
  }
}

// A range's refusal is the session's reply to the command, and so holds for all attempts. After `not_found`, callers
// send a command to the key's new group, whose sessions do not know it. So an uncertain command does not end that way.
void SendQueue::finish(PendingCall call, Result<Answer> result) {
  const bool is_reply =
      result || result.error().code == ErrorCode::wrong_range || result.error().code == ErrorCode::rejected;
  if (call.ticket == 0) {
    unsent_.erase(call.request.id);
  } else {
    commands_.end(call.ticket, is_reply);
    if (!is_reply) result = std::unexpected(final_session_error(std::move(result).error(), call.is_uncertain));
  }
  call.done(std::move(result));
}

std::vector<std::uint64_t> SendQueue::unsent(bool only_of_session) {
  std::vector<std::uint64_t> ids;
  for (const std::uint64_t ticket : commands_.unsent())
    ids.push_back(commands_.at(ticket));
  if (!only_of_session) ids.insert(ids.end(), unsent_.begin(), unsent_.end());
  std::ranges::sort(ids);
  return ids;
}

void SendQueue::end_opening(const Result<Answer>& opened) {
  is_opening_ = false;
  if (opened) session_ = session_id_in(opened->body);
}

}  // namespace keel::client
