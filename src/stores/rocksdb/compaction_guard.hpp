#pragma once

#include <rocksdb/options.h>

#include <atomic>
#include <cstdint>
#include <memory>

namespace keel {

// RocksDB checks the free space only before a compaction begins. Others may take that space while the compaction runs,
// and the first write that then fails stops the database. With this guard, a compaction gives up before its next file
// instead, and RocksDB tries it again later. Destroy the guard after the database.
class CompactionGuard {
 public:
  // Adds the guard to `options`. A compaction leaves `reserve_bytes` free, beyond the unflushed bytes.
  CompactionGuard(rocksdb::Options& options, std::uint64_t reserve_bytes);

  // The space that the next flushes need. The owner keeps it up to date, from any thread.
  [[nodiscard]] std::atomic<std::uint64_t>& unflushed_bytes() const { return *unflushed_bytes_; }

 private:
  std::shared_ptr<std::atomic<std::uint64_t>> unflushed_bytes_ = std::make_shared<std::atomic<std::uint64_t>>(0);
  std::unique_ptr<rocksdb::Env> env_;
};

}  // namespace keel
