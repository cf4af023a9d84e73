#include "stores/sqlite/wal_writes.hpp"

#include <algorithm>
#include <cstddef>
#include <new>
#include <span>
#include <utility>

namespace keel {
namespace {

sqlite3_vfs* real_vfs = nullptr;

// A frame is a header and a page. Bytes 4 to 7 of the header are zero unless the frame ends a transaction
// (https://www.sqlite.org/fileformat2.html#walformat).
constexpr std::size_t wal_frame_header_size = 24;
bool ends_transaction(std::span<const std::byte> header) {
  return std::ranges::any_of(header.subspan(4, 4), [](std::byte each) { return each != std::byte{0}; });
}

// A -wal file that buffers its writes. The object lives in memory that SQLite allocates, directly before the real file.
class WalFile {
 public:
  static int open(const char* path, sqlite3_file* file, int flags, int* opened_flags) {
    WalFile& self = *new (file) WalFile;
    self.collected_ = static_cast<std::byte*>(sqlite3_malloc64(capacity));
    if (self.collected_ == nullptr) return SQLITE_NOMEM;
    const int code = real_vfs->xOpen(real_vfs, path, self.real(), flags, opened_flags);
    if (self.real()->pMethods != nullptr) {
      self.base_.pMethods = &methods;
    } else {
      sqlite3_free(self.collected_);
    }
    return code;
  }

 private:
  static constexpr std::size_t capacity = 64u << 10;  // SQLite's own file system takes less than 128 KiB at once

  static WalFile& of(sqlite3_file* file) { return *reinterpret_cast<WalFile*>(file); }
  sqlite3_file* real() { return reinterpret_cast<sqlite3_file*>(this + 1); }

  int write(std::span<const std::byte> bytes, sqlite3_int64 offset) {
    const bool is_header = bytes.size() == wal_frame_header_size;
    const bool continues = size_ > 0 && std::cmp_equal(offset - offset_, size_);
    if (!continues || bytes.size() > capacity - size_) {
      if (const int code = flush(); code != SQLITE_OK) return code;
      if (!is_header) return real()->pMethods->xWrite(real(), bytes.data(), static_cast<int>(bytes.size()), offset);
      offset_ = offset;
    }
    std::ranges::copy(bytes, collected_ + size_);
    size_ += bytes.size();
    return is_header && ends_transaction(bytes) ? flush() : SQLITE_OK;
  }

  // After an error the bytes stay, because SQLite takes them for written and could go on to commit.
  int flush() {
    if (size_ == 0) return SQLITE_OK;
    const int code = real()->pMethods->xWrite(real(), collected_, static_cast<int>(size_), offset_);
    if (code == SQLITE_OK) size_ = 0;
    return code;
  }

  template <auto Method, class... Values>
  static int pass(sqlite3_file* file, Values... values) {
    return (of(file).real()->pMethods->*Method)(of(file).real(), values...);
  }
  template <auto Method, class... Values>
  static int flush_and_pass(sqlite3_file* file, Values... values) {
    const int code = of(file).flush();
    return code == SQLITE_OK ? pass<Method>(file, values...) : code;
  }

  static const sqlite3_io_methods methods;

  sqlite3_file base_{};
  sqlite3_int64 offset_ = 0;
  std::size_t size_ = 0;
  std::byte* collected_ = nullptr;
};

// What is still collected at the close belongs to a transaction that was not committed.
const sqlite3_io_methods WalFile::methods = [] {
  using Methods = sqlite3_io_methods;
  Methods all{};
  all.iVersion = 1;
  all.xClose = [](sqlite3_file* file) {
    sqlite3_free(of(file).collected_);
    return pass<&Methods::xClose>(file);
  };
  all.xRead = flush_and_pass<&Methods::xRead>;
  all.xWrite = [](sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset) {
    return of(file).write({static_cast<const std::byte*>(bytes), static_cast<std::size_t>(size)}, offset);
  };
  all.xTruncate = flush_and_pass<&Methods::xTruncate>;
  all.xSync = flush_and_pass<&Methods::xSync>;
  all.xFileSize = flush_and_pass<&Methods::xFileSize>;
  all.xLock = pass<&Methods::xLock>;
  all.xUnlock = pass<&Methods::xUnlock>;
  all.xCheckReservedLock = pass<&Methods::xCheckReservedLock>;
  all.xFileControl = pass<&Methods::xFileControl>;
  all.xSectorSize = pass<&Methods::xSectorSize>;
  all.xDeviceCharacteristics = pass<&Methods::xDeviceCharacteristics>;
  return all;
}();

}  // namespace

sqlite3_vfs with_collected_wal_writes(sqlite3_vfs& real) {
  real_vfs = &real;
  sqlite3_vfs vfs = real;
  vfs.szOsFile += static_cast<int>(sizeof(WalFile));
  vfs.xOpen = [](sqlite3_vfs*, const char* path, sqlite3_file* file, int flags, int* opened_flags) {
    if ((flags & SQLITE_OPEN_WAL) != 0) return WalFile::open(path, file, flags, opened_flags);
    return real_vfs->xOpen(real_vfs, path, file, flags, opened_flags);
  };
  return vfs;
}

}  // namespace keel
