#pragma once

#include <rocksdb/env.h>

#include <filesystem>
#include <memory>

namespace keel {

// Appends RocksDB's warnings and errors to this file, which begins anew at 1 MiB. A line that cannot be written is
// dropped. RocksDB's own logger writes again after a failure, and a build with assertions then aborts the process.
[[nodiscard]] std::shared_ptr<rocksdb::Logger> make_log_file(std::filesystem::path file, rocksdb::InfoLogLevel level);

}  // namespace keel
