#pragma once

#include <rocksdb/options.h>

#include <optional>
#include <string>
#include <vector>

#include "keel/rocksdb/rocksdb_store.hpp"

namespace keel {

// The application's options, changed so that none of them decides what a read returns or what survives a crash.
struct SafeOptions {
  rocksdb::Options options;
  std::vector<std::string> ignored;  // the names of the application's options that were overridden
  // Set if the application asked for another table format: these options can also read the files that 0.2.0 wrote in
  // that format.
  std::optional<rocksdb::Options> for_old_tables;
};

// Calls RocksdbOptions::configure. Errors: `invalid`, for a comparator that cannot be used.
[[nodiscard]] Result<SafeOptions> safe_options(const RocksdbOptions& wanted);

[[nodiscard]] bool is_bytewise(const rocksdb::Comparator& comparator);

}  // namespace keel
