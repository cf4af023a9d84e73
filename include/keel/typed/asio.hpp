// Lets the calls of a TypedCaller take any of Asio's completion tokens:
// `co_await bank.submit(deposit, {}, use_awaitable)`.
#pragma once

#include <utility>

#include <boost/asio/associated_executor.hpp>
#include <boost/asio/associator.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/execution/outstanding_work.hpp>
#include <boost/asio/prefer.hpp>

#include "keel/replica.hpp"
#include "keel/typed/caller.hpp"

namespace keel::detail {

// Otherwise a coroutine would go on in the host's thread, and hold up its groups.
template <class Value, class Handler>
Completion<Value> on_own_executor(Handler handler) {
  auto executor = boost::asio::prefer(boost::asio::get_associated_executor(handler),
                                      boost::asio::execution::outstanding_work.tracked);
  return [executor = std::move(executor), handler = std::move(handler)](Result<Value> result) mutable {
    const auto last_use = std::move(executor);  // releases the outstanding work, so that the loop can end
    boost::asio::dispatch(last_use, [handler = std::move(handler), result = std::move(result)]() mutable {
      std::move(handler)(std::move(result));
    });
  };
}

template <class Target, class Value, class Begin, class Token>
auto start_typed_call(TypedOperation<Target, Value> /*operation*/, Begin begin, Token&& token) {
  return boost::asio::async_initiate<Token, void(Result<Value>)>(
      [](auto handler, Begin call) {
        if constexpr (TakesOnlyCompletions<Target>) {
          call(on_own_executor<Value>(std::move(handler)));
        } else {
          call(std::move(handler));
        }
      },
      token, std::move(begin));
}

}  // namespace keel::detail

// The reply is decoded on the executor of the handler that gets it.
template <template <class, class> class Associator, class Api, class T, class Handler, class Default>
struct boost::asio::associator<Associator, keel::detail::ReplyDecoder<Api, T, Handler>, Default>
    : Associator<Handler, Default> {
  using Decoder = keel::detail::ReplyDecoder<Api, T, Handler>;
  static auto get(const Decoder& decoder) noexcept { return Associator<Handler, Default>::get(decoder.handler); }
  static auto get(const Decoder& decoder, const Default& fallback) noexcept {
    return Associator<Handler, Default>::get(decoder.handler, fallback);
  }
};
