#pragma once

#include <functional>
#include <memory>

namespace keelkv {

// Runs a function on a stack of its own, so that it can pause at any depth and continue later. It runs on the thread
// that calls `run` or `resume`, and only during that call.
class Fiber {
 public:
  Fiber();  // throws std::bad_alloc
  // The function must not be paused.
  ~Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;

  // Both return when the function has ended or paused, and throw what it throws.
  void run(std::function<void()> function);
  void resume();
  // For the function. It must not pause while it throws or handles an exception, because those belong to the thread.
  void pause();

  [[nodiscard]] bool is_running() const { return state_ == State::running; }
  [[nodiscard]] bool is_paused() const { return state_ == State::paused; }

 private:
  enum class State : unsigned char { idle, running, paused, ending };
  struct Stacks;

  static void begin();
  void enter();

  std::unique_ptr<Stacks> stacks_;
  std::function<void()> function_;
  State state_ = State::idle;
};

}  // namespace keelkv
