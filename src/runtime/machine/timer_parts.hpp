#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <span>
#include <utility>

#include "keel/port/state_machine.hpp"
#include "runtime/machine/catching.hpp"

namespace keel {

// Applies one batch to a machine that takes no batches of timers, on that machine's thread. Each timer that fires
// begins a part. The TimerMachine would need a round trip between two threads for each part.
class TimerParts : public std::enable_shared_from_this<TimerParts> {
 public:
  struct Needs {
    StateMachine& machine;
    std::atomic<std::uint64_t>& finished;  // counts the parts
    std::function<void(Task)> resume;      // runs a task on the machine's thread; any thread may call it
  };

  TimerParts(Needs needs, std::span<Command> commands, Index up_to, Completion<Replies> done)
      : needs_(std::move(needs)), left_(commands), up_to_(up_to), done_(std::move(done)) {}

  // Parts that are answered at once follow in this loop, not in the completion, which would need ever more stack.
  void run() {
    try {
      do {
        if (answer_ && answer_->size() != part_.size())
          answer_ = fail(ErrorCode::failed, "the state machine did not return one reply for each command");
        if (!answer_) return done_(std::move(answer_));
        std::ranges::move(*answer_, std::back_inserter(replies_));
        ++needs_.finished;
        for (; !left_.empty() && !left_.front().claim(); left_ = left_.subspan(1))
          replies_.emplace_back();
        if (left_.empty()) return done_(std::move(replies_));
        apply_part();
      } while (has_one_ended_.exchange(true));
    } catch (...) {
      done_(machine_threw());
    }
  }

 private:
  void apply_part() {
    part_ = {left_.begin(), std::ranges::find_if(left_.begin() + 1, left_.end(), &Command::is_timer)};
    left_ = left_.subspan(part_.size());
    has_one_ended_ = false;
    needs_.machine.apply(part_, left_.empty() ? up_to_ : left_.front().index.previous(),
                         [once = shared_from_this()](Result<Replies> answer) mutable {
                           const auto self = std::exchange(once, nullptr);
                           if (self == nullptr) return;
                           self->answer_ = std::move(answer);
                           if (self->has_one_ended_.exchange(true)) self->needs_.resume([self] { self->run(); });
                         });
  }

  const Needs needs_;
  std::span<Command> part_;
  std::span<Command> left_;
  const Index up_to_;
  Completion<Replies> done_;
  Result<Replies> answer_;  // to `part_`
  Replies replies_;
  std::atomic<bool> has_one_ended_ = false;  // of the call of `apply` and its completion; the later one continues
};

}  // namespace keel
