#include "client/send_queue.hpp"

#include <algorithm>
#include <utility>

namespace keel::client {

namespace {

constexpr Duration ask_for_sessions_after = std::chrono::seconds(1);

// Release 0.6 has no error code of its own for this answer, but these words.
bool says_no_sessions(const Error& why) {
  return why.code == ErrorCode::invalid && why.message.contains("no sessions");
}

}  // namespace

void SendQueue::add(PendingCall& call, Instant now) {
  if (exactly_once_ && call.request.kind == RequestKind::command && now >= no_sessions_until_) {
    call.ticket = commands_.add(call.request.id);
  } else {
    unsent_.insert(call.request.id);
  }
}

std::optional<std::uint64_t> SendQueue::next_ticket() {
  if (alone_ != 0) return std::nullopt;
  if (plain_until_ != 0 || passed_until_ != 0) {
    const auto oldest = commands_.first_unsent(0);
    if (oldest && *oldest <= std::max(plain_until_, passed_until_)) return oldest;
    plain_until_ = passed_until_ = 0;
  }
  if (session_ != 0) return commands_.next();
  const auto offer = next_alone_ == 0 ? std::nullopt : commands_.first_unsent(next_alone_);
  next_alone_ = offer.value_or(0);
  return offer;
}

std::optional<std::uint64_t> SendQueue::next() {
  std::optional<std::uint64_t> id;
  if (const auto ticket = next_ticket()) id = commands_.at(*ticket);
  if (!unsent_.empty()) id = std::min(id.value_or(UINT64_MAX), *unsent_.begin());
  return id;
}

// A new session would not recognize a command that the expired one may have applied.
Result<void> SendQueue::send(PendingCall& call) {
  if (call.ticket == 0) {
    unsent_.erase(call.request.id);
    return {};
  }
  if (call.is_uncertain && (call.request.session != session_ || session_ == 0))
    return fail(ErrorCode::session_expired, "its session has expired meanwhile");
  if (call.ticket < passed_until_) return std::unexpected(passed_by_deletion_error());
  call.request.session = session_;
  if (call.ticket <= plain_until_) {
    commands_.end(std::exchange(call.ticket, 0), /*is_answered=*/false);
    call.request.session = call.request.sequence = 0;
  } else if (session_ == 0) {
    next_alone_ = (alone_ = call.ticket) + 1;
    call.request.sequence = only_to_free_space;
  } else {
    call.request.sequence = commands_.send(call.ticket);
  }
  return {};
}

// A leader refuses an early command as `overloaded`. Only a command that was sent as the oldest cannot be early.
SendQueue::Next SendQueue::after_failure(PendingCall& call, const Error& why) {
  if (call.request.kind == RequestKind::session && why.code == ErrorCode::overloaded && next_alone_ == 0)
    next_alone_ = 1;
  const bool has_expired = why.code == ErrorCode::session_expired && call.ticket != 0;
  if (has_expired) session_ = 0;
  if (!has_expired && (!is_temporary(why.code) || (is_unknown(why) && !may_repeat(call.request)))) return Next::finish;
  take_back(call, why);
  const SessionSequence sent(call.request.sequence);
  const bool is_offer = call.request.sequence == only_to_free_space;
  const bool may_be_early =
      why.code == ErrorCode::overloaded && call.ticket != 0 && (is_offer || sent.number() != sent.floor());
  return has_expired || may_be_early ? Next::wait_for_turn : Next::back_off;
}

void SendQueue::take_back(PendingCall& call, const Error& why) {
  if (call.ticket == 0) {
    unsent_.insert(call.request.id);
  } else if (call.ticket == alone_) {
    alone_ = 0;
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
    if (call.ticket == alone_ && (is_reply || is_unknown(result.error()))) passed_until_ = alone_;
    if (call.ticket == alone_) alone_ = 0;
    commands_.end(call.ticket, is_reply);
    if (!is_reply) result = std::unexpected(final_session_error(std::move(result).error(), call.is_uncertain));
  }
  call.done(std::move(result));
}

std::vector<std::uint64_t> SendQueue::unsent(bool only_of_session) {
  std::vector<std::uint64_t> ids;
  for (const std::uint64_t ticket : commands_.unsent()) {
    if (ticket != alone_) ids.push_back(commands_.at(ticket));
  }
  if (!only_of_session) ids.insert(ids.end(), unsent_.begin(), unsent_.end());
  std::ranges::sort(ids);
  return ids;
}

bool SendQueue::end_opening(const Result<Answer>& opened, Instant now) {
  is_opening_ = false;
  next_alone_ = 0;
  if (opened) session_ = session_id_in(opened->body);
  if (opened || !says_no_sessions(opened.error())) return opened.has_value();
  no_sessions_until_ = now + ask_for_sessions_after;
  plain_until_ = commands_.last_ticket();
  return true;
}

}  // namespace keel::client
