// Lets the calls of a TypedCaller take any of Asio's completion tokens: `co_await bank.submit(deposit, {}, use_awaitable)`.
//
// GCC 12 destroys an aggregate twice if it is a temporary in a co_await expression. Store the command in a variable first.
#pragma once

#include <utility>

#include <boost/asio/associator.hpp>
#include <boost/asio/async_result.hpp>

#include "keel/replica.hpp"
#include "keel/typed/caller.hpp"

namespace keel::detail {

template <class Api, class T, class Begin, class Token>
auto start_typed_call(TypedOperation<Api, T> /*operation*/, Begin begin, Token&& token) {
  return boost::asio::async_initiate<Token, void(Result<typename Api::template ResultOf<T>>)>(
      []<class Handler>(Handler handler, Begin call) { call(ReplyDecoder<Api, T, Handler>{std::move(handler)}); },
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
