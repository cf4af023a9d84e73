#pragma once

#include <rocksdb/file_system.h>

#include <cstdint>
#include <memory>
#include <string>

namespace keel {

// Opens a table whose reads return rubbish in place of bad sectors (see bad_sectors.hpp), and repeat a read that has
// failed only for a moment. `files` must outlive the file.
[[nodiscard]] rocksdb::IOStatus open_table(rocksdb::FileSystem& files, const std::string& path,
                                           const rocksdb::FileOptions& options,
                                           std::unique_ptr<rocksdb::FSRandomAccessFile>& file);

// How often this thread has tried to open or read such a table.
[[nodiscard]] std::uint64_t table_accesses();

}  // namespace keel
