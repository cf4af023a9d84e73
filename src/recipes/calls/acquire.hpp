#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <stop_token>

#include "recipes/calls/calls.hpp"

namespace keel::recipes {

// What a HeldLock shares with the call that renews it. Safe from any thread.
class Holding {
 public:
  // `renewal` names the lock, the claim, the token and the lease.
  Holding(std::shared_ptr<Mailbox> mailbox, Request renewal, Instant until)
      : mailbox_(std::move(mailbox)), renewal_(std::move(renewal)), until_(until) {}

  [[nodiscard]] const Request& renewal() const { return renewal_; }
  [[nodiscard]] bool is_held() const;
  [[nodiscard]] std::stop_token ended() const { return ended_.get_token(); }
  static void release(const std::shared_ptr<Holding>& holding, Duration timeout, Completion<void> done);

  // On the executor.
  void renewed_by(std::uint64_t call) { call_ = call; }
  // False if the lease has ended; it never begins again.
  [[nodiscard]] bool extend(Instant until);
  // Releases the lock in the background. Only the first call counts.
  void keep_releasing(Calls& calls);
  // True if nobody has released the lock yet.
  bool end(Executor& executor);

 private:
  const std::shared_ptr<Mailbox> mailbox_;
  const Request renewal_;
  mutable std::mutex mutex_;  // makes a look at the clock and at `until_` one step
  Instant until_;
  std::atomic<bool> is_released_ = false;
  std::stop_source ended_;
  std::uint64_t call_ = 0;
  bool keeps_releasing_ = false;
};

// Begins Lock::acquire. `request` has the name, the value and the lease.
void acquire(Calls& calls, Request request, const WaitOptions& options, Completion<std::optional<HeldLock>> done);

}  // namespace keel::recipes
