#include "c/handles.hpp"

#include <pthread.h>

#include <fmt/format.h>

#include "c/errors.hpp"
#include "keel/port/event_log.hpp"
#include "runtime/port/thread.hpp"

namespace keel::c {
namespace {

constexpr std::size_t max_waiting_results = 1u << 16;
constexpr std::size_t max_waiting_lines = 10'000;

// Saves each call a system call, in a process that is not the child of a fork.
constinit bool is_forked_child = false;
[[maybe_unused]] const int child_handler = ::pthread_atfork(nullptr, nullptr, [] { is_forked_child = true; });

}  // namespace

Owner::Owner(std::string_view name, const Hooks& hooks) : name_(name), hooks_(hooks) {
  if (hooks.has_thread || hooks.lent_thread != nullptr) thread_.emplace(hooks.lent_thread);
}

Owner::Pass::Pass(Owner& owner) : owner_(owner) {
  if (is_forked_child && !owner.home_.is_here()) {
    refuse(ErrorCode::invalid,
           fmt::format("this {} belongs to the parent process: open another one after a fork", owner.name_));
  }
  if (!owner.enter()) refuse(ErrorCode::stopping, fmt::format("this {} is closed", owner.name_));
}

bool Owner::enter() noexcept {
  for (std::size_t passes = passes_; passes < closed_mark;) {
    if (passes_.compare_exchange_weak(passes, passes + 1)) return true;
  }
  return false;
}

// The last caller to leave must not touch the owner after `close` has seen the count drop.
void Owner::leave() noexcept {
  for (std::size_t passes = passes_; passes < closed_mark;) {
    if (passes_.compare_exchange_weak(passes, passes - 1)) return;
  }
  const std::scoped_lock lock(mutex_);
  --passes_;
  left_.notify_all();
}

void Owner::check_room() const {
  if (!thread_ || thread_->waiting() < max_waiting_results) return;
  refuse(ErrorCode::overloaded,
         fmt::format("{} results wait for their callbacks: a callback is slow or stuck", max_waiting_results));
}

void Owner::drop(const std::weak_ptr<void>& part) noexcept {
  if (!enter()) return;
  if (const std::shared_ptr<void> last = part.lock()) {  // `last` destroys the part after the mutex is released
    const std::scoped_lock lock(mutex_);
    parts_.erase(last.get());
    early_parts_.erase(last.get());
  }
  leave();
}

void Owner::release(Parts& parts) {
  Parts released;  // destroyed unlocked
  const std::scoped_lock lock(mutex_);
  released.swap(parts);
}

void Owner::close() {
  if (!home_.is_here()) return;
  if (Inside::here() != Place::outside) {
    refuse(ErrorCode::invalid,
           fmt::format("closing a {} inside a callback or a task could wait for itself: use another thread", name_));
  }
  const std::scoped_lock closing(closing_);
  if (is_closed()) return;
  release(early_parts_);
  stop();
  std::unique_lock lock(mutex_);
  passes_ += closed_mark;
  left_.wait(lock, [this] { return passes_ == closed_mark; });
  lock.unlock();
  release(early_parts_);
  release(parts_);
  destroy();
  if (thread_) thread_->finish();
  notify(hooks_.closed, hooks_.user);
}

void Owner::abandon(std::shared_ptr<Owner> owner) noexcept {
  // The holder is leaked if there is no thread or no memory to close with: the owner's threads still use the owner.
  keel_error_free(guarded([&] {
    const bool is_inherited = !owner->home_.is_here();
    if (!is_inherited && Inside::here() == Place::outside) return owner->close();
    auto* holder = std::make_unique<std::shared_ptr<Owner>>(std::move(owner)).release();
    if (is_inherited) return;  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): its threads are in the parent
    start_thread([holder] {
      abandon(std::move(*holder));
      delete holder;
    }).detach();
  }));
}

void Owner::log(LogLevel level, LogSubject subject, std::string_view text) {
  static_assert(static_cast<int>(LogLevel::error) == KEEL_LOG_ERROR);
  const auto write = [this, subject](LogLevel at, std::string line) {
    use_c_names(line);
    // The subject's name is a literal, so it is null-terminated.
    notify(hooks_.log, hooks_.user, static_cast<int>(at), to_string(subject).data(), line.c_str());
  };
  if (!thread_) return write(level, std::string(text));
  if (waiting_lines_ >= max_waiting_lines) {
    ++dropped_lines_;
    return;
  }
  ++waiting_lines_;
  thread_->post([this, write, level, line = std::string(text)] {
    write(level, line);
    if (--waiting_lines_ > 0 || dropped_lines_ == 0) return;
    keel_error_free(guarded([&] {
      write(LogLevel::warn, fmt::format("dropped {} lines: the log callback is too slow", dropped_lines_.exchange(0)));
    }));
  });
}

}  // namespace keel::c
