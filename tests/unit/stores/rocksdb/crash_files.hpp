// A file system for RocksDB that loses power, or whose process is killed, at any write.
#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <mutex>
#include <numeric>
#include <string>
#include <thread>
#include <utility>

#include "store_crashes.hpp"

namespace keel::test {

// RocksDB sleeps for a second after each failed flush, and a crash test makes many of them fail.
class EnvWithoutSleep final : public rocksdb::EnvWrapper {
 public:
  explicit EnvWithoutSleep(const std::shared_ptr<rocksdb::FileSystem>& files)
      : EnvWrapper(rocksdb::NewCompositeEnv(files)) {
    file_system_ = files;
  }
  void SleepForMicroseconds(int /*micros*/) override { std::this_thread::yield(); }
};

// Counts the operations that change a file or directory. From the chosen one on, all of them fail, as if the process had
// ended there; the first of them still writes a half of its bytes. Created, renamed and deleted files stay so.
class CrashFiles final : public rocksdb::FileSystemWrapper {
 public:
  static CrashFiles& get() { return *shared(); }
  // For RocksdbOptions::configure.
  static void use(rocksdb::Options& options) {
    static EnvWithoutSleep env(shared());
    options.env = &env;
    // Faster starts: files of this size are allocated, and so many threads begun.
    options.write_buffer_size = 64 << 10;
    options.max_file_opening_threads = 1;
  }

  const char* Name() const override { return "CrashFiles"; }

  // Counts from 1. 0 for never.
  void crash_at(std::uint64_t operation) {
    const std::scoped_lock lock(mutex_);
    crash_at_ = operation;
    count_ = 0;
  }
  [[nodiscard]] bool has_crashed() {
    const std::scoped_lock lock(mutex_);
    return crash_at_ != 0 && count_ >= crash_at_;
  }
  // Begins anew with what the crash left. No database may be open.
  void restart(Unsynced unsynced) {
    const std::scoped_lock lock(mutex_);
    for (const auto& [path, size] : synced_) {
      if (unsynced == Unsynced::kept || !std::filesystem::exists(path)) continue;
      const auto written = std::filesystem::file_size(path);
      if (unsynced == Unsynced::lost) {
        std::filesystem::resize_file(path, std::min(written, size));
      } else if (unsynced == Unsynced::end_zeroed) {
        std::filesystem::resize_file(path, std::min(written, std::midpoint(size, written)));
        std::filesystem::resize_file(path, written);
      } else {
        std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
        for (std::uint64_t at = size; at < written; at += std::uint64_t{2} * sector)
          file.seekp(static_cast<std::streamoff>(at))
              .write(zeros.data(), std::min<std::streamsize>(sector, static_cast<std::streamsize>(written - at)));
      }
    }
    synced_.clear();
    crash_at_ = 0;
  }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override {
    if (!begin()) return gone();
    const auto made = FileSystemWrapper::NewWritableFile(path, options, file, context);
    if (!made.ok()) return made;
    *file = std::make_unique<File>(*this, path, std::move(*file));
    const std::scoped_lock lock(mutex_);
    synced_[path] = 0;
    return made;
  }
  rocksdb::IOStatus NewDirectory(const std::string&, const rocksdb::IOOptions&,
                                 std::unique_ptr<rocksdb::FSDirectory>* directory, rocksdb::IODebugContext*) override {
    *directory = std::make_unique<Directory>();
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override {
    if (!begin()) return gone();
    const std::scoped_lock lock(mutex_);
    if (const auto moved = synced_.extract(from)) synced_[to] = moved.mapped();
    return FileSystemWrapper::RenameFile(from, to, options, context);
  }
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override {
    return begin() ? FileSystemWrapper::DeleteFile(path, options, context) : gone();
  }
  rocksdb::IOStatus CreateDirIfMissing(const std::string& path, const rocksdb::IOOptions& options,
                                       rocksdb::IODebugContext* context) override {
    return begin() ? FileSystemWrapper::CreateDirIfMissing(path, options, context) : gone();
  }

 private:
  static constexpr std::streamsize sector = 64;  // smaller than a disk's, to hit more records
  static constexpr std::array<char, sector> zeros{};

  class File final : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    File(CrashFiles& files, std::string path, std::unique_ptr<rocksdb::FSWritableFile> file)
        : FSWritableFileOwnerWrapper(std::move(file)), files_(files), path_(std::move(path)) {}

    using FSWritableFileOwnerWrapper::Append;
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* context) override {
      bool is_first = false;
      if (files_.begin(&is_first)) return target()->Append(data, options, context);
      if (is_first) (void)target()->Append({data.data(), data.size() / 2}, options, context);
      return gone();
    }
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             const rocksdb::DataVerificationInfo&, rocksdb::IODebugContext* context) override {
      return Append(data, options, context);
    }
    // This program is not really killed, so nothing needs the device.
    rocksdb::IOStatus Sync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* context) override {
      if (!files_.begin()) return gone();
      const std::scoped_lock lock(files_.mutex_);
      files_.synced_[path_] = target()->GetFileSize(options, context);
      return rocksdb::IOStatus::OK();
    }
    rocksdb::IOStatus Fsync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* context) override {
      return Sync(options, context);
    }

   private:
    CrashFiles& files_;
    const std::string path_;
  };

  struct Directory final : rocksdb::FSDirectory {
    rocksdb::IOStatus Fsync(const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
      return rocksdb::IOStatus::OK();
    }
    rocksdb::IOStatus Close(const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
      return rocksdb::IOStatus::OK();
    }
  };

  CrashFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  static const std::shared_ptr<CrashFiles>& shared() {
    static const std::shared_ptr<CrashFiles> files(new CrashFiles);
    return files;
  }
  static rocksdb::IOStatus gone() { return rocksdb::IOStatus::IOError("the process has ended"); }

  // Whether this operation takes place.
  bool begin(bool* is_first = nullptr) {
    const std::scoped_lock lock(mutex_);
    ++count_;
    if (is_first != nullptr) *is_first = count_ == crash_at_;
    return crash_at_ == 0 || count_ < crash_at_;
  }

  std::mutex mutex_;
  std::uint64_t crash_at_ = 0;  // from here on guarded by mutex_
  std::uint64_t count_ = 0;
  std::map<std::string, std::uint64_t> synced_;  // how many bytes of each file
};

}  // namespace keel::test
