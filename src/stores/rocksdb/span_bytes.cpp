#include "stores/rocksdb/span_bytes.hpp"

#include <rocksdb/table_properties.h>

#include <memory>
#include <optional>

#include "stores/rocksdb/perf_counters.hpp"

namespace keel {
namespace {

// RocksDB's own estimate for memtables comes from the upper levels of a skip list, and can be off by several times.
std::uint64_t unflushed_in(rocksdb::DB& db, const rocksdb::Range& range) {
  const WithoutCounters uncounted;
  rocksdb::ReadOptions in_memory;
  in_memory.read_tier = rocksdb::kMemtableTier;
  in_memory.iterate_upper_bound = &range.limit;
  const std::unique_ptr<rocksdb::Iterator> at(db.NewIterator(in_memory));
  std::uint64_t bytes = 0;
  for (at->Seek(range.start); at->Valid(); at->Next())
    bytes += at->key().size() + at->value().size();
  return bytes;
}

// The bytes of keys and values for each stored byte, in these tables as a whole. Tables know nothing of the values that
// an application has moved to blob files.
std::optional<double> compression_in(rocksdb::DB& db, const rocksdb::Range& range) {
  std::uint64_t blobs = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kLiveBlobFileSize, &blobs);
  rocksdb::TablePropertiesCollection tables;
  if (blobs > 0 || !db.GetPropertiesOfTablesInRange(db.DefaultColumnFamily(), &range, 1, &tables).ok())
    return std::nullopt;
  double content = 0;
  double stored = 1;
  for (const auto& [name, table] : tables) {
    content += static_cast<double>(table->raw_key_size + table->raw_value_size);
    stored += static_cast<double>(table->data_size);
  }
  return content / stored;
}

}  // namespace

// Memory comes first, so that a flush meanwhile cannot make the estimate too low.
std::uint64_t bytes_of_span(rocksdb::DB& db, const RangeDatabase::Span& span, RangeDatabase::Measure measure) {
  using Measure = RangeDatabase::Measure;
  const rocksdb::Range range(span.begin, span.end);
  const std::uint64_t unflushed = measure == Measure::files ? 0 : unflushed_in(db, range);
  std::uint64_t stored = 0;
  if (!db.GetApproximateSizes(rocksdb::SizeApproximationOptions(), db.DefaultColumnFamily(), &range, 1, &stored).ok())
    return RangeDatabase::unknown_bytes;
  if (measure != Measure::content) return stored + unflushed;
  const std::optional<double> ratio = compression_in(db, range);
  if (!ratio) return RangeDatabase::unknown_bytes;
  return unflushed + static_cast<std::uint64_t>(static_cast<double>(stored + negligible_bytes) * *ratio);
}

}  // namespace keel
