// How a client asks a host which range has a key: docs/internals/formats.md. The question is a read of a group that no
// catalogue can list, so a host without ranges answers `not_found`.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/protocol.hpp"

namespace keel::client {

// Automatic splits and recoveries choose higher ids than this, which users are unlikely to choose. No range with a
// lower id is ever merged.
inline constexpr std::uint64_t first_automatic_id = 1'000'000'000;

inline constexpr GroupId range_directory{~std::uint64_t{0} - 1};
[[nodiscard]] inline bool asks_for_range(const Request& request) {
  return request.group == range_directory && request.kind == RequestKind::read;
}

// Answer::position from a host that is out of touch with the catalogue. It may name a range that was replaced.
inline constexpr LogPosition unconfirmed_ranges{Term(), Index(2)};

struct RangeQuestion {
  bool needs_fresh = false;  // the host should not answer from a copy of the catalogue that lags
  std::string key;

  bool operator==(const RangeQuestion&) const = default;
};

struct FoundRange {
  GroupId group;
  std::string begin;
  std::string end;

  bool operator==(const FoundRange&) const = default;
};
// The range with the key, and some of those after it, ascending.
using FoundRanges = std::vector<FoundRange>;

[[nodiscard]] std::string encode_body(const RangeQuestion& question);
[[nodiscard]] std::string encode_body(const FoundRanges& ranges);
// Error: `corrupt`.
[[nodiscard]] Result<RangeQuestion> decode_range_question(std::string_view body);
[[nodiscard]] Result<FoundRanges> decode_found_ranges(std::string_view body);

}  // namespace keel::client
