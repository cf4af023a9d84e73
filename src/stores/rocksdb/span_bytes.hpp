#pragma once

#include <rocksdb/db.h>

#include <cstdint>

#include "stores/storage/database/range_database.hpp"

namespace keel {

// RocksDB estimates sizes by blocks, so less than this may be the neighbours of an empty span.
inline constexpr std::uint64_t negligible_bytes = 64u << 10;

// As RangeDatabase::bytes_in.
[[nodiscard]] std::uint64_t bytes_of_span(rocksdb::DB& db, const RangeDatabase::Span& span,
                                          RangeDatabase::Measure measure);

}  // namespace keel
