// A file system for RocksDB whose disk has bad sectors.
#pragma once

#include <rocksdb/file_system.h>

#include <cerrno>
#include <filesystem>
#include <mutex>
#include <set>
#include <string>
#include <system_error>
#include <utility>

namespace keel::test {

// As in Linux, a write heals a sector only if it covers all of it, even at the end of a file.
class BadSectorFiles final : public rocksdb::FileSystemWrapper {
 public:
  BadSectorFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

  void spoil(const std::string& path, std::uint64_t offset) {
    const std::scoped_lock lock(mutex_);
    bad_.emplace(path, offset / sector * sector);
  }
  // So many reads of any file fail, after `good` further ones.
  void fail_reads(int count, int good = 0) {
    const std::scoped_lock lock(mutex_);
    good_reads_ = good;
    failing_reads_ = count;
  }
  void heal() {
    const std::scoped_lock lock(mutex_);
    bad_.clear();
    failing_reads_ = 0;
  }
  [[nodiscard]] std::size_t bad_sectors() {
    const std::scoped_lock lock(mutex_);
    return bad_.size();
  }

  [[nodiscard]] const char* Name() const override { return "BadSectorFiles"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    auto opened = target()->NewRandomAccessFile(path, options, file, debug);
    if (opened.ok()) *file = std::make_unique<Reader>(std::move(*file), *this, path);
    return opened;
  }
  rocksdb::IOStatus NewRandomRWFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSRandomRWFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    auto opened = target()->NewRandomRWFile(path, options, file, debug);
    if (opened.ok()) *file = std::make_unique<Writer>(std::move(*file), *this, path);
    return opened;
  }

 private:
  static constexpr std::uint64_t sector = 4096;

  static rocksdb::IOStatus failure() { return rocksdb::IOStatus::IOError(std::generic_category().message(EIO)); }

  struct Reader final : rocksdb::FSRandomAccessFileOwnerWrapper {
    Reader(std::unique_ptr<rocksdb::FSRandomAccessFile> inner, BadSectorFiles& all, std::string name)
        : FSRandomAccessFileOwnerWrapper(std::move(inner)), files(all), path(std::move(name)) {}
    rocksdb::IOStatus Read(std::uint64_t offset, std::size_t bytes, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch, rocksdb::IODebugContext* debug) const override {
      return files.may_read(path, offset, bytes) ? target()->Read(offset, bytes, options, result, scratch, debug)
                                                 : failure();
    }

    BadSectorFiles& files;
    const std::string path;
  };
  struct Writer final : rocksdb::FSRandomRWFileOwnerWrapper {
    Writer(std::unique_ptr<rocksdb::FSRandomRWFile> inner, BadSectorFiles& all, std::string name)
        : FSRandomRWFileOwnerWrapper(std::move(inner)), files(all), path(std::move(name)) {}
    rocksdb::IOStatus Write(std::uint64_t offset, const rocksdb::Slice& bytes, const rocksdb::IOOptions& options,
                            rocksdb::IODebugContext* debug) override {
      return files.may_write(path, offset, offset + bytes.size())
                 ? FSRandomRWFileOwnerWrapper::Write(offset, bytes, options, debug)
                 : failure();
    }

    BadSectorFiles& files;
    const std::string path;
  };

  bool may_read(const std::string& path, std::uint64_t offset, std::size_t bytes) {
    const std::scoped_lock lock(mutex_);
    if (failing_reads_ > 0 && good_reads_-- <= 0) return --failing_reads_, false;
    return bad_.lower_bound({path, offset / sector * sector}) == bad_.lower_bound({path, offset + bytes});
  }
  bool may_write(const std::string& path, std::uint64_t begin, std::uint64_t end) {
    const std::scoped_lock lock(mutex_);
    for (std::uint64_t at = begin / sector * sector; at < end; at += sector) {
      const bool is_covered = at >= begin && at + sector <= end;
      if (is_covered) bad_.erase({path, at});
      if (bad_.contains({path, at})) return false;
    }
    return true;
  }

  std::mutex mutex_;
  std::set<std::pair<std::string, std::uint64_t>> bad_;
  int good_reads_ = 0;
  int failing_reads_ = 0;
};

}  // namespace keel::test
