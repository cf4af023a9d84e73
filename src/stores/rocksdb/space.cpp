#include "stores/rocksdb/space.hpp"

#include <rocksdb/file_system.h>

#include <algorithm>
#include <limits>
#include <utility>

namespace keel {
namespace {

// With more space than this, RocksDB is left alone. That also bounds how long a compaction here holds up the log.
constexpr std::uint64_t ample_bytes = 128u << 20;
constexpr std::uint64_t min_garbage_bytes = 256u << 10;

}  // namespace

// Nothing is known of the garbage that the last run left.
RocksdbSpace::RocksdbSpace(const OpenRocksdb& open)
    : open_(open), directories_{open.path}, garbage_bytes_(ample_bytes) {
  if (const std::string wal = open.db->GetDBOptions().wal_dir; !wal.empty()) directories_.emplace_back(wal);
}

// The application's file system may have a limit of its own.
std::uint64_t RocksdbSpace::free_bytes() const {
  std::uint64_t least = std::numeric_limits<std::uint64_t>::max();
  for (const std::filesystem::path& directory : directories_) {
    least = std::min(least, 2 * disk_space(directory / "CURRENT").bytes);
    std::uint64_t own = 0;
    if (open_.has_own_env && open_.db->GetFileSystem()->GetFreeSpace(directory.string(), {}, &own, nullptr).ok())
      least = std::min(least, own);
  }
  return least;
}

Space RocksdbSpace::space() const {
  const std::uint64_t free = free_bytes();
  return {(free - std::min(free, memtable_bytes_.load())) / 2, true};
}

void RocksdbSpace::count_removed_entries(std::uint64_t bytes) { garbage_bytes_ += bytes; }

rocksdb::Status RocksdbSpace::written(std::uint64_t bytes) {
  std::uint64_t allocated = 0;  // memtables allocate large blocks, so this number alone is too high for a small disk
  open_.db->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &allocated);
  memtable_bytes_ = std::min(allocated, memtable_bytes_ + bytes + bytes / 4);
  garbage_bytes_ += bytes;
  if (garbage_bytes_ < min_garbage_bytes) return {};
  const std::uint64_t left = space().bytes;
  if (auto status = set_short(left < (is_short_ ? 2 : 1) * ample_bytes); !status.ok()) return status;
  if (!is_short_ || garbage_bytes_ < left / 2 || free_bytes() < memtable_bytes_) return {};
  garbage_bytes_ = 0;
  rocksdb::Status status = open_.flush();
  memtable_bytes_ = 0;
  return status.ok() ? compact_what_fits() : status;
}

// Turns off automatic compaction of the log while space is short: RocksDB would copy all entries, and could fill the
// disk.
rocksdb::Status RocksdbSpace::set_short(bool is_short) {
  if (std::exchange(is_short_, is_short) == is_short) return {};
  return open_.db->SetOptions(open_.raft, {{"disable_auto_compactions", is_short ? "true" : "false"}});
}

// Raft's column family comes before the application's, and makes room for them.
rocksdb::Status RocksdbSpace::compact_what_fits() {
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.allow_write_stall = true;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  for (rocksdb::ColumnFamilyHandle* const family : open_.handles) {
    if (bytes_to_compact(family) + min_garbage_bytes > free_bytes() / 8 * 7) continue;
    if (auto status = open_.db->CompactRange(options, family, nullptr, nullptr); !status.ok()) return status;
  }
  return {};
}

// How much a compaction of this family writes, at most. For the log, only the data from the first live entry on counts.
std::uint64_t RocksdbSpace::bytes_to_compact(rocksdb::ColumnFamilyHandle* family) const {
  std::uint64_t bytes = 0;
  if (family != open_.raft || !open_.is_bytewise) {
    std::uint64_t blobs = 0;
    open_.db->GetIntProperty(family, rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
    open_.db->GetIntProperty(family, rocksdb::DB::Properties::kLiveBlobFileSize, &blobs);
    return bytes + blobs;
  }
  const std::unique_ptr<rocksdb::Iterator> first(open_.db->NewIterator({}, family));
  first->SeekToFirst();
  if (!first->Valid()) return 0;
  const rocksdb::Range rest(first->key(), "t");
  open_.db->GetApproximateSizes(family, &rest, 1, &bytes).PermitUncheckedError();
  return bytes;
}

}  // namespace keel
