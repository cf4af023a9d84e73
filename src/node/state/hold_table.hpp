#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"

namespace keel {

// The named consumers of the log, each with the first entry that it needs. In a request for a change, 0 removes the
// name.
using HoldTable = std::map<std::string, Index>;

// A host records this name for itself: see multi::FollowMark. Users do not see it, and it gives way to their names.
inline constexpr std::string_view follow_mark_name = "keel:followed-by-id";

inline constexpr std::size_t max_consumer_names = 64;
inline constexpr std::size_t max_consumer_name_bytes = 64;
inline constexpr std::size_t max_hold_table_bytes = 1 + (max_consumer_names * (1 + max_consumer_name_bytes + 8));

// Error: `invalid`.
[[nodiscard]] Result<void> validate_consumer_name(std::string_view name);

// u8 count; each consumer, by name: u8 size of the name, the name, u64 index.
[[nodiscard]] std::vector<std::byte> encode_hold_table(const HoldTable& table);
[[nodiscard]] std::optional<HoldTable> decode_hold_table(ByteView bytes);

}  // namespace keel
