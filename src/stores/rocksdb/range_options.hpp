#pragma once

#include <rocksdb/options.h>

#include "stores/rocksdb/open.hpp"
#include "stores/storage/database/range_database.hpp"

namespace keel {

// The settings for a database of ranges that an application may change afterwards.
void set_range_defaults(rocksdb::Options& options, const RangeDatabaseRequest& request);

// The settings that ranges need beyond those of `safe_options`.
void require_for_ranges(SafeOptions& safe);

}  // namespace keel
