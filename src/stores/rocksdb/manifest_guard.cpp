#include "stores/rocksdb/manifest_guard.hpp"

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "stores/rocksdb/env_with_files.hpp"

namespace keel {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// A line has the size twice, so that one which is torn or damaged is recognized. No line crosses a sector.
constexpr std::size_t size_line_bytes = 32;
std::string line_for_size(std::uint64_t size) { return fmt::format("{0:015} {0:015}\n", size); }

bool is_manifest(const std::filesystem::path& path) {
  return path.filename().string().starts_with("MANIFEST-") && !path.has_extension();
}

class ManifestWriter final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  ManifestWriter(std::unique_ptr<FSWritableFile> manifest, std::unique_ptr<FSWritableFile> sizes)
      : FSWritableFileOwnerWrapper(std::move(manifest)), sizes_(std::move(sizes)) {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options, IODebugContext* debug) override {
    size_ += data.size();
    return target()->Append(data, options, debug);
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo& checksum,
                  IODebugContext* debug) override {
    size_ += data.size();
    return target()->Append(data, options, checksum, debug);
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return note_size(target()->Sync(options, debug), options);
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return note_size(target()->Fsync(options, debug), options);
  }

 private:
  IOStatus note_size(IOStatus status, const IOOptions& options) {
    if (status.ok()) status = sizes_->Append(line_for_size(size_), options, nullptr);
    if (status.ok()) status = sizes_->Flush(options, nullptr);
    return status.ok() ? sizes_->Sync(options, nullptr) : status;
  }

  const std::unique_ptr<FSWritableFile> sizes_;
  std::uint64_t size_ = 0;  // RocksDB does not use the file again after an error
};

class PrefixReader final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  PrefixReader(std::unique_ptr<FSSequentialFile> file, std::uint64_t size)
      : FSSequentialFileOwnerWrapper(std::move(file)), left_(size) {}

  IOStatus Read(std::size_t wanted, const IOOptions& options, rocksdb::Slice* result, char* scratch,
                IODebugContext* debug) override {
    IOStatus status = target()->Read(std::min<std::uint64_t>(wanted, left_), options, result, scratch, debug);
    if (status.ok()) left_ -= result->size();
    return status;
  }

 private:
  std::uint64_t left_;
};

class ManifestFiles final : public rocksdb::FileSystemWrapper {
 public:
  ManifestFiles(const std::shared_ptr<FileSystem>& files, bool reads_only_synced)
      : FileSystemWrapper(files), reads_only_synced_(reads_only_synced) {}

  [[nodiscard]] const char* Name() const override { return "keel.ManifestFiles"; }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file, IODebugContext* debug) override {
    if (!is_manifest(path)) return target()->NewWritableFile(path, options, file, debug);
    remove_unused_sizes(std::filesystem::path(path).parent_path());
    std::unique_ptr<rocksdb::FSWritableFile> sizes;
    IOStatus status = target()->NewWritableFile(path + std::string(synced_sizes_suffix), options, &sizes, debug);
    if (status.ok()) status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok()) *file = std::make_unique<ManifestWriter>(std::move(*file), std::move(sizes));
    return status;
  }

  IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file, IODebugContext* debug) override {
    IOStatus status = target()->NewSequentialFile(path, options, file, debug);
    const auto size = status.ok() && reads_only_synced_ && is_manifest(path) ? synced_size_of(path) : std::nullopt;
    if (size) *file = std::make_unique<PrefixReader>(std::move(*file), *size);
    return status;
  }

 private:
  // A manifest is torn only while its sizes are at rest. So a last line that is not whole is damage, and proves nothing.
  std::optional<std::uint64_t> synced_size_of(const std::string& manifest) {
    std::string lines;
    const IOStatus read = rocksdb::ReadFileToString(target(), manifest + std::string(synced_sizes_suffix), &lines);
    if (!read.ok() || lines.size() < size_line_bytes) return std::nullopt;
    const std::string_view last = std::string_view(lines).substr(lines.size() - size_line_bytes);
    std::uint64_t size = 0;
    std::from_chars(last.begin(), last.end(), size);
    return last == line_for_size(size) ? std::optional(size) : std::nullopt;
  }

  // RocksDB removes old manifests without this file system. What cannot be removed now goes with the next manifest.
  void remove_unused_sizes(const std::filesystem::path& directory) {
    std::vector<std::string> names;
    target()->GetChildren(directory, {}, &names, nullptr).PermitUncheckedError();
    for (const std::string& name : names) {
      if (!name.ends_with(synced_sizes_suffix)) continue;
      const std::string manifest = name.substr(0, name.size() - synced_sizes_suffix.size());
      if (is_manifest(manifest) && std::ranges::count(names, manifest) == 0)
        target()->DeleteFile(directory / name, {}, nullptr).PermitUncheckedError();
    }
  }

  const bool reads_only_synced_;
};

}  // namespace

std::shared_ptr<rocksdb::Env> guard_manifest(const rocksdb::Options& options, const std::filesystem::path& directory) {
  std::vector<std::string> families;
  const bool is_unreadable = rocksdb::DB::ListColumnFamilies(options, directory.string(), &families).IsCorruption();
  return std::make_shared<EnvWithFiles>(options.env,
                                        std::make_shared<ManifestFiles>(options.env->GetFileSystem(), is_unreadable));
}

}  // namespace keel
