#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "runtime/net/worker.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel {

// A value from files, which are read again every second. Polling by name notices every way of replacing them, also a
// symbolic link that is swapped. A new value or an error counts only when two reads in a row agree, because files may
// be half written.
template <class Value>
class Reloaded {
 public:
  static constexpr Duration interval = std::chrono::seconds(1);
  static constexpr Duration reread_delay = std::chrono::milliseconds(100);
  static constexpr Duration error_report_interval = std::chrono::minutes(1);

  struct Parts {
    Executor& executor;
    net::Worker& worker;
    // Runs on the worker. For the same files it must return a value equal to `known`.
    std::function<Result<Value>(const Value& known, WallTime now)> read;
    std::function<void()> changed = [] {};
    std::function<void(const Error&)> failed;  // the old value stays
    // Called with the value whenever two reads agree, and may amend the value for the next read. An error of `offer`
    // counts as an error of `read`.
    std::function<Result<void>(Value&)> offer = [](Value&) { return Result<void>(); };
  };

  Reloaded(Parts parts, Value first) : parts_(std::move(parts)), value_(first), seen_(std::move(first)) {
    wait(interval);
  }

  [[nodiscard]] const Value& get() const { return value_; }
  [[nodiscard]] bool is_failing() const { return failure_.has_value(); }
  void stop() {
    timer_.cancel();
    ticket_.reset();
  }

 private:
  void wait(Duration time) {
    timer_.after(time, [this] {
      ticket_ = parts_.worker.compute(
          "files",
          [read = parts_.read, known = seen_.value_or(value_), now = parts_.executor.wall_now()] {
            return read(known, now);
          },
          [this](Result<Value> result) { take(std::move(result)); });
    });
  }

  void take(Result<Value> result) {
    const bool is_stable = result ? seen_ && *seen_ == *result : !seen_;
    seen_ = std::move(result);
    wait(is_stable ? interval : reread_delay);
    if (!is_stable) return;
    if (!seen_) return complain(seen_.error());
    if (const auto taken = parts_.offer(*seen_); !taken) return complain(taken.error());
    failure_.reset();
    if (std::exchange(value_, *seen_) != value_) parts_.changed();
  }

  void complain(const Error& why) {
    const Instant now = parts_.executor.now();
    if (failure_ && (*failure_ == why || now < complained_at_ + error_report_interval)) return;
    failure_ = why;
    complained_at_ = now;
    parts_.failed(why);
  }

  const Parts parts_;
  Value value_;
  Result<Value> seen_;            // the result of the last read
  std::optional<Error> failure_;  // the last reported error, while the files are bad
  Instant complained_at_;
  ScopedTimer timer_{parts_.executor};
  net::Worker::Ticket ticket_;
};

}  // namespace keel
