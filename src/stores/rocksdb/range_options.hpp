#pragma once

#include <rocksdb/options.h>

#include "stores/storage/database/range_database.hpp"

namespace keel {

// The settings for a database of ranges that an application may change afterwards.
void set_range_defaults(rocksdb::Options& options, const RangeDatabaseRequest& request);

// Speeds up the writes of RangeDatabase::hot_keys. Call it after the application's changes.
void hint_at_hot_keys(rocksdb::Options& options);

}  // namespace keel
