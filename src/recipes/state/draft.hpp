// Snapshots of the state, whose items, jobs and counters are encoded in pieces while commands go on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "core/base/byte_text.hpp"
#include "keel/typed/snapshot_map.hpp"
#include "recipes/format.hpp"

namespace keel::recipes {

using Draft = keel::detail::SnapshotDraft;

// Appends what `save` gives to a ByteWriter, and returns its size.
std::uint64_t write_now(Draft& draft, auto save) {
  std::vector<std::byte> bytes;
  bytes.reserve(512);  // enough for most entries
  ByteWriter out(bytes);
  save(out);
  draft.tail().bytes += as_text(bytes);
  return bytes.size();
}

// Appends the number of entries, and then each key with what `write_value(draft, value)` appends.
void write_later(Draft& draft, const auto& map, auto write_value) {
  write_now(draft, [&](ByteWriter& out) { write(out, std::uint64_t{map.size()}); });
  map.freeze_into(draft, [write_value](const auto& entry, Draft& later) {
    write_now(later, [&](ByteWriter& out) { write(out, entry.first); });
    write_value(later, entry.second);
  });
}

void write_later(Draft& draft, const auto& map) {
  write_later(draft, map,
              [](Draft& later, const auto& value) { write_now(later, [&](ByteWriter& out) { write(out, value); }); });
}

// A snapshot begins with its size, so the owner of each map keeps count of what `write_later` will append.
inline constexpr std::uint64_t saved_number_size = sizeof(std::uint64_t);
[[nodiscard]] inline std::uint64_t saved_size(std::string_view text) { return sizeof(Format::Length) + text.size(); }

}  // namespace keel::recipes
