#include "stores/rocksdb/table_parity.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/wire/checksum.hpp"
#include "stores/rocksdb/table_file.hpp"
#include "stores/rocksdb/table_reads.hpp"
#include "stores/storage/disk/bad_sectors.hpp"

namespace keel {
namespace {

constexpr std::size_t table_footer_bytes = 64;
constexpr std::size_t table_piece_bytes = 64u << 10;

std::string parity_of(std::filesystem::path table) { return table.replace_extension(".parity").string(); }

}  // namespace

std::string TableParity::path_of(std::uint64_t table) const {
  return (folder_ / fmt::format("{:06}.sst", table)).string();
}

bool TableParity::read(const std::string& path, std::uint64_t offset, std::size_t piece_bytes,
                       OnBadSector on_bad_sector, const std::function<void(ByteView)>& take) const {
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  const rocksdb::IOStatus opened = on_bad_sector == OnBadSector::fail
                                       ? target()->NewRandomAccessFile(path, {}, &file, nullptr)
                                       : open_table(*target(), path, {}, file);
  if (!opened.ok()) return false;
  std::string buffer(piece_bytes, '\0');
  for (rocksdb::Slice piece; file->Read(offset, piece_bytes, {}, &piece, buffer.data(), nullptr).ok();
       offset += piece_bytes) {
    if (!piece.empty()) take(std::as_bytes(std::span(piece.data(), piece.size())));
    if (piece.size() < piece_bytes) return true;
  }
  return false;
}

std::optional<Trailer> TableParity::stored_for(const std::string& table) const {
  std::optional<Trailer> stored;
  const auto decode = [&](ByteView bytes) { stored = decode_trailer(bytes); };
  return read(parity_of(table), 0, trailer_bytes + 1, OnBadSector::fail, decode) ? stored : std::nullopt;
}

std::optional<std::uint64_t> TableParity::checksum_of_footer(const std::string& table, std::uint64_t end) const {
  std::optional<std::uint64_t> checksum;
  const auto take = [&](ByteView footer) { checksum = wire::checksum_of(footer); };
  const std::uint64_t footer = end - std::min<std::uint64_t>(end, table_footer_bytes);
  return read(table, footer, parity_bytes, OnBadSector::read_rubbish, take) ? checksum : std::nullopt;
}

void TableParity::protect(const std::string& table) {
  forget(table);
  SegmentParity parity;
  if (!read(table, 0, table_piece_bytes, OnBadSector::fail, [&](ByteView bytes) { parity.add(bytes); })) return;
  const std::optional<std::uint64_t> footer = checksum_of_footer(table, parity.end());
  if (!footer) return;
  std::string bytes(trailer_bytes, '\0');
  encode(parity.trailer(*footer, 0), std::as_writable_bytes(std::span(bytes)));
  rocksdb::WriteStringToFile(target(), bytes, parity_of(table)).PermitUncheckedError();
}

void TableParity::forget(const std::string& table) {
  target()->DeleteFile(parity_of(table), {}, nullptr).PermitUncheckedError();
  const std::scoped_lock lock(mutex_);
  beyond_repair_.erase(table);
}

void TableParity::delete_orphans() {
  std::vector<std::string> names;
  target()->GetChildren(folder_.string(), {}, &names, nullptr).PermitUncheckedError();
  for (const std::string& name : names) {
    const std::string table = (folder_ / name).replace_extension(".sst").string();
    if (name.ends_with(".parity") && target()->FileExists(table, {}, nullptr).IsNotFound()) forget(table);
  }
}

// The parity may be that of an earlier table with this number, but no whole table ends in a zero.
bool TableParity::cut_padding(const std::string& table, std::uint64_t end) {
  const std::uint64_t padded = (end + bad_sector_bytes - 1) / bad_sector_bytes * bad_sector_bytes;
  std::error_code failed;
  if (padded == end || std::filesystem::file_size(table, failed) != padded) return false;
  bool ends_in_zero = false;
  const auto take = [&](ByteView last) { ends_in_zero = last.back() == std::byte{0}; };
  if (!read(table, padded - 1, bad_sector_bytes, OnBadSector::fail, take) || !ends_in_zero) return false;
  std::filesystem::resize_file(table, end, failed);
  return !failed;
}

// Each patch is proven by its own checksum, so those that were found are written even if other damage stays.
bool TableParity::restore(const std::string& table) {
  const std::scoped_lock one_at_a_time(restoring_);
  if (const std::scoped_lock lock(mutex_); beyond_repair_.contains(table)) return false;
  const std::optional<Trailer> stored = stored_for(table);
  const bool was_padded = stored && cut_padding(table, stored->end);
  const auto read_into = [&](auto& sums) {
    return read(table, 0, table_piece_bytes, OnBadSector::read_rubbish, [&](ByteView bytes) { sums.add(bytes); });
  };
  SegmentParity found;
  if (!stored || !read_into(found)) return false;
  SectorSearch search(*stored, found);
  if (search.is_complete()) return was_padded;
  if (found.end() == stored->end && !read_into(search)) return false;
  TableFile::Patches patches;
  for (const auto& [offset, bytes] : search.patches())
    patches[offset].assign(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  const bool is_whole = !patches.empty() && write_patches(*target(), table, patches).ok() && search.is_complete();
  const std::scoped_lock lock(mutex_);
  if (!is_whole) return beyond_repair_.insert(table), false;
  restored_.push_back(fmt::format("{} at byte {}: damage was restored from parity", table, patches.begin()->first));
  return true;
}

std::vector<std::string> TableParity::take_restored() {
  const std::scoped_lock lock(mutex_);
  return std::exchange(restored_, {});
}

rocksdb::IOStatus TableParity::NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                                   std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                                   rocksdb::IODebugContext* debug) {
  if (!path.ends_with(".sst")) return target()->NewRandomAccessFile(path, options, file, debug);
  const std::optional<Trailer> stored = stored_for(path);
  if (stored && checksum_of_footer(path, stored->end) != stored->salt) restore(path);
  return open_table(*target(), path, options, *file);
}

}  // namespace keel
