#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "keel/port/executor.hpp"

namespace keel::recipes {

class Calls;

// Lets any thread reach the Calls on their executor. Handles and completions share it, and so may outlive both.
class Mailbox : public std::enable_shared_from_this<Mailbox> {
 public:
  Mailbox(Executor& executor, Calls& calls) : executor_(executor), calls_(&calls) {}

  // Runs `task` on the executor. It gets null if the mailbox is closed by then, and runs at once if it is closed now.
  void post(std::move_only_function<void(Calls*)> task) {
    std::unique_lock lock(mutex_);
    if (calls_ != nullptr)
      return executor_.post([self = shared_from_this(), task = std::move(task)]() mutable { task(self->calls_); });
    lock.unlock();
    task(nullptr);
  }

  // Returns a completion for any thread, which runs `then` on the executor unless `owner` is gone by then.
  template <class T>
  [[nodiscard]] Completion<T> back_to(std::weak_ptr<void> owner, Completion<T> then) {
    return [self = shared_from_this(), owner = std::move(owner), then = std::move(then)](Result<T> result) mutable {
      self->post(
          [owner = std::move(owner), then = std::move(then), result = std::move(result)](const Calls* calls) mutable {
            if (calls != nullptr && !owner.expired()) then(std::move(result));
          });
    };
  }

  // Empty if the mailbox is closed.
  [[nodiscard]] std::optional<Instant> now() const {
    const std::scoped_lock lock(mutex_);
    return calls_ == nullptr ? std::nullopt : std::optional(executor_.now());
  }

  // On the executor.
  void close() {
    const std::scoped_lock lock(mutex_);
    calls_ = nullptr;
  }

 private:
  Executor& executor_;
  mutable std::mutex mutex_;
  Calls* calls_;  // only the executor changes it, and so may read it without the lock
};

}  // namespace keel::recipes
