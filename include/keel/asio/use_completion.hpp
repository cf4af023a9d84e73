#pragma once

#include <memory>
#include <type_traits>
#include <utility>

#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/execution/outstanding_work.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>

#include "keel/asio/executor.hpp"
#include "keel/port/completion.hpp"

namespace keel {

// Wraps an Asio handler as a Completion. The handler is posted to its associated executor (a coroutine's, for example),
// or to `loop` if it has none. An empty function is not called.
template <class T, class Handler>
Completion<T> completion_of(const boost::asio::io_context::executor_type& loop, Handler handler) {
  if constexpr (std::is_constructible_v<Handler, std::nullptr_t> && std::is_constructible_v<bool, Handler>) {
    if (!handler) return [](const Result<T>&) {};
  }
  auto target = boost::asio::prefer(boost::asio::get_associated_executor(handler, loop),
                                    boost::asio::execution::outstanding_work.tracked);
  return [target = std::move(target), handler = std::move(handler)](Result<T>&& result) mutable {
    const auto last_use = std::move(target);  // releases the outstanding work, so that the loop can end
    boost::asio::post(last_use, [handler = std::move(handler), result = std::move(result)]() mutable {
      std::move(handler)(std::move(result));
    });
  };
}

// Turns any Keel call that takes a Completion<T> into an Asio asynchronous operation with the signature
// void(Result<T>), for callbacks, futures and coroutines.
//
//   const auto submit = [&](Completion<Applied> done) { node.submit(command, {}, std::move(done)); };
//   Result<Applied> applied = co_await use_completion<Applied>(executor, submit, boost::asio::use_awaitable);
//
// `call` uses objects that live on `executor` and is invoked immediately, so call this function there too. The handler
// is always posted (see `completion_of`), even if `call` completes immediately.
template <class T, class Call, class Token>
auto use_completion(AsioExecutor& executor, Call&& call, Token&& token) {
  const auto loop = executor.context().get_executor();
  return boost::asio::async_initiate<Token, void(Result<T>)>(
      [loop](auto handler, auto start) { start(completion_of<T>(loop, std::move(handler))); }, token,
      std::forward<Call>(call));
}

// The same for an object that users may move, such as a Replica: Asio may start the operation later (co_await does). So
// the operation holds `target`, what `begin` is called with.
template <class T, class Target, class Begin, class Token>
auto start_call(const boost::asio::io_context::executor_type& loop, std::shared_ptr<Target> target, Begin begin,
                Token&& token) {
  return boost::asio::async_initiate<Token, void(Result<T>)>(
      [loop, target = std::move(target)](auto handler, Begin call) {
        call(*target, completion_of<T>(loop, std::move(handler)));
      },
      token, std::move(begin));
}

}  // namespace keel
