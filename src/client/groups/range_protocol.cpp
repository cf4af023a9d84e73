#include "client/groups/range_protocol.hpp"

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"

namespace keel::client {
namespace {

struct RangeFormat {
  using Length = std::uint32_t;

  static auto parts(wire::Of<RangeQuestion> auto& each) { return std::tie(each.needs_fresh, each.key); }
  static auto parts(wire::Of<FoundRange> auto& each) { return std::tie(each.group, each.begin, each.end); }
  static auto parts(wire::Of<NameQuestion> auto& each) {
    return std::tie(each.wants_all, each.name, each.keys.begin, each.keys.end);
  }
  static auto parts(wire::Of<PlaceInLog> auto& each) { return std::tie(each.group, each.next); }
  static auto parts(wire::Of<MergeFacts> auto& each) {
    return std::tie(each.first, each.keys.begin, each.keys.end, each.ancestors, each.is_known);
  }
  static bool is_valid(const FoundRange& each) {
    return each.group != GroupId() && (each.end.empty() || each.begin < each.end);
  }
};

std::string encode_range_body(const auto& body) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  wire::put_field<RangeFormat>(out, body);
  return std::string(as_text(bytes));
}

template <class Body>
Result<Body> decode_range_body(std::string_view text) {
  ByteReader in(as_bytes(text));
  Body body;
  wire::take_field<RangeFormat>(in, body);
  if (!in.ok() || in.left() != 0) return fail(ErrorCode::corrupt, "malformed message about ranges");
  return body;
}

}  // namespace

std::string encode_body(const MergeQuestion& question) { return encode_range_body(question); }
std::string encode_body(const MergeAnswer& answer) { return encode_range_body(answer); }
std::string encode_body(const NameQuestion& question) { return encode_range_body(question); }
std::string encode_body(const NamedGroups& groups) { return encode_range_body(groups); }
std::string encode_body(const RangeQuestion& question) { return encode_range_body(question); }
std::string encode_body(const FoundRanges& ranges) { return encode_range_body(ranges); }

Result<RangeQuestion> decode_range_question(std::string_view body) { return decode_range_body<RangeQuestion>(body); }
Result<FoundRanges> decode_found_ranges(std::string_view body) { return decode_range_body<FoundRanges>(body); }
Result<NameQuestion> decode_name_question(std::string_view body) { return decode_range_body<NameQuestion>(body); }
Result<NamedGroups> decode_named_groups(std::string_view body) { return decode_range_body<NamedGroups>(body); }
Result<MergeQuestion> decode_merge_question(std::string_view body) { return decode_range_body<MergeQuestion>(body); }
Result<MergeAnswer> decode_merge_answer(std::string_view body) { return decode_range_body<MergeAnswer>(body); }

}  // namespace keel::client
