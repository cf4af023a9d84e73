#include "stores/rocksdb/table_scrubber.hpp"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <random>
#include <utility>
#include <vector>

#include "stores/rocksdb/table_file.hpp"

namespace keel {
namespace {

constexpr std::uint64_t cost_of_opening = 16u << 10;
// One lookup for so many bytes tells what share of them is erased.
constexpr std::uint64_t bytes_per_lookup = 512u << 10;

}  // namespace

// The order is random, or a host that restarts often would never reach the last tables.
void TableScrubber::begin_pass() {
  damaged_.parity().delete_orphans();
  std::vector<rocksdb::LiveFileMetaData> files;
  db_.GetLiveFilesMetaData(&files);
  for (const rocksdb::LiveFileMetaData& file : files)
    paths_.push_back(file.directory + "/" + file.relative_filename);
  std::ranges::shuffle(paths_, std::minstd_rand(std::random_device()()));
}

RangeDatabase::Scrubbed TableScrubber::step(std::uint64_t bytes) {
  if (paths_.empty()) begin_pass();
  RangeDatabase::Scrubbed found;
  for (std::uint64_t opened = 0; !paths_.empty() && opened + found.bytes < bytes; opened += cost_of_opening) {
    if (read_table(bytes - opened, found)) break;
    paths_.pop_front();
    next_key_.clear();
  }
  found.ends_pass = paths_.empty();
  return found;
}

bool TableScrubber::read_table(std::uint64_t bytes, RangeDatabase::Scrubbed& found) {
  TableFile file(db_.GetOptions(), paths_.front());
  rocksdb::Status status = next_key_.empty() ? file.open_as_database() : file.open();
  const std::string first = std::exchange(next_key_, {});
  RangeDatabase::Span piece;  // since the last lookup, up to and with its end
  std::uint64_t piece_bytes = 0;
  const auto end_piece = [&] {
    if (piece_bytes > 0 && is_erased(piece.end)) {
      found.erased = found.erased.joined({piece.begin, piece.end + '\0'});
      found.erased_bytes += piece_bytes;
    }
    piece_bytes = 0;
  };
  const auto visit = [&](std::string_view key, std::string_view value) {
    if (piece_bytes == 0) piece.begin = key;
    piece.end = key;
    piece_bytes += key.size() + value.size();
    found.bytes += key.size() + value.size();
    if (piece_bytes >= bytes_per_lookup) end_piece();
    if (found.bytes >= bytes) next_key_ = piece.end + '\0';
    return next_key_.empty();
  };
  if (status.ok()) status = file.scan({first, {}}, visit);
  end_piece();
  if (status.ok() && next_key_.empty() && !damaged_.parity().protects(paths_.front()))
    damaged_.parity().protect(paths_.front());
  // A compaction may have deleted the table. Any other error is left to the reads that need the table.
  if (!status.ok() && !damaged_.note(status) && db_.GetEnv()->FileExists(paths_.front()).ok())
    rocksdb::Warn(db_.GetDBOptions().info_log, "Keel cannot scrub a table: %s", status.ToString().c_str());
  return !next_key_.empty();
}

bool TableScrubber::is_erased(std::string_view key) const {
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  rocksdb::PinnableSlice value;
  return db_.Get(options, db_.DefaultColumnFamily(), key, &value).IsNotFound();
}

}  // namespace keel
