// A file system for SQLite that loses power, or whose process is killed, at any write.
#pragma once

#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <mutex>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "store_crashes.hpp"

namespace keel::test {

// Every connection that this program opens uses it. Counts the operations that change a file. From the chosen one on,
// all of them fail, as if the process had ended there; the first of them still writes a half of its bytes.
class CrashVfs {
 public:
  static CrashVfs& get() {
    static CrashVfs vfs;
    return vfs;
  }

  // Counts from 1. 0 for never. Writes fail with `code`.
  void crash_at(std::uint64_t operation, int code = SQLITE_IOERR) {
    const std::scoped_lock lock(mutex_);
    code_ = code;
    crash_at_ = operation;
    count_ = 0;
    changes_.clear();
  }
  [[nodiscard]] bool has_crashed() {
    const std::scoped_lock lock(mutex_);
    return crash_at_ != 0 && count_ >= crash_at_;
  }
  // Begins anew with what the crash left. No database may be open.
  void restart(Unsynced unsynced) {
    const std::scoped_lock lock(mutex_);
    if (unsynced != Unsynced::kept) {
      for (auto change = changes_.rbegin(); change != changes_.rend(); ++change)
        put(*change, change->before);
    }
    if (unsynced == Unsynced::every_other_kept) {
      for (std::size_t i = 0; i < changes_.size(); i += 2)
        put(changes_[i], changes_[i].after);
    }
    changes_.clear();
    crash_at_ = 0;
  }

  std::atomic<bool> fails_reads = false;

 private:
  struct File {
    sqlite3_file base;
    sqlite3_file* real;
    std::string* path;
  };
  // A range of a file, and the file's size: before and after.
  struct Image {
    std::string bytes;
    std::uintmax_t size;
  };
  struct Change {
    std::string path;
    std::uint64_t offset;
    Image before;
    Image after;
  };

  CrashVfs() : real_(sqlite3_vfs_find(nullptr)), vfs_(*real_) {
    vfs_.zName = "crash";
    vfs_.szOsFile = static_cast<int>(sizeof(File)) + real_->szOsFile;
    vfs_.xOpen = open;
    vfs_.xDelete = [](sqlite3_vfs*, const char* path, int sync) {
      return get().begin() ? get().real_->xDelete(get().real_, path, sync) : SQLITE_IOERR_DELETE;
    };
    methods_.iVersion = 2;
    methods_.xClose = [](sqlite3_file* file) {
      delete self(file).path;
      return real(file)->pMethods->xClose(real(file));
    };
    methods_.xRead = [](sqlite3_file* file, void* into, int size, sqlite3_int64 offset) {
      return get().fails_reads ? SQLITE_IOERR_READ : real(file)->pMethods->xRead(real(file), into, size, offset);
    };
    methods_.xWrite = [](sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset) {
      return get().change(file, offset, size, [&](bool whole) {
        return real(file)->pMethods->xWrite(real(file), bytes, whole ? size : size / 2, offset);
      });
    };
    methods_.xTruncate = [](sqlite3_file* file, sqlite3_int64 size) {
      return get().change(file, size, 1 << 30, [&](bool whole) {
        return whole ? real(file)->pMethods->xTruncate(real(file), size) : SQLITE_OK;
      });
    };
    methods_.xSync = [](sqlite3_file* file, int) { return get().sync(file); };
    methods_.xFileSize = [](sqlite3_file* file, sqlite3_int64* size) {
      return real(file)->pMethods->xFileSize(real(file), size);
    };
    methods_.xLock = [](sqlite3_file* file, int level) { return real(file)->pMethods->xLock(real(file), level); };
    methods_.xUnlock = [](sqlite3_file* file, int level) { return real(file)->pMethods->xUnlock(real(file), level); };
    methods_.xCheckReservedLock = [](sqlite3_file* file, int* held) {
      return real(file)->pMethods->xCheckReservedLock(real(file), held);
    };
    methods_.xFileControl = [](sqlite3_file* file, int operation, void* argument) {
      return real(file)->pMethods->xFileControl(real(file), operation, argument);
    };
    methods_.xSectorSize = [](sqlite3_file* file) { return real(file)->pMethods->xSectorSize(real(file)); };
    methods_.xDeviceCharacteristics = [](sqlite3_file* file) {
      return real(file)->pMethods->xDeviceCharacteristics(real(file));
    };
    methods_.xShmMap = [](sqlite3_file* file, int page, int size, int extend, void volatile** into) {
      return real(file)->pMethods->xShmMap(real(file), page, size, extend, into);
    };
    methods_.xShmLock = [](sqlite3_file* file, int offset, int count, int flags) {
      return real(file)->pMethods->xShmLock(real(file), offset, count, flags);
    };
    methods_.xShmBarrier = [](sqlite3_file* file) { real(file)->pMethods->xShmBarrier(real(file)); };
    methods_.xShmUnmap = [](sqlite3_file* file, int remove) {
      return real(file)->pMethods->xShmUnmap(real(file), remove);
    };
    sqlite3_vfs_register(&vfs_, 1);
  }

