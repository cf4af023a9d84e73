#pragma once

#include <sqlite3.h>

namespace keel {

// SQLite writes each page of a transaction to its -wal file with two system calls. This returns a file system that
// collects the pages, and writes them at the latest with the header that marks the commit: before any connection can
// know of them. All else is left to `real`, which must outlive the result, and be the same in each call.
[[nodiscard]] sqlite3_vfs with_collected_wal_writes(sqlite3_vfs& real);

}  // namespace keel
