// What the files of CallQueue share.
#pragma once

#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "server/group/call_queue.hpp"

namespace keel {

inline bool is_retryable(ErrorCode code) {
  return code == ErrorCode::no_leader || code == ErrorCode::not_leader || code == ErrorCode::overloaded ||
         code == ErrorCode::discarded || code == ErrorCode::wrong_term;  // the term changed after forwarding
}

// A command that its caller has tied to a term is not repeated in another.
inline bool is_retryable(ErrorCode code, const std::optional<Term>& expected) {
  return is_retryable(code) && (code != ErrorCode::wrong_term || !expected);
}

// What commands and reads have in common: a deadline, a share of the limits on pending calls, and the last refusal.
class CallQueue::Call : public Retry {
 public:
  Call(CallQueue& queue, std::size_t bytes, Instant deadline) : queue_(queue), bytes_(bytes), deadline_(deadline) {}
  ~Call() override { queue_.leave(bytes_); }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;
  [[nodiscard]] Instant deadline() const override { return deadline_; }

 protected:
  [[nodiscard]] Node& node() { return *queue_.node_; }
  [[nodiscard]] CallQueue& queue() { return queue_; }
  [[nodiscard]] Duration time_left() const { return deadline_ - queue_.executor_.now(); }
  // Whether the node refused the call because its deadline had just expired.
  [[nodiscard]] bool has_expired(ErrorCode code) const {
    return code == ErrorCode::invalid && queue_.executor_.now() >= deadline_;
  }
  [[nodiscard]] bool may_read_again(ErrorCode code) const {
    return is_retryable(code) || has_expired(code) || code == ErrorCode::leadership_lost;
  }
  // A state machine that has failed does not recover, so the caller need not wait for its timeout.
  void refused(std::unique_ptr<Retry> self, Error why) {
    is_hopeless_ = !refusal_ && why.code != ErrorCode::overloaded && node().status().failure;
    // Enough groups without a leader would fill their host, however small the share of each.
    if (why.code == ErrorCode::no_leader && queue_.admission_.is_whole_crowded()) {
      why = {ErrorCode::overloaded, "too many calls on this host wait for a leader; " + why.message};
      is_hopeless_ = true;
    }
    refusal_ = std::move(why);
    if (is_hopeless_) return give_up(std::move(self));
    queue_.retries_.add(std::move(self), refusal_->code == ErrorCode::overloaded);
  }
  [[nodiscard]] Error last_refusal() {
    if (queue_.closed_) return {ErrorCode::stopping, "this replica is closing"};
    Error why = refusal_.value_or(Error{ErrorCode::overloaded, "this replica was too busy to start the call"});
    if (!is_hopeless_) why.message = "timed out; last error: " + why.message;
    return why;
  }
  // Call this before a call that the batcher counts gets its result.
  void count_answer() { queue_.batcher_->answered(); }
  // Completes the call exactly once.
  template <class T>
  static void answer(Completion<T>& done, std::type_identity_t<Result<T>>&& result) {
    if (done) std::exchange(done, nullptr)(std::move(result));
  }
  // A call that is destroyed without a result never reached the node.
  template <class T>
  static void drop(Completion<T>& done) {
    if (done) answer(done, fail(ErrorCode::stopping, "this replica is closed"));
  }

 private:
  CallQueue& queue_;
  const std::size_t bytes_;
  const Instant deadline_;
  std::optional<Error> refusal_;
  bool is_hopeless_ = false;
};

// A refusal is delivered on the replica's thread like every other result, except when the replica is closed: it may
// have no thread any more.
template <class T>
bool CallQueue::admit(std::size_t bytes, Completion<T>& done, std::size_t calls) {
  Result<void> admitted = enter(bytes, calls);
  if (admitted) return true;
  executor_.post(
      [done = std::move(done), why = std::move(admitted).error()]() mutable { done(std::unexpected(std::move(why))); });
  return false;
}

}  // namespace keel
