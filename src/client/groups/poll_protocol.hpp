// What a consumer of keys asks a host about many ranges at once: docs/internals/formats.md.
//
// A poll is a follow request for one of its ranges, whose name field has the question.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/protocol.hpp"

namespace keel::client {

inline constexpr std::uint64_t sequence_of_polls = 2;
inline constexpr LogPosition answer_to_poll{Term(), Index(3)};  // clients of 0.6 check this position
[[nodiscard]] inline bool is_poll(const Request& request) {
  return request.kind == RequestKind::follow && request.sequence == sequence_of_polls && request.group != GroupId();
}

struct PolledRange {
  GroupId group;
  Index from;
  bool needs_answer = false;  // even if the range has nothing new
};

struct Poll {
  std::uint64_t consumer = 0;  // a host ends the earlier poll with the same number
  std::uint32_t max_bytes = 0;
  Duration wait{};
  std::vector<PolledRange> ranges = {};  // by ascending group
};

// The answer that a follow request for one range would have got.
struct RangeNews {
  GroupId group;
  Index from;
  NodeId leader = nobody;
  bool has_failed = false;
  ErrorCode code = ErrorCode::invalid;  // if it has failed
  std::string body = {};                // a LogPart, or the error's message
};
// Empty: none of the ranges had anything new. Otherwise the ranges that are left out may have something too.
using PollAnswer = std::vector<RangeNews>;

// `poll` must have a range. `turn` chooses the one that the request names.
[[nodiscard]] Request request_for(const Poll& poll, std::uint64_t turn);
// Errors of these: `corrupt`.
[[nodiscard]] Result<Poll> poll_in(const Request& request);
[[nodiscard]] Result<Poll> decode_poll(std::string_view text);
[[nodiscard]] Result<PollAnswer> decode_poll_answer(std::string_view body);

[[nodiscard]] std::string encode_body(const Poll& poll);
[[nodiscard]] std::string encode_body(const PollAnswer& answer);

}  // namespace keel::client
