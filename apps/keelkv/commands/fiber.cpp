#include "keelkv/commands/fiber.hpp"

#include <sys/mman.h>
#include <ucontext.h>

#include <cstddef>
#include <exception>
#include <new>
#include <utility>

#include "core/base/assert.hpp"

#ifdef __has_feature
#define KEELKV_HAS_FEATURE(name) __has_feature(name)
#else
#define KEELKV_HAS_FEATURE(name) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || KEELKV_HAS_FEATURE(address_sanitizer)
#define KEELKV_ASAN
#include <sanitizer/asan_interface.h>
#endif
#if defined(__SANITIZE_THREAD__) || KEELKV_HAS_FEATURE(thread_sanitizer)
#define KEELKV_TSAN
#include <sanitizer/tsan_interface.h>
#endif

namespace keelkv {

namespace {

// The deepest nesting that scripts are allowed needs 512 KiB, and several times that with a sanitizer. Only the pages
// that are used take memory.
constexpr std::size_t fiber_stack_bytes = 8u << 20;
constexpr std::size_t fiber_guard_bytes = 64u << 10;  // whole pages on every processor

// makecontext cannot pass a pointer.
thread_local Fiber* beginning_fiber = nullptr;

// The fiber, or its caller.
struct FiberSide {
  ucontext_t context{};
  // Sanitizers must be told of each switch.
  const void* bottom = nullptr;
  std::size_t size = 0;
  void* fake_stack = nullptr;
  void* thread = nullptr;
  bool is_left_for_good = false;
};

void arrive_on_stack([[maybe_unused]] FiberSide& here, [[maybe_unused]] FiberSide& from) {
#ifdef KEELKV_ASAN
  __sanitizer_finish_switch_fiber(here.fake_stack, &from.bottom, &from.size);
#endif
}

// Returns when `to` switches back. ASan would print a warning for swapcontext.
[[gnu::noinline]] void switch_stack(FiberSide& from, FiberSide& to) {
  volatile bool is_back = false;
  getcontext(&from.context);
  if (is_back) return arrive_on_stack(from, to);
  is_back = true;
#ifdef KEELKV_ASAN
  __sanitizer_start_switch_fiber(from.is_left_for_good ? nullptr : &from.fake_stack, to.bottom, to.size);
#endif
#ifdef KEELKV_TSAN
  from.thread = __tsan_get_current_fiber();
  __tsan_switch_to_fiber(to.thread, 0);
#endif
  setcontext(&to.context);
}

[[gnu::noinline]] void prepare_stack(FiberSide& side, std::byte* bottom, void (*function)()) {
  getcontext(&side.context);
  side.bottom = side.context.uc_stack.ss_sp = bottom;
  side.size = side.context.uc_stack.ss_size = fiber_stack_bytes;
  side.context.uc_link = nullptr;
  makecontext(&side.context, function, 0);
#ifdef KEELKV_TSAN
  side.thread = __tsan_create_fiber(0);
#endif
}

}  // namespace

struct Fiber::Stacks {
  static constexpr std::size_t mapped = fiber_guard_bytes + fiber_stack_bytes;

  void* memory = mmap(nullptr, mapped, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  FiberSide own;
  FiberSide caller;
  std::exception_ptr thrown;
};

// The stack is entered once now, so that every later switch is alike.
Fiber::Fiber() : stacks_(std::make_unique<Stacks>()) {
  if (stacks_->memory == MAP_FAILED) throw std::bad_alloc();
  std::byte* const bottom = static_cast<std::byte*>(stacks_->memory) + fiber_guard_bytes;
  if (mprotect(bottom, fiber_stack_bytes, PROT_READ | PROT_WRITE) != 0) {
    munmap(stacks_->memory, Stacks::mapped);
    throw std::bad_alloc();
  }
  prepare_stack(stacks_->own, bottom, begin);
  beginning_fiber = this;
  switch_stack(stacks_->caller, stacks_->own);
}

Fiber::~Fiber() {
  state_ = State::ending;
  switch_stack(stacks_->caller, stacks_->own);
#ifdef KEELKV_ASAN
  __asan_unpoison_memory_region(stacks_->own.bottom, stacks_->own.size);
#endif
#ifdef KEELKV_TSAN
  __tsan_destroy_fiber(stacks_->own.thread);
#endif
  munmap(stacks_->memory, Stacks::mapped);
}

// Never returns.
void Fiber::begin() {
  Fiber& fiber = *std::exchange(beginning_fiber, nullptr);
  Stacks& stacks = *fiber.stacks_;
  arrive_on_stack(stacks.own, stacks.caller);
  for (;;) {
    switch_stack(stacks.own, stacks.caller);
    stacks.own.is_left_for_good = fiber.state_ == State::ending;
    if (stacks.own.is_left_for_good) continue;
    try {
      fiber.function_();
    } catch (...) {
      stacks.thrown = std::current_exception();
    }
    fiber.state_ = State::idle;
  }
}

void Fiber::run(std::function<void()> function) {
  KEEL_ASSERT(state_ == State::idle, "a fiber runs one function at a time");
  function_ = std::move(function);
  enter();
}

void Fiber::resume() {
  KEEL_ASSERT(is_paused(), "only a paused fiber is resumed");
  enter();
}

void Fiber::enter() {
  state_ = State::running;
  switch_stack(stacks_->caller, stacks_->own);
  if (stacks_->thrown) std::rethrow_exception(std::exchange(stacks_->thrown, nullptr));
}

void Fiber::pause() {
  KEEL_ASSERT(is_running(), "only its own function pauses a fiber");
  state_ = State::paused;
  switch_stack(stacks_->own, stacks_->caller);
}

}  // namespace keelkv
