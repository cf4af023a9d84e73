#pragma once

#include <optional>
#include <string_view>

#include "core/raft/bytes.hpp"
#include "keel/base/error.hpp"
#include "keel/raft/configuration.hpp"

namespace keel {

// The end of a configuration from format level 5 on. For each field that is set, by rising tag: u8 tag, and the value.
void write_tagged_fields(ByteWriter& out, const Configuration& configuration);
// Reads to the end of `in`, whose state the caller must check. Error: `wrong_version`, for an unknown tag.
[[nodiscard]] Result<void> read_tagged_fields(ByteReader& in, Configuration& configuration);
// The name of the first tagged field that is set, for a message.
[[nodiscard]] std::optional<std::string_view> first_tagged_field(const Configuration& configuration);

}  // namespace keel
