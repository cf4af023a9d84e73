#pragma once

#include <rocksdb/db.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace keel {

// If the key is in a span that is known to be erased: the end of that span, or its first key for a scan that goes
// backward.
using FindErasedBound = std::function<std::optional<std::string>(const rocksdb::Slice& key, bool is_forward)>;

// Use this in place of DB::NewIterator. Before version 8.7, RocksDB's own iterator may leave out the keys of a damaged
// file, and report success. The result reports every error, and keeps the direction of its last seek. It
// then needs a lookup for each key under the tombstone of a span, unless `find_bound` lets it skip them.
[[nodiscard]] std::unique_ptr<rocksdb::Iterator> checked_iterator(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                                                                  rocksdb::ColumnFamilyHandle* family,
                                                                  FindErasedBound find_bound = {});

}  // namespace keel
