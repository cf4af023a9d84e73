#pragma once

#include <lmdb.h>

#include <functional>

#include "stores/storage/database/database.hpp"

namespace keel {

// An open LMDB file and its write transaction. The file has two databases by name:
//
//   keel_log      frames by index
//   keel_state    values by name
//
// Keeps the first error, as a code of LMDB's or an errno. After that, calls do nothing until `abort`.
class LmdbFile {
 public:
  // What the file holds, as of the current transaction.
  struct Usage {
    std::uint64_t entries = 0;
    std::uint64_t used_bytes = 0;  // of the pages of both databases
    bool has_other_data = false;
  };

  // Opens or creates the file. The caller has a lock.
  LmdbFile(const std::filesystem::path& path, std::uint64_t map_bytes);
  ~LmdbFile();
  LmdbFile(const LmdbFile&) = delete;
  LmdbFile& operator=(const LmdbFile&) = delete;

  [[nodiscard]] int error() const { return error_; }

  void begin();
  // Call this in the first transaction. In an empty file, creates both databases and returns true. Fails with
  // MDB_INCOMPATIBLE if the file has only other data.
  bool open_databases();
  void commit();
  void abort();  // also forgets the error
  [[nodiscard]] Usage usage();
  [[nodiscard]] std::uint64_t page_bytes() const;  // of all pages up to the last one that was ever committed
  // Preallocates disk space for further pages, if possible. A vote or a removal needs those pages when other files have
  // filled the disk.
  void reserve_pages();

  void append(Index index, ByteView frame);
  void remove(IndexRange range);
  void scan(IndexRange range, const LogDatabase::Take& take);
  void save(std::string_view name, ByteView value);
  [[nodiscard]] std::vector<std::byte> load(std::string_view name);
  void scan_values(const std::function<void(std::string_view name, ByteView value)>& take);

 private:
  // Calls act(cursor, index, frame) for each entry in this range until it returns false.
  template <class Act>
  void visit(IndexRange range, Act act);
  bool check(int code);

  MDB_env* env_ = nullptr;
  MDB_txn* transaction_ = nullptr;
  MDB_dbi main_ = 0;
  MDB_dbi log_ = 0;
  MDB_dbi state_ = 0;
  std::uint64_t reserved_end_ = 0;
  int error_ = 0;
};

}  // namespace keel
