#pragma once

#include <cstdint>

namespace keelkv {

// As in Redis, a key belongs to one of several numbered databases. Scripts and messages belong to none.
using DatabaseNumber = std::uint32_t;
// Part of the disk format.
inline constexpr DatabaseNumber database_count = 16;

// Earlier versions of the state machine have only database 0.
inline constexpr std::uint32_t first_version_with_databases = 4;

}  // namespace keelkv
