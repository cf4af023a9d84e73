#include "keel-bench/load.hpp"

#include <thread>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel-bench/stats.hpp"

namespace bench {

// The last answer may still be notifying. After an exception of `submit`, commands may even be in flight.
Window::~Window() {
  while (finished_answers_ < sent_)
    std::this_thread::yield();
}

keel::Result<std::size_t> Window::keep_full(const Submit& submit, const GoesOn& goes_on) {
  std::size_t seen = 0;
  for (std::size_t limit = places_;;) {
    for (; sent_ < limit && goes_on(sent_); ++sent_)
      submit(*this);
    if (seen == sent_) break;
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return answered_ > seen; });
    seen = answered_;
    if (check_interrupt()) limit = places_ + succeeded_;
  }
  if (failure_) return std::unexpected(*failure_);
  return sent_;
}

// Notifies without the lock. Otherwise the submitting thread could wake up only to wait for it.
void Window::answer(const keel::Error* failure) {
  {
    const std::scoped_lock lock(mutex_);
    ++answered_;
    if (failure == nullptr) ++succeeded_;
    if (failure != nullptr) failure_ = *failure;
  }
  changed_.notify_one();
  ++finished_answers_;
}

GoesOn for_commands(std::size_t count) {
  return [count](std::size_t sent) { return sent < count; };
}

GoesOn for_seconds(double seconds, std::size_t at_least) {
  return [=, began = std::chrono::steady_clock::now()](std::size_t sent) {
    return sent < at_least || seconds_since(began) < seconds;
  };
}

std::size_t keep_in_flight(const Submit& submit, std::size_t in_flight, const GoesOn& goes_on) {
  const std::size_t commands = value_or_throw(Window(in_flight).keep_full(submit, goes_on));
  value_or_throw(check_interrupt());
  return commands;
}

double rate_of(const Submit& submit, std::size_t in_flight, double seconds) {
  const auto began = std::chrono::steady_clock::now();
  const std::size_t commands = keep_in_flight(submit, in_flight, for_seconds(seconds));
  return static_cast<double>(commands) / seconds_since(began);
}

}  // namespace bench
