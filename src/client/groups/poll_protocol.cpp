#include "client/groups/poll_protocol.hpp"

#include <algorithm>
#include <tuple>

#include "client/follow_protocol.hpp"
#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"

namespace keel::client {
namespace {

struct PollFormat {
  using Length = std::uint32_t;

  static auto parts(wire::Of<PolledRange> auto& each) { return std::tie(each.group, each.from, each.needs_answer); }
  static auto parts(wire::Of<Poll> auto& each) {
    return std::tie(each.consumer, each.max_bytes, each.wait, each.ranges);
  }
  static auto parts(wire::Of<RangeNews> auto& each) {
    return std::tie(each.group, each.from, each.leader, each.has_failed, each.code, each.body);
  }
  static bool is_valid(const Poll& each) {
    return !each.ranges.empty() && each.ranges.front().group != GroupId() &&
           std::ranges::is_sorted(each.ranges, {}, &PolledRange::group);
  }
};

std::string encode_poll_body(const auto& body) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  wire::put_field<PollFormat>(out, body);
  return std::string(as_text(bytes));
}

template <class Body>
Result<Body> decode_poll_body(std::string_view text) {
  ByteReader in(as_bytes(text));
  Body body;
  wire::take_field<PollFormat>(in, body);
  if (!in.ok() || in.left() != 0) return fail(ErrorCode::corrupt, "malformed message about following many ranges");
  return body;
}

}  // namespace

Request request_for(const Poll& poll, std::uint64_t turn) {
  return {.kind = RequestKind::follow,
          .sequence = sequence_of_polls,
          .body = encode_body(FollowRequest{.from = after_every_log, .max_bytes = 1, .name = encode_body(poll)}),
          .group = poll.ranges.at(turn % poll.ranges.size()).group};
}

Result<Poll> poll_in(const Request& request) {
  KEEL_ASSIGN(const auto outer, decode_follow_request(request.body));
  return decode_poll(outer.name);
}

std::string encode_body(const Poll& poll) { return encode_poll_body(poll); }
std::string encode_body(const PollAnswer& answer) { return encode_poll_body(answer); }

Result<Poll> decode_poll(std::string_view text) { return decode_poll_body<Poll>(text); }
Result<PollAnswer> decode_poll_answer(std::string_view body) { return decode_poll_body<PollAnswer>(body); }

}  // namespace keel::client
