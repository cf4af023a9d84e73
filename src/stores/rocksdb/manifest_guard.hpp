#pragma once

#include <rocksdb/env.h>
#include <rocksdb/options.h>

#include <expected>
#include <filesystem>
#include <memory>
#include <string_view>

namespace keel {

// RocksDB cannot tell a manifest whose end a power cut has torn from one that is damaged. It refuses some of the first
// kind, and opens some of the second without their last changes. So each sync notes the manifest's size in a file beside
// it, before RocksDB learns of the sync. The records must reach that size. What follows them is dropped if RocksDB cannot
// read it.
//
// A new manifest for every change would never be torn. But deleting files would then need free space, and some versions
// of RocksDB delete the old manifest too if they cannot write the new one.
//
// Returns the Env to use in place of `options.env`, on top of `files`. It must outlive the database.
// Changes no file but RocksDB's `LOG`.
[[nodiscard]] std::expected<std::shared_ptr<rocksdb::Env>, rocksdb::Status> guard_manifest(
    const rocksdb::Options& options, const std::shared_ptr<rocksdb::FileSystem>& files,
    const std::filesystem::path& directory);

// The file with the sizes has the manifest's name, followed by this. Each sync appends a line with the size twice, as
// 15 decimal digits each. Without the file, or with a damaged last line, RocksDB judges the manifest alone.
inline constexpr std::string_view synced_sizes_suffix = ".synced";

}  // namespace keel
