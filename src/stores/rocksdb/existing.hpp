#pragma once

#include <filesystem>

#include "keel/rocksdb/rocksdb_store.hpp"

namespace keel {

// Options with which a tool can read the log in a program's database. They run no commands. Errors: `invalid` if the
// directory has no database, and those of opening a store.
[[nodiscard]] Result<RocksdbOptions> options_of_existing(const std::filesystem::path& directory);

}  // namespace keel
