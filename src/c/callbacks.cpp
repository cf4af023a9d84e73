#include "c/callbacks.hpp"

#include <stdexcept>

#include <fmt/format.h>

#include "c/errors.hpp"
#include "runtime/port/thread.hpp"

namespace keel::c {
namespace {

constinit thread_local Place this_place = Place::outside;

}  // namespace

Inside::Inside(Place place) noexcept : before_(std::exchange(this_place, place)) {}
Inside::~Inside() { this_place = before_; }
Place Inside::here() noexcept { return this_place; }

void check_may_block() {
  if (this_place != Place::callback) return;
  refuse(ErrorCode::invalid,
         "a blocking call inside a callback could wait for itself: use the asynchronous form, or another thread");
}

void throw_failure(std::string_view name, int status, const keel_buffer& buffer) {
  constexpr std::size_t longest_reason = 1000;
  if (buffer.has_failed) throw std::runtime_error(fmt::format("keel_buffer_append failed in {}", name));
  if (buffer.bytes.empty()) throw std::runtime_error(fmt::format("{} returned {}", name, status));
  throw std::runtime_error(fmt::format("{} failed: {}", name, buffer.bytes.substr(0, longest_reason)));
}

CallbackThread::CallbackThread(keel_thread* lent) {
  if (lent == nullptr) {
    thread_ = start_thread([this] { run(); });
  } else {
    loan_.emplace(*lent, "callbacks_on").thread().post([this] { run(); });
  }
}

void CallbackThread::post(Task callback) {
  std::unique_lock lock(mutex_);
  if (has_ended_) {
    lock.unlock();
    return callback();
  }
  queue_.push_back(std::move(callback));
  ++waiting_;
  changed_.notify_one();
}

void CallbackThread::finish() {
  {
    const std::scoped_lock lock(mutex_);
    is_finishing_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
  loan_.reset();
}

void CallbackThread::run() {
  std::deque<Task> round;
  while (true) {
    {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return is_finishing_ || !queue_.empty(); });
      has_ended_ = queue_.empty();
      if (has_ended_) return;
      round.swap(queue_);
    }
    for (; !round.empty(); round.pop_front(), --waiting_)
      round.front()();
  }
}

extern "C" int keel_in_callback() { return this_place == Place::callback ? 1 : 0; }

extern "C" int keel_buffer_append(keel_buffer* buffer, const void* data, size_t size) {
  if (buffer == nullptr) return -1;
  try {
    if (size > 0 && data == nullptr) buffer->has_failed = true;
    if (size > 0 && data != nullptr) buffer->bytes.append(static_cast<const char*>(data), size);
  } catch (const std::exception&) {
    buffer->has_failed = true;
  }
  return buffer->has_failed ? -1 : 0;
}

}  // namespace keel::c
