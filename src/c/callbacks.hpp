// How the library calls the user's functions.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "c/lent_thread.hpp"
#include "keel/keel.h"
#include "keel/port/completion.hpp"

struct keel_buffer {
  std::string bytes;
  bool has_failed = false;
};

namespace keel::c {

// What the user's code on this thread is doing.
enum class Place : std::uint8_t {
  outside,
  task,      // may block, but not wait for a replica to close
  callback,  // may not block
};

// A scope guard that sets the calling thread's Place.
class Inside {
 public:
  explicit Inside(Place place) noexcept;
  ~Inside();
  Inside(const Inside&) = delete;
  Inside& operator=(const Inside&) = delete;

  [[nodiscard]] static Place here() noexcept;

 private:
  Place before_;
};

// Throws a Refusal inside a callback.
void check_may_block();

// Calls a user's function that returns nothing. The function may be written in C++. Its exceptions are dropped, because
// no caller could handle them.
template <class... Parameters, class... Arguments>
void notify(void (*function)(Parameters...), Arguments... arguments) noexcept {
  const Inside inside(Place::callback);
  try {
    if (function != nullptr) function(arguments...);
  } catch (...) {  // NOLINT(bugprone-empty-catch)
  }
}

[[noreturn]] void throw_failure(std::string_view name, int status, const keel_buffer& buffer);

// Calls a function that fills a buffer. If it fails, throws what a state machine in C++ would.
template <class Function, class... Arguments>
std::string bytes_from(std::string_view name, Function* function, Arguments... arguments) {
  const Inside inside(Place::callback);
  keel_buffer buffer;
  const int status = function(arguments..., &buffer);
  if (status != 0 || buffer.has_failed) throw_failure(name, status, buffer);
  return std::move(buffer.bytes);
}

// Runs callbacks in order, so that slow ones do not hold up an event loop.
class CallbackThread {
 public:
  // Starts a thread, unless `lent` is one.
  explicit CallbackThread(keel_thread* lent);
  ~CallbackThread() { finish(); }
  CallbackThread(const CallbackThread&) = delete;
  CallbackThread& operator=(const CallbackThread&) = delete;

  // Any thread may call this. `callback` must not throw. After `finish`, the callback runs at once.
  void post(Task callback);
  // The number of posted callbacks that have not returned yet.
  [[nodiscard]] std::size_t waiting() const { return waiting_; }
  // Runs what is left, and ends the thread.
  void finish();

 private:
  void run();

  std::mutex mutex_;  // guards `queue_` and the two flags
  std::condition_variable changed_;
  std::deque<Task> queue_;
  bool is_finishing_ = false;
  bool has_ended_ = false;

  std::atomic<std::size_t> waiting_ = 0;
  std::optional<Loan> loan_;
  std::thread thread_;
};

}  // namespace keel::c
