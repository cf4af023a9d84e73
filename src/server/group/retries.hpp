#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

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

 private:
  friend class Retries;
  std::uint64_t place_ = 0;  // among the waiting calls; 0 before the first refusal
};

// Calls that wait for a leader, or for an overloaded node. They are retried every few milliseconds until their
// deadline.
class Retries {
 public:
  // The pause between two rounds starts at `first_pause`, and doubles up to `interval`.
  static constexpr Duration first_pause = std::chrono::milliseconds(2);
  static constexpr Duration interval = std::chrono::milliseconds(20);
  // Calls retried per round while the node refuses them all, or is overloaded, so that thousands are not retried in vain.
  static constexpr std::size_t few = 16;
  // Unless the node is overloaded, all are retried this often, in case the first few are refused for reasons of their own.
  static constexpr Duration full_interval = std::chrono::seconds(1);

  explicit Retries(Executor& executor) : executor_(executor) {}

  void add(std::unique_ptr<Retry> call, bool overloaded);
  // Answers all waiting calls, and immediately every call that is added later.
  void end();

 private:
  void arm();
  void round();
  void end_expired();

  Executor& executor_;
  ScopedTimer timer_{executor_};
  Instant due_ = Instant::min();                             // the time for which the latest round was scheduled
  Duration pause_ = first_pause;                             // the pause before the latest round
  std::map<std::uint64_t, std::unique_ptr<Retry>> waiting_;  // by their places
  std::uint64_t last_place_ = 0;
  Instant all_tried_at_{};
  Instant first_deadline_ = Instant::max();  // no waiting call has an earlier one
  std::size_t may_be_refused_ = 0;           // the calls of the last round, less the refusals since
  bool overloaded_ = false;                  // the node has reported overload since the last round
  bool ended_ = false;
};

}  // namespace keel
