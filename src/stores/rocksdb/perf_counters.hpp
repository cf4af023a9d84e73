#pragma once

#include <rocksdb/iterator.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <algorithm>
#include <cstdint>
#include <string>

namespace keel {

// By default RocksDB counts each comparison of two keys, in thread-local storage that is slow to reach.
class WithoutCounters {
 public:
  WithoutCounters() {
    if (before_ == rocksdb::kEnableCount) rocksdb::SetPerfLevel(rocksdb::kDisable);
  }
  ~WithoutCounters() { rocksdb::SetPerfLevel(before_); }
  WithoutCounters(const WithoutCounters&) = delete;
  WithoutCounters& operator=(const WithoutCounters&) = delete;

 private:
  const rocksdb::PerfLevel before_ = rocksdb::GetPerfLevel();
};

// Returns how many tombstones and hidden values the iterator has stepped over.
inline std::uint64_t seek_and_count(rocksdb::Iterator& at, const std::string& key) {
  const rocksdb::PerfContext& counters = *rocksdb::get_perf_context();
  const auto skipped = [&] { return counters.internal_key_skipped_count + counters.internal_delete_skipped_count; };
  const rocksdb::PerfLevel level = rocksdb::GetPerfLevel();
  const std::uint64_t before = skipped();
  rocksdb::SetPerfLevel(std::max(level, rocksdb::kEnableCount));
  at.Seek(key);
  rocksdb::SetPerfLevel(level);
  return skipped() - before;
}

}  // namespace keel