  static File& self(sqlite3_file* file) { return *reinterpret_cast<File*>(file); }
  static sqlite3_file* real(sqlite3_file* file) { return self(file).real; }

  static int open(sqlite3_vfs*, const char* path, sqlite3_file* file, int flags, int* out) {
    self(file).real = reinterpret_cast<sqlite3_file*>(reinterpret_cast<std::byte*>(file) + sizeof(File));
    const int code = get().real_->xOpen(get().real_, path, real(file), flags, out);
    file->pMethods = code == SQLITE_OK ? &get().methods_ : nullptr;
    if (code == SQLITE_OK) self(file).path = new std::string(path == nullptr ? "" : path);
    return code;
  }

  // Whether this operation takes place.
  bool begin() {
    const std::scoped_lock lock(mutex_);
    return ++count_ < crash_at_ || crash_at_ == 0;
  }

  template <class Act>
  int change(sqlite3_file* file, std::int64_t offset, int size, Act act) {
    const std::scoped_lock lock(mutex_);
    ++count_;
    if (crash_at_ == 0) return act(true);
    if (count_ > crash_at_) return code_;
    const std::string& path = *self(file).path;
    Change made{path, static_cast<std::uint64_t>(offset), image(path, offset, size), {}};
    const int code = act(count_ < crash_at_);
    made.after = image(path, offset, size);
    changes_.push_back(std::move(made));
    return count_ < crash_at_ ? code : code_;
  }

  // This program is not really killed, so nothing needs the device.
  int sync(sqlite3_file* file) {
    if (!begin()) return SQLITE_IOERR_FSYNC;
    const std::scoped_lock lock(mutex_);
    std::erase_if(changes_, [file](const Change& each) { return each.path == *self(file).path; });
    return SQLITE_OK;
  }

  static Image image(const std::string& path, std::int64_t offset, int size) {
    Image found{{}, std::filesystem::file_size(path)};
    const auto left = static_cast<std::int64_t>(found.size) - offset;
    found.bytes.resize(static_cast<std::size_t>(std::clamp<std::int64_t>(left, 0, size)));
    const int handle = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    EXPECT_EQ(::pread(handle, found.bytes.data(), found.bytes.size(), offset), std::ssize(found.bytes));
    ::close(handle);
    return found;
  }
  static void put(const Change& change, const Image& image) {
    const int handle = ::open(change.path.c_str(), O_WRONLY | O_CLOEXEC);
    if (handle < 0) return;
    const auto offset = static_cast<off_t>(change.offset);
    EXPECT_EQ(::pwrite(handle, image.bytes.data(), image.bytes.size(), offset), std::ssize(image.bytes));
    EXPECT_EQ(::ftruncate(handle, static_cast<off_t>(image.size)), 0);
    ::close(handle);
  }

  sqlite3_vfs* real_;
  sqlite3_vfs vfs_;
  sqlite3_io_methods methods_{};
  std::mutex mutex_;
  std::uint64_t crash_at_ = 0;  // from here on guarded by mutex_
  int code_ = SQLITE_IOERR;
  std::uint64_t count_ = 0;
  std::vector<Change> changes_;  // not synced
};

}  // namespace keel::test
