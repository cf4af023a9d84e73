#pragma once

#include <atomic>

#include "stores/rocksdb/open.hpp"
#include "stores/storage/database/database.hpp"

namespace keel {

// The disk space of a database. RocksDB frees space only in flushes and compactions, which further writes set off. A
// node that is short of space stops writing, so this class then starts flushes and compactions itself.
class RocksdbSpace {
 public:
  explicit RocksdbSpace(const OpenRocksdb& open);

  // The space for log entries. What the memtables need for their flush is kept back: without it, the database could not
  // even be opened.
  [[nodiscard]] Space space() const;  // any thread may call this

  void count_removed_entries(std::uint64_t bytes);
  // Call after each write. May flush and compact.
  [[nodiscard]] rocksdb::Status written(std::uint64_t bytes);

 private:
  [[nodiscard]] std::uint64_t free_bytes() const;
  [[nodiscard]] rocksdb::Status set_short(bool is_short);
  [[nodiscard]] rocksdb::Status compact_what_fits();
  [[nodiscard]] std::uint64_t bytes_to_compact(rocksdb::ColumnFamilyHandle* family) const;

  const OpenRocksdb& open_;
  std::vector<std::filesystem::path> directories_;
  std::atomic<std::uint64_t> memtable_bytes_ = 0;
  bool is_short_ = false;
  std::uint64_t garbage_bytes_;  // an upper bound of the bytes made obsolete since this class last compacted
};

}  // namespace keel
