// The life of a client's calls, whichever server they go to, and the rules for sending a call again.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "client/protocol.hpp"
#include "core/base/timeout.hpp"
#include "keel/port/executor.hpp"
#include "keel/raft/random.hpp"
#include "runtime/port/scoped_timer.hpp"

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

inline constexpr std::size_t max_pending_calls = 10'000;
inline constexpr std::size_t max_pending_bytes = 64u << 20;  // total size of the pending commands and queries

struct PendingCall {
  Request request;
  Instant deadline;
  TimerId timer;  // none if the call shares one
  Completion<Answer> done;
  std::uint64_t ticket = 0;   // in its SessionOrder; 0 without a session
  bool is_uncertain = false;  // an earlier attempt may have been applied

  [[nodiscard]] Duration time_for_attempt(Instant now) const;
};

// Error: `overloaded`.
[[nodiscard]] Result<void> check_room_for_call(std::size_t calls, std::size_t bytes, std::size_t more_bytes);

// Calls by id, which is the order in which they were made. `Call` is a PendingCall, or derived from that.
//
// Calls with the same timeout expire in that order too, so those with the usual timeout share one timer.
template <class Call>
class PendingCalls {
 public:
  using Iterator = std::map<std::uint64_t, Call>::iterator;

  // `expire(id)` is called at a call's deadline, unless the call was finished before.
  PendingCalls(Executor& executor, std::function<void(std::uint64_t)> expire)
      : executor_(executor), expire_(std::move(expire)) {}

  [[nodiscard]] Result<void> check_room(const Request& request) const {
    return check_room_for_call(calls_.size(), bytes_, request.body.size());
  }
  Call& add(Request request, Duration timeout, Completion<Answer> done) {
    const std::uint64_t id = request.id = ++last_id_;
    bytes_ += request.body.size();
    const Instant deadline = executor_.now() + bounded_timeout(timeout);
    TimerId timer;
    if (sharing_ > 0 && timeout != usual_timeout_) {
      timer = executor_.at(deadline, [this, id] { expire_(id); });
    } else {
      usual_timeout_ = timeout;
      ++sharing_;
      if (!shared_timer_.is_set()) shared_timer_.at(deadline, [this] { expire_shared(); });
    }
    return calls_
        .emplace_hint(calls_.end(), id, Call{PendingCall{std::move(request), deadline, timer, std::move(done)}})
        ->second;
  }
  // Removes the call, whose completion must then be run.
  [[nodiscard]] Call take(Iterator found) {
    auto call = calls_.extract(found);
    if (call.mapped().timer != TimerId()) {
      executor_.cancel(call.mapped().timer);
    } else if (--sharing_ == 0) {
      shared_timer_.cancel();
    }
    bytes_ -= call.mapped().request.body.size();
    return std::move(call.mapped());
  }

  [[nodiscard]] Iterator find(std::uint64_t id) { return calls_.find(id); }
  [[nodiscard]] Call& at(std::uint64_t id) { return calls_.at(id); }
  [[nodiscard]] Iterator begin() { return calls_.begin(); }
  [[nodiscard]] Iterator end() { return calls_.end(); }
  [[nodiscard]] bool empty() const { return calls_.empty(); }
  [[nodiscard]] std::size_t size() const { return calls_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  // `expire_` may add and finish any calls, or throw.
  void expire_shared() {
    const Instant now = executor_.now();
    for (auto next = calls_.upper_bound(passed_); next != calls_.end(); next = calls_.upper_bound(passed_)) {
      const bool shares = next->second.timer == TimerId();
      if (shares) shared_timer_.at(next->second.deadline, [this] { expire_shared(); });
      if (shares && next->second.deadline > now) return;
      passed_ = next->first;
      if (shares) expire_(passed_);
    }
  }

  Executor& executor_;
  const std::function<void(std::uint64_t)> expire_;
  ScopedTimer shared_timer_{executor_};
  Duration usual_timeout_{};
  std::size_t sharing_ = 0;   // calls without a timer of their own
  std::uint64_t passed_ = 0;  // the shared timer has dealt with the calls up to this id
  std::map<std::uint64_t, Call> calls_;
  std::uint64_t last_id_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace keel::client
