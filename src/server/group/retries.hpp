#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "keel/port/executor.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel {

// A command or a read that the node has refused and that is safe to retry.
class Retry {
 public:
  virtual ~Retry() = default;
  [[nodiscard]] virtual Instant deadline() const = 0;
  // Both take ownership of this object: `again` passes the call to the node once more, `give_up` answers it with the
  // last refusal.
  virtual void again(std::unique_ptr<Retry> self) = 0;
  virtual void give_up(std::unique_ptr<Retry> self) = 0;
};

// Calls that wait for a leader, or for an overloaded node. They are retried every few milliseconds until their
// deadline.
class Retries {
 public:
  // The pause between two rounds starts at `first_pause`, and doubles up to `interval`.
  static constexpr Duration first_pause = std::chrono::milliseconds(2);
  static constexpr Duration interval = std::chrono::milliseconds(20);
  // Calls retried per round after the node has reported that it is overloaded, so that thousands are not retried in
  // vain.
  static constexpr std::size_t few = 16;

  explicit Retries(Executor& executor) : executor_(executor) {}

  void add(std::unique_ptr<Retry> call, bool overloaded);
  // Retries all waiting calls now, in their order.
  void retry_all() {
    overloaded_ = false;
    round();
  }
  // Answers all waiting calls, and immediately every call that is added later.
  void end();

 private:
  void arm();
  void round();

  Executor& executor_;
  ScopedTimer timer_{executor_};
  Instant due_ = Instant::min();                 // the time for which the latest round was scheduled
  Duration pause_ = first_pause;                 // the pause before the latest round
  std::vector<std::unique_ptr<Retry>> waiting_;  // in the order in which they were refused
  bool overloaded_ = false;                      // the node has reported overload since the last round
  bool ended_ = false;
};

}  // namespace keel
