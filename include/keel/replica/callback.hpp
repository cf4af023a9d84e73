// How a Replica takes a plain callback without Asio's headers.
#pragma once

#include <cstddef>
#include <memory>
#include <type_traits>
#include <utility>

#include "keel/port/completion.hpp"

// A program that uses Boost must use Keel's version, because the linker merges the inline functions of both.
#if defined(BOOST_VERSION) && __has_include("keel/asio/boost_version.hpp")
#include "keel/asio/boost_version.hpp"
#endif

namespace keel {

// Refers to the event loop of a replica. keel/replica.hpp defines it.
struct ReplicaLoop;

// Returns a function that posts one task to `loop`, which does not run out of work until then.
[[nodiscard]] Completion<Task> post_later(const ReplicaLoop& loop);

namespace detail {

// Argument-dependent lookup finds `get_associated_executor` only for Asio's own types.
template <class Token>
concept NeedsAsio = requires { typename std::decay_t<Token>::executor_type; } ||
                    requires(Token& token) { get_associated_executor(token); };

// Selects an overload of `is_customized`. keel/replica.hpp adds one that asks Asio's traits.
template <class Callback, class T>
struct Customization {};
std::false_type is_customized(const auto& customization);

// A callback that only needs to be called on the replica's thread.
template <class Token, class T>
concept PlainCallback = !NeedsAsio<Token> && std::is_constructible_v<Completion<T>, Token> &&
                        std::is_invocable_v<std::decay_t<Token>, Result<T>> &&
                        !decltype(is_customized(Customization<std::decay_t<Token>, T>()))::value;

// An empty function is not called.
template <class T, class Token>
Completion<T> callback_of(Token&& token) {
  std::decay_t<Token> callback = std::forward<Token>(token);
  if constexpr (std::is_constructible_v<decltype(callback), std::nullptr_t> &&
                std::is_constructible_v<bool, decltype(callback)>) {
    if (!callback) return [](const Result<T>&) {};
  }
  return callback;
}

}  // namespace detail

// Calls `begin` with a completion that posts the callback to `loop`. An empty function is not called.
// keel/replica.hpp adds a better match for all of Asio's tokens. It must do the same for a plain callback, because one
// program may use both headers.
template <class T, class Loop, class Target, class Begin, class Token>
void start_replica_call(const Loop& loop, std::shared_ptr<Target> target, Begin begin, Token&& token) {
  using Callback = std::decay_t<Token>;
  static_assert(!detail::NeedsAsio<Token> && std::is_invocable_v<Callback, Result<T>>,
                "a callback must take the call's Result; for Asio's tokens and executors, include <keel/replica.hpp>");
  Callback callback = std::forward<Token>(token);
  if constexpr (std::is_constructible_v<Callback, std::nullptr_t> && std::is_constructible_v<bool, Callback>) {
    if (!callback) return begin(*target, [](const Result<T>&) {});
  }
  begin(*target, [post = post_later(loop), callback = std::move(callback)](Result<T> result) mutable {
    post(Task([callback = std::move(callback), result = std::move(result)]() mutable {
      std::move(callback)(std::move(result));
    }));
  });
}

}  // namespace keel
