// Keeps commands in flight, where each answer lets the next command go. For a fixed rate, see LoadMeter.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <mutex>
#include <optional>

#include "keel/replica.hpp"

namespace bench {

inline constexpr keel::CallOptions patient{.timeout = std::chrono::minutes(2)};

class Window;
// Sends one command. Its answer must reach the window, from any thread.
using Submit = std::function<void(Window&)>;
// Whether to send another command after so many.
using GoesOn = std::function<bool(std::size_t sent)>;

// A fixed number of places for commands in flight. A command that fails gives up its place.
class Window {
 public:
  explicit Window(std::size_t places) : places_(places) {}
  ~Window();
  Window(const Window&) = delete;
  Window& operator=(const Window&) = delete;

  // Returns the number of commands when all are answered, or the error of one that failed. A signal ends it early.
  keel::Result<std::size_t> keep_full(const Submit& submit, const GoesOn& goes_on);

  // `failure` is null if the command has succeeded.
  void answer(const keel::Error* failure);
  template <class T = keel::Applied>
  [[nodiscard]] keel::Completion<T> completion() {
    return [this](const keel::Result<T>& result) { answer(result ? nullptr : &result.error()); };
  }

 private:
  const std::size_t places_;
  std::size_t sent_ = 0;
  std::atomic<std::size_t> finished_answers_ = 0;  // calls of `answer` that no longer use this object

  std::mutex mutex_;  // guards this group
  std::condition_variable changed_;
  std::size_t answered_ = 0;
  std::size_t succeeded_ = 0;
  std::optional<keel::Error> failure_;
};

[[nodiscard]] GoesOn for_commands(std::size_t count);
// From now on, and for at least so many commands.
[[nodiscard]] GoesOn for_seconds(double seconds, std::size_t at_least = 1);

// Returns the number of commands. Throws std::runtime_error if one has failed, and after a signal.
std::size_t keep_in_flight(const Submit& submit, std::size_t in_flight, const GoesOn& goes_on);
// The commands per second of such a load.
double rate_of(const Submit& submit, std::size_t in_flight, double seconds);

}  // namespace bench
