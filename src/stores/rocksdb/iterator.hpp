#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "stores/storage/database/range_database.hpp"

namespace keel {

// What lets an iterator skip the keys under the tombstone of a span. Only for keys in the order of their bytes.
struct SkipHints {
  // The first span that a scan from this key on meets, of those that are known to be empty.
  std::function<std::optional<RangeDatabase::Span>(std::string_view key, bool is_forward)> next_empty;
  // Counts each attempt of this thread to open or read a table of the database.
  std::uint64_t (*table_accesses)() = nullptr;
};

// Use this in place of DB::NewIterator. Before version 8.7, RocksDB's own iterator may leave out the keys of a damaged
// file, and report success. The result reports every error, and must keep the direction of its last seek.
//
// Without `hints`, each key under the tombstone of a span costs a lookup in those versions, and a step in later ones if
// it is in a memtable. So set `next_empty` only if the scan can meet such a span: it doubles the iterators.
[[nodiscard]] std::unique_ptr<rocksdb::Iterator> checked_iterator(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                                                                  rocksdb::ColumnFamilyHandle* family,
                                                                  SkipHints hints = {});

}  // namespace keel
