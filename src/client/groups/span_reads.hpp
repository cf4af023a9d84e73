#pragma once

#include <string>
#include <utility>

#include "client/groups/key_router.hpp"
#include "client/groups/span_protocol.hpp"

namespace keel::client {

// Implements Client::Keys::read, on the router's executor. A range refuses the span as it would the routing key, so the
// router follows splits as usual.
inline void read_span(KeyRouter& router, SpanQuestion span, Request read, Duration timeout,
                      Completion<RangeAnswer> done) {
  if (auto valid = check_span(span.keys); !valid) return done(std::unexpected(std::move(valid).error()));
  add_span(read, span);
  std::string key = span.routing_key();
  router.call(std::move(key), std::move(read), timeout,
              [span = std::move(span), done = std::move(done)](const Result<Answer>& answer) mutable {
                done(range_answer_of(span, answer));
              });
}

}  // namespace keel::client
