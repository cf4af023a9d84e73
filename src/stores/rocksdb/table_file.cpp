// A block of a table ends in a byte for its compression and a checksum of four bytes. A block of zeros is uncompressed,
// has no restart points, and so has no keys. Only its checksum depends on the file, and RocksDB's error tells it.
#include "stores/rocksdb/table_file.hpp"

#include <rocksdb/cache.h>
#include <rocksdb/file_system.h>
#include <rocksdb/flush_block_policy.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <limits>
#include <optional>
#include <utility>

#include "stores/rocksdb/env_with_files.hpp"
#include "stores/storage/disk/bad_sectors.hpp"

namespace keel {
namespace {

constexpr std::size_t block_trailer_bytes = 5;
constexpr std::size_t block_checksum_bytes = 4;

class PatchedFiles final : public rocksdb::FileSystemWrapper {
 public:
  PatchedFiles(const std::shared_ptr<FileSystem>& files, const TableFile::Patches& patches)
      : FileSystemWrapper(files), patches_(patches) {}

  [[nodiscard]] const char* Name() const override { return "keel.PatchedFiles"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    auto opened = target()->NewRandomAccessFile(path, options, file, debug);
    if (opened.ok()) *file = std::make_unique<File>(std::move(*file), patches_);
    return opened;
  }

 private:
  class File final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    File(std::unique_ptr<rocksdb::FSRandomAccessFile> inner, const TableFile::Patches& patches)
        : FSRandomAccessFileOwnerWrapper(std::move(inner)), patches_(patches) {}

    rocksdb::IOStatus Read(std::uint64_t offset, std::size_t bytes, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch, rocksdb::IODebugContext* debug) const override {
      auto read = FSRandomAccessFileOwnerWrapper::Read(offset, bytes, options, result, scratch, debug);
      if (!read.ok() || patches_.empty()) return read;
      std::memmove(scratch, result->data(), result->size());
      *result = {scratch, result->size()};
      for (const auto& [at, patch] : patches_) {
        const std::uint64_t begin = std::max(at, offset);
        const std::uint64_t end = std::min<std::uint64_t>(at + patch.size(), offset + result->size());
        if (begin < end) patch.copy(scratch + (begin - offset), end - begin, begin - at);
      }
      return read;
    }

   private:
    const TableFile::Patches& patches_;
  };

  const TableFile::Patches& patches_;
};

std::optional<std::uint64_t> number_after(std::string_view text, std::size_t at, std::string_view label) {
  if (at == std::string_view::npos) return std::nullopt;
  text.remove_prefix(at + label.size());
  std::uint64_t number = 0;
  const bool is_number = std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc();
  return is_number ? std::optional(number) : std::nullopt;
}

// Keys with different first bytes never share a block, so damage among the application's keys spares the records.
class BlocksByFirstByte final : public rocksdb::FlushBlockPolicyFactory {
 public:
  [[nodiscard]] const char* Name() const override { return "keel.BlocksByFirstByte"; }
  [[nodiscard]] rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(const rocksdb::BlockBasedTableOptions& options,
                                                               const rocksdb::BlockBuilder& block) const override {
    return new Policy(rocksdb::FlushBlockBySizePolicyFactory().NewFlushBlockPolicy(options, block));
  }

 private:
  class Policy final : public rocksdb::FlushBlockPolicy {
   public:
    explicit Policy(rocksdb::FlushBlockPolicy* by_size) : by_size_(by_size) {}
    bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
      const std::optional<char> before = std::exchange(first_byte_, key[0]);  // RocksDB has added 8 bytes to the key
      return by_size_->Update(key, value) || before.value_or(key[0]) != key[0];
    }

   private:
    const std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
    std::optional<char> first_byte_;
  };
};

// A blanked block leaves a file with fewer keys than its properties say. Older versions of RocksDB do not count them.
template <class Options>
void accept_fewer_keys(Options& options) {
  if constexpr (requires { options.compaction_verify_record_count; }) options.compaction_verify_record_count = false;
}

std::unique_ptr<rocksdb::SstFileReader> make_reader(rocksdb::Env& env, const rocksdb::BlockBasedTableOptions& tables) {
  rocksdb::Options options;
  options.env = &env;
  options.max_sequential_skip_in_iterations = std::numeric_limits<std::uint64_t>::max();  // so that it skips no block
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  return std::make_unique<rocksdb::SstFileReader>(options);
}

}  // namespace

std::optional<BlockMismatch> block_mismatch_in(const rocksdb::Status& status) {
  const std::string text = status.ToString();
  if (!status.IsCorruption() || !text.contains("block checksum mismatch: stored")) return std::nullopt;
  const auto first = [&](std::string_view label) { return number_after(text, text.find(label), label); };
  const auto last = [&](std::string_view label) { return number_after(text, text.rfind(label), label); };
  const auto stored = first(" = ");
  const auto computed = first(", computed = ");
  const auto offset = last(" offset ");
  const auto size = last(" size ");
  if (!stored || !computed || !offset || !size || *size > std::numeric_limits<std::uint32_t>::max())
    return std::nullopt;
  // A CRC is stored rotated and with a constant added, and is shown without that.
  const int rotation = first(", type = ") == std::uint64_t{rocksdb::kCRC32c} ? 15 : 0;
  const auto as_stored = [rotation](std::uint64_t sum) { return std::rotr(static_cast<std::uint32_t>(sum), rotation); };
  return BlockMismatch{*offset, *size + block_trailer_bytes, as_stored(*computed) - as_stored(*stored)};
}

