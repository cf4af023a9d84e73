#pragma once

#include "core/raft/bytes.hpp"
#include "keel/raft/options.hpp"

namespace keel {

// The form that a setting has in hashes and on disk. A flag is 0 or 1.
inline std::uint64_t number_of(std::uint64_t value) { return value; }
inline std::uint64_t number_of(Duration value) { return static_cast<std::uint64_t>(value.count()); }

inline constexpr RaftOptions no_options{.seed = 0};  // for_each_setting also visits options

void write(ByteWriter& out, const ClusterSettings& settings);
// Accepts any bytes. The caller must check the reader's state and `validate` the result.
[[nodiscard]] ClusterSettings read_settings(ByteReader& in);

}  // namespace keel
