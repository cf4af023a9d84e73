#pragma once

#include <cstdint>
#include <filesystem>

#include "keel/port/log_store.hpp"

namespace keel {

// These numbers are stored.
enum class DatabaseKind : std::uint8_t { other, sqlite, rocksdb, lmdb };

// Where a log store keeps its data, for tools that must open it without the program.
struct StorePlace {
  DatabaseKind kind = DatabaseKind::other;
  std::filesystem::path path = {};  // empty for a store that is not Keel's

  // The store must be open.
  [[nodiscard]] static StorePlace of(const LogStore& store);
  bool operator==(const StorePlace&) const = default;
};

}  // namespace keel