// With a shortened key in the index, a block would seem to reach up to the first key of the next.
void prepare_for_damage(rocksdb::Options& options) {
  auto tables = *options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  tables.flush_block_policy_factory = std::make_shared<BlocksByFirstByte>();
  tables.index_shortening = rocksdb::BlockBasedTableOptions::IndexShorteningMode::kNoShortening;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  accept_fewer_keys(options);
}

TableFile::TableFile(const rocksdb::Options& database, std::string path)
    : path_(std::move(path)),
      filters_(database.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()->filter_policy),
      env_(std::make_unique<EnvWithFiles>(database.env,
                                          std::make_shared<PatchedFiles>(database.env->GetFileSystem(), patches_))) {}

rocksdb::Status TableFile::open() {
  rocksdb::BlockBasedTableOptions tables;
  tables.no_block_cache = true;
  reader_ = make_reader(*env_, tables);
  return reader_->Open(path_);
}

// With a cache, RocksDB reads all partitions of the index and the filter at once.
rocksdb::Status TableFile::open_as_database() {
  rocksdb::BlockBasedTableOptions tables;
  tables.block_cache = rocksdb::NewLRUCache(1u << 20, 0);
  tables.filter_policy = filters_;
  reader_ = make_reader(*env_, tables);
  return reader_->Open(path_);
}

rocksdb::Status TableFile::scan(const Span& span, const RangeDatabase::Visit& visit) {
  const rocksdb::Slice end(span.end);
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  if (!span.end.empty()) options.iterate_upper_bound = &end;
  const std::unique_ptr<rocksdb::Iterator> at(reader_->NewIterator(options));
  at->Seek(span.begin);
  while (at->Valid() && visit(at->key().ToStringView(), at->value().ToStringView()))
    at->Next();
  return at->status();
}

rocksdb::Status TableFile::check(const Span& span) {
  return scan(span, [](std::string_view, std::string_view) { return true; });
}

// The scan fails at each damaged block twice: with the bytes on the disk, and with zeros that lack their checksum.
rocksdb::Status TableFile::patch_damaged_blocks() {
  Span left;
  const auto pass = [&](std::string_view key, std::string_view) { return left.begin = key, true; };
  while (true) {
    rocksdb::Status read = scan(left, pass);
    const auto damaged = block_mismatch_in(read);
    if (!damaged || patches_.contains(damaged->offset)) return read;
    std::string& block = patches_[damaged->offset] = std::string(damaged->bytes, '\0');
    const auto zeros =
        block_mismatch_in(scan({left.begin, {}}, [](std::string_view, std::string_view) { return true; }));
    if (!zeros || zeros->offset != damaged->offset) return read;
    for (std::size_t byte = 0; byte < block_checksum_bytes; ++byte)
      block[block.size() - block_checksum_bytes + byte] = static_cast<char>(zeros->shortage >> (8 * byte));
  }
}

// A disk may fail one read of a block and not the next. So the patches make each read of these blocks fail while the
// kept spans are checked.
rocksdb::Status TableFile::blank_damaged_blocks(const std::vector<Span>& kept) {
  if (auto patched = patch_damaged_blocks(); !patched.ok() || patches_.empty()) return patched;
  const Patches blanks = patches_;
  for (auto& [offset, block] : patches_)
    ++block.back();
  for (const Span& span : kept) {
    if (auto whole = check(span); !whole.ok()) return whole;
  }
  patches_.clear();
  return write_patches(*env_->GetFileSystem(), path_, blanks);
}

// Adjacent patches become one write, because only a write of the whole sector heals a bad one. Linux makes no exception for
// the last sector of a file, so a write that reaches it is padded, and the file is cut back at once.
rocksdb::Status write_patches(rocksdb::FileSystem& files, const std::string& path, const TableFile::Patches& patches) {
  std::unique_ptr<rocksdb::FSRandomRWFile> file;
  if (auto opened = files.NewRandomRWFile(path, {}, &file, nullptr); !opened.ok()) return opened;
  std::error_code failed;
  const std::uint64_t size = std::filesystem::file_size(path, failed);
  const std::size_t rest = size % bad_sector_bytes;
  for (auto next = patches.begin(); next != patches.end();) {
    auto [offset, bytes] = *next;
    while (++next != patches.end() && next->first == offset + bytes.size())
      bytes += next->second;
    const bool needs_padding = !failed && rest != 0 && offset + bytes.size() == size && bytes.size() >= rest;
    if (needs_padding) bytes.append(bad_sector_bytes - rest, '\0');
    rocksdb::Status written = file->Write(offset, bytes, {}, nullptr);
    if (needs_padding) std::filesystem::resize_file(path, size, failed);
    if (needs_padding && failed) return rocksdb::Status::IOError(path, failed.message());
    if (!written.ok()) return written;
  }
  if (auto synced = file->Sync({}, nullptr); !synced.ok()) return synced;
  return file->Close({}, nullptr);
}

}  // namespace keel
