// The first record of a range's snapshot, which has its bounds.
#pragma once

#include <optional>

#include "hosts/formats/range_format.hpp"
#include "stores/storage/fields.hpp"

namespace keel::multi {

inline constexpr std::uint64_t range_magic = 0x31474e52'4c45454bULL;  // "KEELRNG1"
// The most bytes that `range_in_snapshot` needs.
inline constexpr std::size_t range_head_bytes = 24 + (2 * max_key_bytes);

inline void put_range_head(FieldWriter& out, const KeyRange& range) {
  out.put(range_magic);
  out.sized_text(range.begin);
  out.sized_text(range.end);
}

[[nodiscard]] inline std::optional<KeyRange> decode_range_head(ByteView record) {
  FieldReader in(record);
  in.require(in.take<std::uint64_t>() == range_magic);
  KeyRange range;
  range.begin = take_sized_text(in);
  range.end = take_sized_text(in);
  const bool is_valid = range == no_keys() || check_range(range);
  return in.ok() && in.left() == 0 && is_valid ? std::optional(std::move(range)) : std::nullopt;
}

// The range of a snapshot that begins with these bytes; empty if it is the snapshot of another machine.
[[nodiscard]] inline std::optional<KeyRange> range_in_snapshot(ByteView beginning) {
  FieldReader in(beginning);
  return decode_range_head(in.bytes(in.take<std::uint32_t>()));
}

}  // namespace keel::multi
