// The two forms of each call of keel.h. A call is written once, as a function that takes a handle, its arguments and a
// Completion.
#pragma once

#include <exception>
#include <string>
#include <utility>
#include <vector>

#include "c/arguments.hpp"
#include "c/handles.hpp"
#include "keel/node/node.hpp"
#include "keel/port/call_options.hpp"
#include "keel/port/future.hpp"

namespace keel::c {

// Each type of result has `lend`, for a callback, and `give`, for the caller to free.
class Value : public keel_result {
 public:
  explicit Value(std::string bytes = {}, LogPosition position = {});
  explicit Value(Applied applied) : Value(std::move(applied.reply), applied.position) {}

  [[nodiscard]] keel_result* lend() noexcept;
  [[nodiscard]] keel_result* give() { return (new Value(std::move(*this)))->lend(); }

 private:
  std::string bytes_;
};

// The Completion of a C++ call: it passes on the error, or what `convert` makes of the value.
template <class From, class Done, class Convert>
auto converted(Done done, Convert convert) {
  return [done = std::move(done), convert](Result<From> result) mutable {
    if (!result) return done(std::unexpected(std::move(result).error()));
    if constexpr (std::is_void_v<From>) {
      done(convert());
    } else {
      done(convert(std::move(*result)));
    }
  };
}
template <class From, class Done>
auto as_value(Done done) {
  return converted<From>(std::move(done), [](auto... from) { return Value(std::move(from)...); });
}

// Lists in results are arrays of pointers, so that their elements can grow.
template <class T>
const T* const* point_to(const std::vector<T>& elements, std::vector<const T*>& pointers) {
  pointers.reserve(elements.size());
  for (const T& element : elements)
    pointers.push_back(&element);
  return pointers.data();
}

[[nodiscard]] CallOptions call_options(std::int64_t timeout_ms, std::uint64_t expected_term);
[[nodiscard]] CallOptions call_options_of(const keel_call_options* options);
[[nodiscard]] Duration timeout_of(const keel_call_options* options, Duration otherwise = CallOptions().timeout);
[[nodiscard]] ReadOptions read_options_of(const keel_call_options* options);

// A scope guard that marks this thread as starting a call. If an exception destroys the Completion then, the caller
// gets the error.
class Starting {
 public:
  Starting() noexcept;
  ~Starting();
  Starting(const Starting&) = delete;
  Starting& operator=(const Starting&) = delete;

  [[nodiscard]] static bool is_failing() noexcept;

 private:
  int before_;
};

// Calls the user's `done` exactly once. Small enough for a Completion to hold it without an allocation.
template <class T, class Done>
class Answer {
 public:
  Answer(Owner& owner, Done done, void* user) : thread_(owner.callback_thread()), done_(done), user_(user) {}
  Answer(Answer&& other) noexcept
      : thread_(other.thread_), done_(std::exchange(other.done_, nullptr)), user_(other.user_) {}
  Answer& operator=(Answer&&) = delete;
  ~Answer() {
    if (done_ != nullptr && !Starting::is_failing())
      (*this)(fail(ErrorCode::failed, "closed before the call had a result"));
  }

  void operator()(Result<T> result) {
    const Done done = std::exchange(done_, nullptr);
    if (done == nullptr) return;
    if (thread_ == nullptr) return tell(done, user_, result);
    thread_->post([done, user = user_, result = std::move(result)]() mutable { tell(done, user, result); });
  }

 private:
  static void tell(Done done, void* user, Result<T>& result) noexcept {
    if (result) return notify(done, user, nullptr, result->lend());
    const keel_error error = reworded_view_of(result.error());
    notify(done, user, &error, nullptr);
  }

  CallbackThread* thread_;
  Done done_;
  void* user_;
};

// Implements the `_async` form of a call.
template <class T, class Handle, class Done, class Call, class... Arguments>
[[nodiscard]] keel_error* begin_call(Handle* handle, Done done, void* user, Call call,
                                     Arguments... arguments) noexcept {
  return guarded([&] {
    Owner& owner = *required(handle, Handle::name).owner;
    const Owner::Pass pass(owner);
    owner.check_room();
    const Starting starting;
    call(*handle, arguments..., Answer<T, Done>(owner, done, user));
  });
}

// Implements the blocking form of a call. `output` may be null.
template <class T, class Handle, class Output, class Call, class... Arguments>
[[nodiscard]] keel_error* await_call(Handle* handle, Output** output, Call call, Arguments... arguments) noexcept {
  if (output != nullptr) *output = nullptr;
  return guarded([&] {
    check_may_block();
    auto [done, future] = make_future<T>();
    {
      const Owner::Pass pass(*required(handle, Handle::name).owner);
      call(*handle, arguments..., std::move(done));
    }
    T value = value_or_refuse(future.get());
    if (output != nullptr) *output = value.give();
  });
}

// Like await_call, but refuses a null `output`, because the caller must take the result.
template <class T, class Handle, class Output, class Call, class... Arguments>
[[nodiscard]] keel_error* await_output(Handle* handle, Output** output, Call call, Arguments... arguments) noexcept {
  if (output == nullptr) return guarded([] { refuse_null("the pointer for the result"); });
  return await_call<T>(handle, output, call, arguments...);
}

inline constexpr keel_result** no_result = nullptr;

}  // namespace keel::c
