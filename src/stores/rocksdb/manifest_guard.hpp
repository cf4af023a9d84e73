#pragma once

#include <rocksdb/env.h>
#include <rocksdb/options.h>

#include <filesystem>
#include <memory>
#include <string_view>

namespace keel {

// A power cut can tear the record that RocksDB is appending to its manifest, and RocksDB then refuses the database. The
// manifest alone cannot tell that from damage to a record that was synced, and must not be dropped. So each sync notes the
// manifest's size in a file beside it, before RocksDB learns of the sync. A manifest that RocksDB cannot read whole is
// read up to that size.
//
// A new manifest for every change would be simpler. But deleting files would then need free space, and some versions of
// RocksDB delete the old manifest too if they cannot write the new one.
//
// Returns the Env to use in place of `options.env`. It must outlive the database. This call changes no file.
[[nodiscard]] std::shared_ptr<rocksdb::Env> guard_manifest(const rocksdb::Options& options,
                                                           const std::filesystem::path& directory);

// The file with the sizes has the manifest's name, followed by this.
inline constexpr std::string_view synced_sizes_suffix = ".synced";

}  // namespace keel
