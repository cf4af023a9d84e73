#pragma once

#include <rocksdb/options.h>
#include <rocksdb/sst_file_reader.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "stores/storage/database/range_database.hpp"

namespace keel {

// One table of a database, read from the disk beside the database and its cache.
class TableFile {
 public:
  using Span = RangeDatabase::Span;

  // `database` are the options of the open database.
  TableFile(const rocksdb::Options& database, std::string path);

  // Call one of these first. `open_as_database` also checks all indexes and filters, which the database needs to open
  // the file.
  [[nodiscard]] rocksdb::Status open();
  [[nodiscard]] rocksdb::Status open_as_database();

  // Visits the values in this file, whether or not a later file hides them. An empty end means the end of the file.
  [[nodiscard]] rocksdb::Status scan(const Span& span, const RangeDatabase::Visit& visit);
  // Reads the span to its end.
  [[nodiscard]] rocksdb::Status check(const Span& span);

  // Overwrites each damaged block with an empty one, so that compactions can read the file again. RocksDB has no way to
  // drop a part of a file, nor any file of level 0. Changes nothing, and fails with `Corruption`, if reading one of the
  // `kept` spans needs such a block.
  [[nodiscard]] rocksdb::Status blank_damaged_blocks(const std::vector<Span>& kept);

  // Bytes that reads get in place of those on the disk, by their offset.
  using Patches = std::map<std::uint64_t, std::string>;

 private:
  [[nodiscard]] rocksdb::Status patch_damaged_blocks();

  const std::string path_;
  const std::shared_ptr<const rocksdb::FilterPolicy> filters_;
  Patches patches_;
  const std::unique_ptr<rocksdb::Env> env_;
  std::unique_ptr<rocksdb::SstFileReader> reader_;
};

// Overwrites these places of a table, durably. A write that a crash tears leaves its place damaged, as it was.
[[nodiscard]] rocksdb::Status write_patches(rocksdb::FileSystem& files, const std::string& path,
                                            const TableFile::Patches& patches);

// RocksDB says which block is damaged only in its message:
//   block checksum mismatch: stored = 7, computed = 9, type = 4  in ranges/000012.sst offset 20485 size 16390
struct BlockMismatch {
  std::uint64_t offset;
  std::size_t bytes;       // with the trailer
  std::uint32_t shortage;  // what the checksum in the file lacks
};
// Empty for any other status.
[[nodiscard]] std::optional<BlockMismatch> block_mismatch_in(const rocksdb::Status& status);

// Sets the options that keep the effect of a damaged block small, and that let a compaction read a blanked one.
void prepare_for_damage(rocksdb::Options& options);

}  // namespace keel
