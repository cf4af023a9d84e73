#include "client/groups/span_protocol.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"

namespace keel::client {
namespace {

struct SpanFormat {
  using Length = std::uint32_t;

  static auto parts(wire::Of<SpanQuestion> auto& each) {
    return std::tie(each.keys.begin, each.keys.end, each.reverse);
  }
  static auto parts(wire::Of<SpanAnswer> auto& each) { return std::tie(each.keys.begin, each.keys.end, each.text); }
};

std::string encode_span_body(const auto& body) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  wire::put_field<SpanFormat>(out, body);
  return std::string(as_text(bytes));
}

template <class Body>
Result<Body> decode_span_body(std::string_view text) {
  ByteReader in(as_bytes(text));
  Body body;
  wire::take_field<SpanFormat>(in, body);
  if (!in.ok() || in.left() != 0 || body.keys.is_empty())
    return fail(ErrorCode::corrupt, "malformed message about a span of keys");
  return body;
}

}  // namespace

// No bound of a range is longer than `max_key_bytes`. So no range begins between `end` and the last such key before it.
std::string SpanQuestion::routing_key() const {
  if (!reverse) return keys.begin;
  std::string key = keys.end;
  if (key.size() > max_key_bytes) return key.substr(0, max_key_bytes);
  if (key.ends_with('\0')) return key.substr(0, key.size() - 1);
  if (!key.empty()) key.back() = static_cast<char>(static_cast<unsigned char>(key.back()) - 1);
  key.resize(max_key_bytes, '\xff');
  return key;
}

Result<void> check_span(const KeyRange& keys) {
  if (!keys.is_empty()) return {};
  return fail(ErrorCode::invalid,
              fmt::format("there is no key from '{}' to before '{}': the end must be higher, or empty",
                          excerpt(keys.begin), excerpt(keys.end)));
}

void add_span(Request& read, const SpanQuestion& question) {
  const std::string span = encode_body(question);
  read.body += span;
  read.sequence = span.size();
}

std::string_view text_in(const Request& request) {
  const bool may_have_span = request.kind == RequestKind::read && request.group != GroupId();
  const std::size_t span = may_have_span ? std::min<std::uint64_t>(request.sequence, request.body.size()) : 0;
  return std::string_view(request.body).substr(0, request.body.size() - span);
}

std::string_view span_in(const Request& request) {
  return std::string_view(request.body).substr(text_in(request).size());
}

Result<RangeAnswer> range_answer_of(const SpanQuestion& question, const Result<Answer>& answer) {
  if (!answer) return std::unexpected(answer.error());
  KEEL_ASSIGN(auto part, decode_span_answer(answer->body));
  const KeyRange& all = question.keys;
  const bool is_next = question.reverse ? part.keys.end == all.end : part.keys.begin == all.begin;
  if (!is_next || part.keys.intersection(all) != part.keys)
    return fail(ErrorCode::corrupt, "a server has answered for other keys than it was asked for");
  RangeAnswer result{std::move(part.text), part.keys};
  if (part.keys != all)
    result.rest = question.reverse ? KeyRange{all.begin, part.keys.begin} : KeyRange{part.keys.end, all.end};
  return result;
}

std::string encode_body(const SpanQuestion& question) { return encode_span_body(question); }
std::string encode_body(const SpanAnswer& answer) { return encode_span_body(answer); }

Result<SpanQuestion> decode_span_question(std::string_view body) { return decode_span_body<SpanQuestion>(body); }
Result<SpanAnswer> decode_span_answer(std::string_view body) { return decode_span_body<SpanAnswer>(body); }

}  // namespace keel::client
