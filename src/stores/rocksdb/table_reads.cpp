#include "stores/rocksdb/table_reads.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <optional>
#include <span>
#include <utility>

#include "stores/storage/disk/bad_sectors.hpp"

namespace keel {
namespace {

thread_local std::uint64_t accesses_of_thread = 0;

// Aligned for `use_direct_reads`.
struct alignas(bad_sector_bytes) SectorBuffer {
  std::array<char, bad_sector_bytes> bytes;
};

// The page cache would hide that the whole disk has failed.
std::optional<ByteView> read_from_device(rocksdb::FSRandomAccessFile& file, std::uint64_t offset, SectorBuffer& into) {
  file.InvalidateCache(offset, bad_sector_bytes).PermitUncheckedError();
  rocksdb::Slice block;
  if (!file.Read(offset, bad_sector_bytes, {}, &block, into.bytes.data(), nullptr).ok()) return std::nullopt;
  std::memmove(into.bytes.data(), block.data(), block.size());
  return std::as_bytes(std::span(into.bytes).first(block.size()));
}

// Rubbish in a footer would pass for the format of a later RocksDB, whereas zeros count as damage.
void blank_unreadable_footer(std::span<char> bytes, std::uint64_t offset, std::uint64_t file_bytes,
                             const BadSectors& bad) {
  constexpr std::uint64_t footer_bytes = 64;
  for (std::uint64_t at = std::max(offset, file_bytes - std::min(file_bytes, footer_bytes)); at < offset + bytes.size();
       ++at) {
    if (bad.contains(at / bad_sector_bytes * bad_sector_bytes)) bytes[at - offset] = 0;
  }
}

class TableWithBadSectors final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  TableWithBadSectors(std::unique_ptr<rocksdb::FSRandomAccessFile> file, rocksdb::FileSystem& files, std::string path)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), files_(files), path_(std::move(path)) {}

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch, rocksdb::IODebugContext* debug) const override {
    ++accesses_of_thread;
    rocksdb::IOStatus read = target()->Read(offset, size, options, result, scratch, debug);
    if (read.ok() || !may_be_bad_sector(read.ToString())) return read;
    std::uint64_t file_bytes = 0;  // a deleted table stays open for its readers
    if (!files_.GetFileSize(path_, {}, &file_bytes, nullptr).ok()) file_bytes = offset + size;
    SectorProbe probe(offset, size, file_bytes);
    const auto buffer = std::make_unique<SectorBuffer>();
    while (const auto next = probe.next())
      probe.take(next == SectorProbe::other_file ? read_other_file(*buffer)
                                                 : read_from_device(*target(), *next, *buffer));
    if (probe.has_disk_failed() || probe.bytes().empty()) return read;
    std::memcpy(scratch, probe.bytes().data(), probe.bytes().size());
    blank_unreadable_footer({scratch, probe.bytes().size()}, offset, file_bytes, probe.bad_sectors());
    *result = {scratch, probe.bytes().size()};
    return rocksdb::IOStatus::OK();
  }

 private:
  [[nodiscard]] std::optional<ByteView> read_other_file(SectorBuffer& into) const {
    std::unique_ptr<rocksdb::FSRandomAccessFile> other;
    const std::string path = std::filesystem::path(path_).replace_filename("CURRENT");
    return files_.NewRandomAccessFile(path, {}, &other, nullptr).ok() ? read_from_device(*other, 0, into)
                                                                      : std::nullopt;
  }

  rocksdb::FileSystem& files_;
  const std::string path_;
};

}  // namespace

rocksdb::IOStatus open_table(rocksdb::FileSystem& files, const std::string& path, const rocksdb::FileOptions& options,
                             std::unique_ptr<rocksdb::FSRandomAccessFile>& file) {
  ++accesses_of_thread;
  rocksdb::IOStatus opened = files.NewRandomAccessFile(path, options, &file, nullptr);
  if (opened.ok()) file = std::make_unique<TableWithBadSectors>(std::move(file), files, path);
  return opened;
}

std::uint64_t table_accesses() { return accesses_of_thread; }

}  // namespace keel
