// The keys and records in a host's database of ranges, and the replies of a range. Each key begins with a letter and a
// number of 8 bytes, the highest first. A struct is stored as its members in order, encoded like those of the records
// in records.hpp, without the byte for the format. A span is two texts: its first stored key, and its end.
//
//   g  and a serial       an erased span whose disk space is not yet free
//   i                     which directory the database belongs to
//   k  a space, a key     a value of the application
//   p  a group            a RangeProgress, which changes with each batch
//   r  a group            a RangeRecord
//   v  a group, a name    a value of the sessions or timers
//
// The number of `i` is 0. Spaces and serials come from one counter, and mean nothing on another host. While a snapshot
// is loaded, its whole space is listed under `g`, with the space as the serial. A start erases all listed spans.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "keel/replica/ranges.hpp"
#include "stores/storage/database/range_database.hpp"

namespace keel::multi {

// A replica's keys are stored under a prefix, their space. A child shares the space of its parent, so a split moves no
// keys. A snapshot is loaded into a new space, so it cannot touch another replica, even if a parent that lags still
// covers the same keys. Without spaces, a host would have to refuse a child's snapshot while the parent lags, and erase
// a replica's old keys before it has the new ones. The price is nine bytes per key, and neighbouring ranges that are
// not neighbours on disk.
using KeySpace = Number<struct KeySpaceTag>;

// The bounds of a replica whose range was merged. They contain no key.
[[nodiscard]] inline KeyRange no_keys() { return {{'\0'}, {'\0'}}; }

// Where a replica's keys are.
struct RangeRecord {
  Index since;     // as Label::since
  KeySpace space;  // 0: the replica has stored nothing yet
  KeyRange range;
  // Set while a split waits for its decision: the child's first key. The child may have changed its keys after a crash,
  // so the parent uses them again only if the split is refused.
  std::string cut = {};

  [[nodiscard]] KeyRange usable() const { return {range.begin, cut.empty() ? range.end : cut}; }
  bool operator==(const RangeRecord&) const = default;
};

struct RangeProgress {
  Index applied;
  std::uint64_t bytes = 0;  // an upper bound for the size of the keys and values; replicas may differ

  bool operator==(const RangeProgress&) const = default;
};

struct RangeIdentity {
  std::uint32_t format = 1;
  Incarnation directory;

  bool operator==(const RangeIdentity&) const = default;
};

enum class RangeTag : char { garbage = 'g', identity = 'i', data = 'k', progress = 'p', record = 'r', value = 'v' };

inline constexpr std::size_t range_prefix_bytes = 1 + sizeof(std::uint64_t);

// The tag, the number with its highest byte first, and the rest.
[[nodiscard]] std::string stored_key(RangeTag tag, std::uint64_t number, std::string_view rest = {});
// 0 if the key is too short.
[[nodiscard]] std::uint64_t number_in_key(std::string_view key);
[[nodiscard]] RangeDatabase::Span span_of(RangeTag tag);
[[nodiscard]] RangeDatabase::Span span_of(RangeTag tag, std::uint64_t number, const KeyRange& range = {});

// `Value` is RangeRecord, RangeProgress, RangeIdentity or RangeDatabase::Span.
template <class Value>
[[nodiscard]] std::string encode_stored(const Value& value);
// Error: `corrupt`.
template <class Value>
[[nodiscard]] Result<Value> decode_stored(std::string_view bytes);

// A reply ends in a byte that callers never see: 0 after the application's reply, and 1 for `wrong_range` or 2 for
// `rejected` after at most 1 KiB of the message.
//
// A refusal is a reply because only the state machine knows its bounds at a command's index. The session then stores
// the refusal too, so a client knows that no attempt was applied, and may go to another range.
[[nodiscard]] Reply encode_range_reply(Result<Reply> reply);
// Errors: `wrong_range`, `rejected`.
[[nodiscard]] Result<Reply> decode_range_reply(Reply reply);
// Replaces the error `reply_lost`, because only the reply could say whether the range has refused the command.
[[nodiscard]] inline Error lost_range_reply() {
  return {ErrorCode::exists,
          "the command has reached its range, but the reply is no longer kept; it may have been applied"};
}

// For messages: from "a" to "m".
[[nodiscard]] std::string describe(const KeyRange& range);
// Error: `invalid`.
[[nodiscard]] Result<void> check_range(const KeyRange& range);

}  // namespace keel::multi
