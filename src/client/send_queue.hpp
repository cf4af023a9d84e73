#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "client/pending_calls.hpp"
#include "runtime/machine/session_order.hpp"

namespace keel::client {

// A client's calls to one cluster or group: which of them to send next, and whether to send one again. With
// `exactly_once`, the commands belong to a session and keep their order. Other calls overtake a command that must wait,
// because the command may be waiting for one of them.
//
// A cluster without sessions gets the commands without one, and is asked again after a while.
//
// A full disk refuses a new session sooner than a command that frees space, and only the leader knows which commands do.
// So while the session is refused as `overloaded`, each waiting command is offered alone, with `only_to_free_space`. If
// one is accepted, those that it has passed are given up.
class SendQueue {
 public:
  // What becomes of a call whose attempt has failed.
  enum class Next : std::uint8_t {
    finish,
    wait_for_turn,  // the command waits for earlier ones, or for the next session; the server is not to blame
    back_off,
  };

  explicit SendQueue(bool exactly_once) : exactly_once_(exactly_once) {}

  void add(PendingCall& call, Instant now);
  // The id of the call to send now, for `send`.
  [[nodiscard]] std::optional<std::uint64_t> next();
  // Whether there is a call to send now, or a session to open.
  [[nodiscard]] bool has_work() { return next() || needs_session(); }
  // Prepares an attempt. After an error, the call is not to be sent, but finished with that error.
  [[nodiscard]] Result<void> send(PendingCall& call);
  // Unless the answer is `finish`, the call is unsent again.
  [[nodiscard]] Next after_failure(PendingCall& call, const Error& why);
  // Makes the call unsent again, whatever the error.
  void take_back(PendingCall& call, const Error& why);
  // Runs the call's completion, as the last thing.
  void finish(PendingCall call, Result<Answer> result);

  [[nodiscard]] bool is_unsent(const PendingCall& call) const {
    return call.ticket == 0 ? unsent_.contains(call.request.id)
                            : call.ticket != alone_ && commands_.is_unsent(call.ticket);
  }
  // The ids of the unsent calls in their order, or of those that need the session.
  [[nodiscard]] std::vector<std::uint64_t> unsent(bool only_of_session);

  // Returns 0 if no session is open.
  [[nodiscard]] std::uint64_t session() const { return session_; }
  // Whether a session is to be opened now. If so, `end_opening` must follow.
  [[nodiscard]] bool begin_opening() { return needs_session() && !std::exchange(is_opening_, true); }
  // Returns false if the commands that need the session are to be finished with the error.
  [[nodiscard]] bool end_opening(const Result<Answer>& opened, Instant now);

 private:
  // No attempt in the expired session may be left, or an earlier command could come back after a later one was applied.
  [[nodiscard]] bool needs_session() const {
    return session_ == 0 && !is_opening_ && !commands_.has_sent() && commands_.first_unsent(plain_until_ + 1);
  }

  [[nodiscard]] std::optional<std::uint64_t> next_ticket();

  bool exactly_once_;
  bool is_opening_ = false;
  std::uint64_t session_ = 0;
  Instant no_sessions_until_ = Instant::min();
  // These are tickets, or 0 for none.
  std::uint64_t plain_until_ = 0;         // the commands up to this one have waited for a session that does not come
  std::uint64_t next_alone_ = 0;          // the offers continue here
  std::uint64_t alone_ = 0;               // the offer that is in flight
  std::uint64_t passed_until_ = 0;        // the last offer that may have been applied
  SessionOrder<std::uint64_t> commands_;  // the ids of the session's calls
  std::set<std::uint64_t> unsent_;        // the ids of the other calls
};

}  // namespace keel::client
