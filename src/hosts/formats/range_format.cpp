#include "hosts/formats/range_format.hpp"

#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"

namespace keel::multi {
namespace {

static_assert(std::to_underlying(RangeTag::progress) == RangeDatabase::hot_keys);

struct StoredRangeFormat {
  using Length = std::uint32_t;

  static auto parts(wire::Of<KeyRange> auto& each) { return std::tie(each.begin, each.end); }
  static auto parts(wire::Of<RangeDatabase::Span> auto& each) { return std::tie(each.begin, each.end); }
  static auto parts(wire::Of<RangeRecord> auto& each) { return std::tie(each.since, each.space, each.range, each.cut); }
  static auto parts(wire::Of<RangeProgress> auto& each) { return std::tie(each.applied, each.bytes); }
  static auto parts(wire::Of<RangeIdentity> auto& each) { return std::tie(each.format, each.directory); }

  static bool is_valid(const KeyRange& range) { return range == no_keys() || check_range(range); }
  static bool is_valid(const RangeRecord& record) {
    return record.cut.empty() || (record.cut > record.range.begin && record.range.contains(record.cut));
  }
  static bool is_valid(const RangeDatabase::Span& span) {
    const RangeDatabase::Span data = span_of(RangeTag::data);
    return data.begin <= span.begin && span.begin < span.end && span.end <= data.end;
  }
};

enum class ReplyMark : char { reply, wrong_range, rejected };
constexpr std::size_t max_refusal_bytes = 1u << 10;

}  // namespace

std::string stored_key(RangeTag tag, std::uint64_t number, std::string_view rest) {
  std::string key;
  key.reserve(range_prefix_bytes + rest.size());
  key += std::to_underlying(tag);
  for (int shift = 56; shift >= 0; shift -= 8)
    key += static_cast<char>(number >> shift);
  key += rest;
  return key;
}

std::uint64_t number_in_key(std::string_view key) {
  if (key.size() < range_prefix_bytes) return 0;
  std::uint64_t number = 0;
  for (const char byte : key.substr(1, sizeof number))
    number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

RangeDatabase::Span span_of(RangeTag tag) {
  return {{std::to_underlying(tag)}, {static_cast<char>(std::to_underlying(tag) + 1)}};
}

// The copy of the group with the highest id has the highest number.
RangeDatabase::Span span_of(RangeTag tag, std::uint64_t number, const KeyRange& range) {
  std::string begin = stored_key(tag, number, range.begin);
  if (!range.end.empty()) return {std::move(begin), stored_key(tag, number, range.end)};
  return {std::move(begin), number + 1 == 0 ? span_of(tag).end : stored_key(tag, number + 1)};
}

template <class Value>
std::string encode_stored(const Value& value) {
  std::vector<std::byte> bytes;
  bytes.reserve(sizeof value);
  ByteWriter out(bytes);
  wire::put_field<StoredRangeFormat>(out, value);
  return std::string(as_text(bytes));
}

template <class Value>
Result<Value> decode_stored(std::string_view bytes) {
  ByteReader in(as_bytes(bytes));
  Value value;
  wire::take_field<StoredRangeFormat>(in, value);
  if (!in.ok() || in.left() != 0) return fail(ErrorCode::corrupt, "malformed record of a range");
  return value;
}

template std::string encode_stored(const RangeRecord&);
template std::string encode_stored(const RangeProgress&);
template std::string encode_stored(const RangeIdentity&);
template std::string encode_stored(const RangeDatabase::Span&);
template Result<RangeRecord> decode_stored(std::string_view);
template Result<RangeProgress> decode_stored(std::string_view);
template Result<RangeIdentity> decode_stored(std::string_view);
template Result<RangeDatabase::Span> decode_stored(std::string_view);

Reply encode_range_reply(Result<Reply> reply) {
  if (reply) return std::move(*reply) + std::to_underlying(ReplyMark::reply);
  const ReplyMark mark = reply.error().code == ErrorCode::wrong_range ? ReplyMark::wrong_range : ReplyMark::rejected;
  return reply.error().message.substr(0, max_refusal_bytes) + std::to_underlying(mark);
}

Result<Reply> decode_range_reply(Reply reply) {
  if (reply.empty()) return reply;  // the machine has not got the command
  const auto mark = static_cast<ReplyMark>(reply.back());
  reply.pop_back();
  if (mark == ReplyMark::reply) return reply;
  return fail(mark == ReplyMark::wrong_range ? ErrorCode::wrong_range : ErrorCode::rejected, std::move(reply));
}

std::string describe(const KeyRange& range) {
  if (range == no_keys()) return "that was merged";
  return fmt::format("from {} to {}", range.begin.empty() ? "the first key" : excerpt(range.begin),
                     range.end.empty() ? "the last" : "before " + excerpt(range.end));
}

Result<void> check_range(const KeyRange& range) {
  if (range.begin.size() > max_key_bytes || range.end.size() > max_key_bytes)
    return fail(ErrorCode::invalid, fmt::format("a bound of the range has more than {} bytes", max_key_bytes));
  if (!range.end.empty() && range.begin >= range.end)
    return fail(ErrorCode::invalid, fmt::format("the range {} is empty: its end must be higher", describe(range)));
  return {};
}

}  // namespace keel::multi
