#include "stores/rocksdb/range_options.hpp"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace keel {
namespace {

// Indexes and filters live in the cache, and few files are open, so neither the memory nor the time to open grows with
// the data.
void set_memory_and_tables(rocksdb::Options& options, std::uint64_t memory_bytes) {
  options.max_write_buffer_number = 3;
  options.write_buffer_size = memory_bytes / 6;
  options.max_open_files = 256;
  options.max_manifest_file_size = 32u << 20;  // each flush adds to it
  options.skip_stats_update_on_db_open = true;
  options.level_compaction_dynamic_level_bytes = true;
  options.bytes_per_sync = 1u << 20;  // so that a sync of the log does not wait for a whole file
  // Each round of trimming and each split flushes a small file, and a compaction of level 0 rewrites the whole next level.
  options.level0_file_num_compaction_trigger = 8;
  // Writes slow down while compactions lag, but never stop: on a full disk no compaction runs until a write frees space.
  options.level0_stop_writes_trigger = std::numeric_limits<int>::max() / 2;
  options.hard_pending_compaction_bytes_limit = 0;
  const auto available = rocksdb::GetSupportedCompressions();
  if (std::ranges::count(available, rocksdb::kLZ4Compression) != 0) options.compression = rocksdb::kLZ4Compression;
  rocksdb::BlockBasedTableOptions tables;
  tables.block_cache = rocksdb::NewLRUCache(memory_bytes / 2);
  tables.block_size = 16u << 10;
  tables.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  tables.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  tables.partition_filters = true;
  tables.cache_index_and_filter_blocks = true;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
}

// Small files let most of an erased span be deleted without a compaction, and keep each compaction small enough for a
// disk that is nearly full.
void limit_compactions(rocksdb::Options& options, std::uint64_t reserve_bytes) {
  const auto file_bytes = std::clamp<std::uint64_t>(reserve_bytes / 4, 256u << 10, 16u << 20);
  options.target_file_size_base = file_bytes;
  options.max_bytes_for_level_base = 8 * file_bytes;
  options.max_compaction_bytes = 10 * file_bytes;
}

// Lets a memtable remember where each hot key is, which spares the search for half of all keys that small commands
// write. RocksDB 7 would share that place between a key and the tombstone of a span, and so damage the memtable.
class HotKeys final : public rocksdb::SliceTransform {
 public:
  [[nodiscard]] const char* Name() const override { return "keel.HotKeys"; }
  [[nodiscard]] rocksdb::Slice Transform(const rocksdb::Slice& key) const override { return key; }
  [[nodiscard]] bool InDomain(const rocksdb::Slice& key) const override {
    return key.ToStringView().starts_with(RangeDatabase::hot_keys);
  }
};

// With this option of version 11.2, RocksDB refuses each iterator that has a table filter.
template <class Options>
void allow_table_filters(Options& options, std::vector<std::string>& ignored) {
  if constexpr (requires { options.min_tombstones_for_range_conversion; }) {
    if (std::exchange(options.min_tombstones_for_range_conversion, 0) != 0)
      ignored.emplace_back("min_tombstones_for_range_conversion");
  }
}

}  // namespace

void set_range_defaults(rocksdb::Options& options, const RangeDatabaseRequest& request) {
  set_memory_and_tables(options, request.memory_bytes);
  limit_compactions(options, request.reserve_bytes);
}

void require_for_ranges(SafeOptions& safe) {
  safe.options.memtable_insert_with_hint_prefix_extractor = std::make_shared<HotKeys>();
  allow_table_filters(safe.options, safe.ignored);
}

}  // namespace keel
