// How a client asks a host which range has a key: docs/internals/formats.md. The question is a read of a group that no
// catalogue can list, so a host without ranges answers `not_found`.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/protocol.hpp"
#include "keel/base/key_range.hpp"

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

// A question with this Request::sequence asks where a consumer's name may be.
inline constexpr std::uint64_t sequence_of_name_questions = 2;
struct NameQuestion {
  std::string name;
  KeyRange keys;
  // Asks for all groups that have had any of the keys. Otherwise only for those that have none of them any more, and are
  // known to have the name.
  bool wants_all = false;
};
using NamedGroups = std::vector<GroupId>;

// A question with this Request::sequence asks which of a consumer's positions are at the first entry of a merged range.
inline constexpr std::uint64_t sequence_of_merge_questions = 3;
inline constexpr std::size_t max_places_in_question = 128;
struct PlaceInLog {
  GroupId group;
  Index next;
};
using MergeQuestion = std::vector<PlaceInLog>;
struct MergeFacts {
  Index first = {};  // the range's first entry; 0: the place is not at a merge
  KeyRange keys = {};
  std::vector<GroupId> ancestors = {};  // ascending: those from which a consumer can still get here
  bool is_known = true;  // otherwise the consumer asks again. A host that knows none of the places refuses
};
using MergeAnswer = std::vector<MergeFacts>;  // one for each place

[[nodiscard]] std::string encode_body(const MergeQuestion& question);
[[nodiscard]] std::string encode_body(const MergeAnswer& answer);
[[nodiscard]] std::string encode_body(const NameQuestion& question);
[[nodiscard]] std::string encode_body(const NamedGroups& groups);
[[nodiscard]] std::string encode_body(const RangeQuestion& question);
[[nodiscard]] std::string encode_body(const FoundRanges& ranges);
// Error: `corrupt`.
[[nodiscard]] Result<RangeQuestion> decode_range_question(std::string_view body);
[[nodiscard]] Result<FoundRanges> decode_found_ranges(std::string_view body);
[[nodiscard]] Result<NameQuestion> decode_name_question(std::string_view body);
[[nodiscard]] Result<NamedGroups> decode_named_groups(std::string_view body);
[[nodiscard]] Result<MergeQuestion> decode_merge_question(std::string_view body);
[[nodiscard]] Result<MergeAnswer> decode_merge_answer(std::string_view body);

}  // namespace keel::client
