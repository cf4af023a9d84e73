#pragma once

#include <cstdint>
#include <string_view>

#include "keel/raft/random.hpp"

namespace keelkv {

// The hash function for the state's hash, which is used to compare nodes. It detects defects, not attacks: collisions
// can be constructed. A key's hash also selects its slot in KvStore::removed_, which snapshots store and WATCH depends
// on.
[[nodiscard]] std::uint64_t hash_bytes(std::string_view bytes, std::uint64_t seed = 0);

// Spreads a number over all 64 bits, so that a sum of such numbers identifies its summands.
[[nodiscard]] inline std::uint64_t mix(std::uint64_t value) { return keel::Random(value).next(); }

}  // namespace keelkv
