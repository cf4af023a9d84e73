#include "stores/rocksdb/options.hpp"

#include <rocksdb/comparator.h>
#include <rocksdb/memtablerep.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <array>
#include <limits>
#include <type_traits>

#include <fmt/format.h>

#include "stores/rocksdb/keys.hpp"

namespace keel {
namespace {

// Sets options, and remembers those that had another value.
class Override {
 public:
  explicit Override(std::vector<std::string>& ignored) : ignored_(ignored) {}
  template <class T>
  void operator()(const char* name, T& option, std::type_identity_t<T> value) const {
    if (option != value) ignored_.emplace_back(name);
    option = std::move(value);
  }

 private:
  std::vector<std::string>& ignored_;
};

rocksdb::Options default_options() {
  rocksdb::Options options;
  options.info_log_level = rocksdb::WARN_LEVEL;
  options.keep_log_file_num = 5;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.allow_fallocate = false;
  options.max_bgerror_resume_count = 0;
  // A partitioned index lives in the block cache. An unpartitioned index stays in memory, which then grows with the
  // state.
  rocksdb::BlockBasedTableOptions tables;
  tables.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  return options;
}

// A crash leaves a prefix of what was written. What recovery finds is copied to other files, and synced there.
void keep_durable(rocksdb::Options& options, const Override& set) {
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  set("error_if_exists", options.error_if_exists, false);
  set("wal_recovery_mode", options.wal_recovery_mode, rocksdb::WALRecoveryMode::kPointInTimeRecovery);
  set("avoid_flush_during_recovery", options.avoid_flush_during_recovery, false);
  set("manual_wal_flush", options.manual_wal_flush, false);
  set("recycle_log_file_num", options.recycle_log_file_num, 0);
  set("max_bgerror_resume_count", options.max_bgerror_resume_count, 0);  // a failed sync is final (H50)
  set("paranoid_checks", options.paranoid_checks, true);
  set("best_efforts_recovery", options.best_efforts_recovery, false);
  set("wal_filter", options.wal_filter, nullptr);
  set("wal_compression", options.wal_compression, rocksdb::kNoCompression);  // RocksDB 7 misreads some large records
  set("allow_2pc", options.allow_2pc, false);
  set("persist_stats_to_disk", options.persist_stats_to_disk, false);  // adds a column family
  // With a mapped file, an error of the disk is a signal.
  set("allow_mmap_writes", options.allow_mmap_writes, false);
  set("allow_mmap_reads", options.allow_mmap_reads, false);
}

// Each of the options overridden here drops or changes values at a time of RocksDB's choosing, or lets a snapshot see
// later writes.
void keep_values(rocksdb::Options& options, const Override& set) {
  set("compaction_filter", options.compaction_filter, nullptr);
  set("compaction_filter_factory", options.compaction_filter_factory, nullptr);
  set("compaction_service", options.compaction_service, nullptr);
  if (options.compaction_style != rocksdb::kCompactionStyleUniversal)
    set("compaction_style", options.compaction_style, rocksdb::kCompactionStyleLevel);
  set("inplace_update_support", options.inplace_update_support, false);
  set("inplace_callback", options.inplace_callback, nullptr);
  set("unordered_write", options.unordered_write, false);
  set("two_write_queues", options.two_write_queues, false);
  set("experimental_mempurge_threshold", options.experimental_mempurge_threshold, 0.0);
  set("row_cache", options.row_cache, nullptr);  // a row cache does not work with DeleteRange
}

// With prefixes, a seek finds keys of another prefix only while they are in certain files. Filters work on whole keys
// instead.
void keep_total_order(rocksdb::Options& options, const Override& set) {
  using Tables = rocksdb::BlockBasedTableOptions;
  set("prefix_extractor", options.prefix_extractor, nullptr);
  set("memtable_insert_with_hint_prefix_extractor", options.memtable_insert_with_hint_prefix_extractor, nullptr);
  options.memtable_whole_key_filtering = options.memtable_prefix_bloom_size_ratio > 0;
  if (options.memtable_factory == nullptr || !options.memtable_factory->IsInstanceOf("SkipListFactory"))
    set("memtable_factory", options.memtable_factory, std::make_shared<rocksdb::SkipListFactory>());

  Tables tables = *options.table_factory->GetOptions<Tables>();  // a copy: the application may share its factory
  set("whole_key_filtering", tables.whole_key_filtering, true);
  if (tables.index_type == Tables::kHashSearch) set("index_type", tables.index_type, Tables::kBinarySearch);
  if (tables.checksum == rocksdb::kNoChecksum) set("checksum", tables.checksum, rocksdb::kCRC32c);
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
}

// Nobody else compacts this database. Writes may be slowed, but never wait for a compaction that may not come.
void keep_writable(rocksdb::Options& options, const Override& set) {
  set("disable_auto_compactions", options.disable_auto_compactions, false);
  set("allow_ingest_behind", options.allow_ingest_behind, false);  // keeps every tombstone
  set("allow_fallocate", options.allow_fallocate, false);          // can take all that a small disk has left
  int& trigger = options.level0_file_num_compaction_trigger;
  set("level0_file_num_compaction_trigger", trigger, std::clamp(trigger, 1, 100));
  options.level0_slowdown_writes_trigger = std::max(options.level0_slowdown_writes_trigger, trigger + 4);
  options.level0_stop_writes_trigger = std::numeric_limits<int>::max();
  options.hard_pending_compaction_bytes_limit = 0;
}

// The comparator also orders Raft's column family. Entries must be in the order of their indexes, with no value among
// them.
bool can_order_log(const rocksdb::Comparator& order) {
  if (order.timestamp_size() != 0) return false;
  const std::string first = entry_key(Index(0));
  std::string last = first;
  for (int shift = 0; shift < 64; shift += 8) {
    for (std::uint64_t byte = 1; byte < 256; ++byte) {
      std::string key = entry_key(Index(byte << shift));
      if (order.Compare(last, key) >= 0) return false;
      last = std::move(key);
    }
  }
  return std::ranges::none_of(std::array{"raft", "owner", "applied", "configuration", "machine/0.0"}, [&](auto name) {
    return order.Compare(first, value_key(name)) <= 0 && order.Compare(value_key(name), last) <= 0;
  });
}

}  // namespace

bool is_bytewise(const rocksdb::Comparator& comparator) { return &comparator == rocksdb::BytewiseComparator(); }

Result<SafeOptions> safe_options(const RocksdbOptions& wanted) {
  SafeOptions safe{default_options(), {}, {}};
  rocksdb::Options& options = safe.options;
  const auto default_tables = options.table_factory;
  if (wanted.configure) wanted.configure(options);
  if (options.env == nullptr) options.env = rocksdb::Env::Default();
  if (options.comparator == nullptr) options.comparator = rocksdb::BytewiseComparator();
  if (!is_bytewise(*options.comparator) && !can_order_log(*options.comparator)) {
    return fail(ErrorCode::invalid,
                fmt::format("{}: the comparator '{}' cannot order the log: remove it from RocksdbOptions::configure, "
                            "and encode the order in your keys",
                            wanted.directory.string(), options.comparator->Name()));
  }

  const Override set(safe.ignored);
  const auto wanted_tables = options.table_factory;
  const auto wanted_prefixes = options.prefix_extractor;
  const bool is_other_format =
      wanted_tables != nullptr && wanted_tables->GetOptions<rocksdb::BlockBasedTableOptions>() == nullptr;
  if (is_other_format || wanted_tables == nullptr) set("table_factory", options.table_factory, default_tables);
  keep_durable(options, set);
  keep_values(options, set);
  keep_total_order(options, set);
  keep_writable(options, set);
  if (is_other_format) {
    rocksdb::Options& old = safe.for_old_tables.emplace(options);
    old.table_factory.reset(
        rocksdb::NewAdaptiveTableFactory(options.table_factory, options.table_factory, wanted_tables, wanted_tables));
    old.prefix_extractor = wanted_prefixes;
    old.ttl = old.periodic_compaction_seconds = 0;  // only for block-based tables
    old.allow_mmap_reads = !old.use_direct_reads;
  }
  return safe;
}

}  // namespace keel
