// What clients and hosts say about spans of keys: docs/internals/formats.md.
//
// Reads and consumers have no other use for Request::sequence, so a client sets it to extend such a request.
#pragma once

#include <string>
#include <string_view>

#include "client/protocol.hpp"
#include "keel/base/key_range.hpp"
#include "keel/client/range_answer.hpp"

namespace keel::client {

inline constexpr LogPosition extended_answer{Term(), Index(1)};  // clients of 0.6 check this position
[[nodiscard]] inline bool is_extended(const Request& request) { return request.sequence != 0; }

// The keys that a read is for.
struct SpanQuestion {
  KeyRange keys;
  bool reverse = false;

  // The read goes to the range that has this key.
  [[nodiscard]] std::string routing_key() const;
  bool operator==(const SpanQuestion&) const = default;
};

struct SpanAnswer {
  KeyRange keys;
  std::string text;

  bool operator==(const SpanAnswer&) const = default;
};

// Error: `invalid`.
[[nodiscard]] Result<void> check_span(const KeyRange& keys);
// Puts the question after the query.
void add_span(Request& read, const SpanQuestion& question);
// The part of a request's body that the application gets, in `authorize` and in `answer` alike, and the rest.
[[nodiscard]] std::string_view text_in(const Request& request);
[[nodiscard]] std::string_view span_in(const Request& request);
// Errors: that of `answer`, `wrong_version`, `corrupt`.
[[nodiscard]] Result<RangeAnswer> range_answer_of(const SpanQuestion& question, const Result<Answer>& answer);

[[nodiscard]] std::string encode_body(const SpanQuestion& question);
[[nodiscard]] std::string encode_body(const SpanAnswer& answer);
// Error: `corrupt`.
[[nodiscard]] Result<SpanQuestion> decode_span_question(std::string_view body);
[[nodiscard]] Result<SpanAnswer> decode_span_answer(std::string_view body);

}  // namespace keel::client
