// Options of RocksDB that an application may set, none of which may show in a reply or in the state.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/compaction_filter.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/memtablerep.h>
#include <rocksdb/merge_operator.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>
#include <rocksdb/wal_filter.h>

#include <vector>

#include "script.hpp"

namespace keel::test {

struct DropEverything final : rocksdb::CompactionFilter {
  bool Filter(int, const rocksdb::Slice&, const rocksdb::Slice&, std::string*, bool*) const override { return true; }
  [[nodiscard]] const char* Name() const override { return "DropEverything"; }
};

struct DropEverywhere final : rocksdb::CompactionFilterFactory {
  [[nodiscard]] bool ShouldFilterTableFileCreation(rocksdb::TableFileCreationReason) const override { return true; }
  std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
      const rocksdb::CompactionFilter::Context&) override {
    return std::make_unique<DropEverything>();
  }
  [[nodiscard]] const char* Name() const override { return "DropEverywhere"; }
};

struct SkipEveryRecord final : rocksdb::WalFilter {
  WalProcessingOption LogRecord(const rocksdb::WriteBatch&, rocksdb::WriteBatch*, bool*) const override {
    return WalProcessingOption::kIgnoreCurrentRecord;
  }
  [[nodiscard]] const char* Name() const override { return "SkipEveryRecord"; }
};

struct FailingMerge final : rocksdb::MergeOperator {
  bool FullMergeV2(const MergeOperationInput&, MergeOperationOutput*) const override { return false; }
  [[nodiscard]] const char* Name() const override { return "FailingMerge"; }
};

struct OptionSample {
  const char* name;
  Configure configure;
};

template <class Change>
void change_tables(rocksdb::Options& options, Change change) {
  const auto* const before = options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  auto tables = before != nullptr ? *before : rocksdb::BlockBasedTableOptions();
  change(tables);
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
}

// Any of them can be combined.
inline const std::vector<OptionSample>& option_samples() {
  using namespace rocksdb;
  using Tables = BlockBasedTableOptions;
  static DropEverything filter;
  static SkipEveryRecord wal_filter;
  static const std::vector<OptionSample> samples{
      {"PrefixBloom",
       [](Options& o) {
         o.prefix_extractor.reset(NewCappedPrefixTransform(9));
         o.memtable_prefix_bloom_size_ratio = 0.1;
         change_tables(o, [](Tables& t) {
           t.filter_policy.reset(NewBloomFilterPolicy(10));
           t.whole_key_filtering = false;
         });
       }},
      {"HashIndex",
       [](Options& o) {
         o.prefix_extractor.reset(NewFixedPrefixTransform(3));
         change_tables(o, [](Tables& t) { t.index_type = Tables::kHashSearch; });
       }},
      {"HashMemtable",
       [](Options& o) {
         o.prefix_extractor.reset(NewCappedPrefixTransform(2));
         o.memtable_factory.reset(NewHashLinkListRepFactory(100));
         o.allow_concurrent_memtable_write = false;
       }},
      {"VectorMemtable", [](Options& o) { o.memtable_factory = std::make_shared<VectorRepFactory>(); }},
      {"PlainTable",
       [](Options& o) {
         o.prefix_extractor.reset(NewCappedPrefixTransform(2));
         o.table_factory.reset(NewPlainTableFactory());
       }},
      {"CuckooTable",
       [](Options& o) {
         o.table_factory.reset(NewCuckooTableFactory());
         o.allow_mmap_reads = true;
       }},
      {"PointLookup", [](Options& o) { o.OptimizeForPointLookup(1); }},
      {"BulkLoad", [](Options& o) { o.PrepareForBulkLoad()->num_levels = 7; }},
      {"CompactionFilter", [](Options& o) { o.compaction_filter = &filter; }},
      {"CompactionFilterFactory", [](Options& o) { o.compaction_filter_factory = std::make_shared<DropEverywhere>(); }},
      {"Fifo",
       [](Options& o) {
         o.compaction_style = kCompactionStyleFIFO;
         o.compaction_options_fifo.max_table_files_size = 1;
         o.ttl = 1;
       }},
      {"Universal", [](Options& o) { o.compaction_style = kCompactionStyleUniversal; }},
      {"StallForever",
       [](Options& o) {
         o.compaction_style = kCompactionStyleNone;
         o.level0_file_num_compaction_trigger = o.level0_slowdown_writes_trigger = o.level0_stop_writes_trigger = 1;
       }},
      {"InplaceUpdate",
       [](Options& o) {
         o.inplace_update_support = true;
         o.allow_concurrent_memtable_write = false;
         o.inplace_callback = [](char*, std::uint32_t*, Slice, std::string*) { return UPDATE_FAILED; };
       }},
      {"UnorderedWrite", [](Options& o) { o.unordered_write = o.two_write_queues = true; }},
      {"MergeOperator", [](Options& o) { o.merge_operator = std::make_shared<FailingMerge>(); }},
      {"RowCache", [](Options& o) { o.row_cache = NewLRUCache(1 << 20); }},
      {"Blobs",
       [](Options& o) {
         o.enable_blob_files = o.enable_blob_garbage_collection = true;
         o.min_blob_size = 30;
       }},
      {"CarelessRecovery",
       [](Options& o) {
         o.wal_filter = &wal_filter;
         o.manual_wal_flush = o.best_efforts_recovery = o.avoid_flush_during_recovery = o.error_if_exists = true;
         o.paranoid_checks = false;
         o.wal_recovery_mode = WALRecoveryMode::kSkipAnyCorruptedRecords;
         o.wal_compression = kZSTD;
         o.recycle_log_file_num = 2;
       }},
      {"AtomicFlush", [](Options& o) { o.atomic_flush = true; }},
      {"StatsOnDisk", [](Options& o) { o.persist_stats_to_disk = true; }},
      {"MappedFiles", [](Options& o) { o.allow_mmap_reads = o.allow_mmap_writes = true; }},
      {"MemtablePurge", [](Options& o) { o.experimental_mempurge_threshold = 1; }},
      {"SmallLevels",
       [](Options& o) {
         o.level0_file_num_compaction_trigger = 2;
         o.target_file_size_base = o.max_bytes_for_level_base = 16 << 10;
         o.optimize_filters_for_hits = true;
         o.max_open_files = 20;
       }},
      {"SmallBlocks",
       [](Options& o) {
         o.compression = kNoCompression;
         change_tables(o, [](Tables& t) {
           t.block_size = t.metadata_block_size = 64;
           t.filter_policy.reset(NewRibbonFilterPolicy(5));
           t.partition_filters = t.cache_index_and_filter_blocks = true;
           t.checksum = kNoChecksum;
         });
       }},
  };
  return samples;
}

}  // namespace keel::test
