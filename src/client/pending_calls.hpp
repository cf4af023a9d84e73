// The life of a client's calls, whichever server they go to, and the rules for sending a call again.
#pragma once

#include <algorithm>
#include <map>
#include <utility>

#include "client/protocol.hpp"
#include "core/base/timeout.hpp"
#include "keel/port/executor.hpp"
#include "keel/raft/random.hpp"
#include "runtime/machine/session_numbers.hpp"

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
  TimerId timer;
  Completion<Answer> done;
  std::uint64_t number = 0;   // within its session; 0: none yet
  bool is_uncertain = false;  // an earlier attempt may have been applied

  [[nodiscard]] Duration time_for_attempt(Instant now) const;
};

// A client's session with one cluster or group, and the rules for numbering and repeating calls. No session is opened
// without `exactly_once`.
class ClientSession {
 public:
  // What becomes of a call whose attempt has failed.
  enum class Next : std::uint8_t {
    finish,
    renumber,  // the command was not applied, and waits for the next session
    repeat,
  };

  explicit ClientSession(bool exactly_once) : exactly_once_(exactly_once) {}

  // Returns 0 if no session is open.
  [[nodiscard]] std::uint64_t id() const { return id_; }
  // Returns false if a session is already open or being opened.
  [[nodiscard]] bool begin_opening() { return id_ == 0 && !std::exchange(is_opening_, true); }
  void end_opening(const Result<Answer>& opened);

  [[nodiscard]] bool needs_number(const PendingCall& call) const {
    return exactly_once_ && call.request.kind == RequestKind::command && call.number == 0;
  }
  // Call this before each attempt. Returns false if the call must wait: for a session, or for an unanswered command
  // that is too many numbers back.
  [[nodiscard]] bool prepare(PendingCall& call);
  [[nodiscard]] Next after_failure(PendingCall& call, const Error& why);
  // Runs the call's completion, as the last thing.
  void finish(PendingCall& call, Result<Answer> result);

 private:
  [[nodiscard]] bool has(const PendingCall& call) const { return call.number != 0 && call.request.session == id_; }

  bool exactly_once_;
  bool is_opening_ = false;
  std::uint64_t id_ = 0;
  SessionNumbers numbers_;
};

// Error: `overloaded`.
[[nodiscard]] Result<void> check_room_for_call(std::size_t calls, std::size_t bytes, std::size_t more_bytes);

// Calls by id, which is the order in which they were made. `Call` is a PendingCall, or derived from that.
template <class Call>
class PendingCalls {
 public:
  using Iterator = std::map<std::uint64_t, Call>::iterator;

  explicit PendingCalls(Executor& executor) : executor_(executor) {}

  [[nodiscard]] Result<void> check_room(const Request& request) const {
    return check_room_for_call(calls_.size(), bytes_, request.body.size());
  }
  // Calls `expire(id)` at the deadline, unless the call was finished before.
  template <class Expire>
  Call& add(Request request, Duration timeout, Completion<Answer> done, Expire expire) {
    const std::uint64_t id = request.id = ++last_id_;
    bytes_ += request.body.size();
    const Instant deadline = executor_.now() + bounded_timeout(timeout);
    const TimerId timer = executor_.at(deadline, [id, expire] { expire(id); });
    return calls_.emplace(id, Call{PendingCall{std::move(request), deadline, timer, std::move(done)}}).first->second;
  }
  void finish(Iterator found, ClientSession& session, Result<Answer> result) {
    auto call = calls_.extract(found);
    executor_.cancel(call.mapped().timer);
    bytes_ -= call.mapped().request.body.size();
    session.finish(call.mapped(), std::move(result));
  }

  [[nodiscard]] Iterator find(std::uint64_t id) { return calls_.find(id); }
  [[nodiscard]] Call& at(std::uint64_t id) { return calls_.at(id); }
  [[nodiscard]] Iterator begin() { return calls_.begin(); }
  [[nodiscard]] Iterator end() { return calls_.end(); }
  [[nodiscard]] bool empty() const { return calls_.empty(); }
  [[nodiscard]] std::size_t size() const { return calls_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  Executor& executor_;
  std::map<std::uint64_t, Call> calls_;
  std::uint64_t last_id_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace keel::client
