#pragma once

#include <string>
#include <string_view>

#include "client/log_source.hpp"

// The bodies of a consumer's requests and of their answers: docs/internals/formats.md. Errors of decoding are
// `corrupt`.
namespace keel::client {

inline constexpr Index after_every_log{std::uint64_t{1} << 62};

// The body of each of the three kinds of requests. Each uses some of the fields.
struct FollowRequest {
  Index from;  // the next entry that the consumer needs
  std::uint32_t max_bytes = 0;
  Duration wait{};
  SnapshotPlace snapshot = {};
  std::string name = {};
};

[[nodiscard]] std::string encode_body(const FollowRequest& request);
[[nodiscard]] std::string encode_body(const LogPart& part);
[[nodiscard]] std::string encode_body(const SnapshotBytes& piece);

[[nodiscard]] Result<FollowRequest> decode_follow_request(std::string_view body);
// The commands share one copy of the body.
[[nodiscard]] Result<LogPart> decode_log_part(std::string_view body);
// Likewise, for the answer to a request for the entries from `from` on.
[[nodiscard]] Result<LogPart> decode_log_part_from(Index from, std::string_view body);
[[nodiscard]] Result<SnapshotBytes> decode_snapshot_bytes(std::string_view body);

}  // namespace keel::client
