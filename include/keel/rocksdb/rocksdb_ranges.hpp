// One RocksDB database for all ranges of a keel::Host. Link keel::rocksdb.
#pragma once

#include <functional>

#include "keel/storage/range_database.hpp"

namespace rocksdb {
struct Options;  // <rocksdb/options.h>
}

namespace keel {

// The value for RangeOptions::database. `configure` is as RocksdbOptions::configure, except that keys are always
// ordered by their bytes: with another comparator, Host::open fails with `invalid`.
[[nodiscard]] OpenRangeDatabase rocksdb_ranges(std::function<void(rocksdb::Options&)> configure = {});

}  // namespace keel
