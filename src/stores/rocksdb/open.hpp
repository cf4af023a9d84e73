#pragma once

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "keel/rocksdb/rocksdb_store.hpp"

namespace keel {

// The application's options, changed so that none of them decides what a read returns or what survives a crash.
struct SafeOptions {
  rocksdb::Options options;
  std::vector<std::string> ignored;  // the names of the application's options that were overridden
  // Set if the application asked for another table format: these options can also read the files that 0.2.0 wrote in
  // that format.
  std::optional<rocksdb::Options> for_old_tables;
  std::shared_ptr<rocksdb::Env> env = {};  // that of both options; it must outlive the database
  bool has_own_env = false;                // the application has set one, which `env` wraps
};

// Calls RocksdbOptions::configure. Errors: `invalid`, for a comparator that cannot be used.
[[nodiscard]] Result<SafeOptions> safe_options(const RocksdbOptions& wanted);

[[nodiscard]] bool is_bytewise(const rocksdb::Comparator& comparator);

// RocksDB's error as one of ours. `path` is the database.
[[nodiscard]] Error error_of(const rocksdb::Status& status, const std::filesystem::path& path);

// Likewise for DB::Open.
[[nodiscard]] Error error_of_opening(const rocksdb::Status& status, const std::filesystem::path& path);
// Ends the name of the folder, in the database's directory, that has the files of a database that was set aside.
inline constexpr std::string_view name_of_copy = "rocksdb-copy";
// Whether the file is a write-ahead log, a table or a blob, or belongs to one. Such files may have their own directory.
[[nodiscard]] bool is_rocksdb_data(std::string_view name);
// Whether RocksDB or this store creates a file with this name. Any other file may be the program's.
[[nodiscard]] bool is_rocksdb_file(std::string_view name);
// For a directory without the file CURRENT. RocksDB would begin a new database among the files of one that has lost it.
// Error: `invalid`.
[[nodiscard]] Result<void> check_unused(const std::filesystem::path& directory);
// Writes SafeOptions::ignored into RocksDB's own log.
void warn_of_ignored(const rocksdb::DB& db, const std::vector<std::string>& options);

// Where the keys of one of the application's column families are. A family that this replica does not list has no
// column family in RocksDB. Its keys are in `default`, each after the family's name and a zero byte, and stay there if
// it is listed later.
struct RocksdbFamily {
  rocksdb::ColumnFamilyHandle* handle = nullptr;
  std::string prefix;
};

// An open database. It closes when nobody uses it any more.
struct OpenRocksdb {
  OpenRocksdb() = default;
  OpenRocksdb(const OpenRocksdb&) = delete;
  OpenRocksdb& operator=(const OpenRocksdb&) = delete;
  ~OpenRocksdb();

  // Where the keys of an unlisted family with this name are. Empty if no such family can exist.
  [[nodiscard]] std::optional<RocksdbFamily> unlisted(std::string_view name) const;
  [[nodiscard]] Result<bool> has_keys(const RocksdbFamily& family, const rocksdb::ReadOptions& options = {}) const;
  // Writes all memtables to files, and waits for that.
  [[nodiscard]] rocksdb::Status flush() const;

  std::filesystem::path path;
  std::shared_ptr<rocksdb::Env> env;
  bool has_own_env = false;  // as in SafeOptions
  std::unique_ptr<rocksdb::DB> db;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::ColumnFamilyHandle* raft = nullptr;                 // Raft's own column family
  std::map<std::string, RocksdbFamily, std::less<>> families;  // the families that the application lists
  bool is_bytewise = true;

  // Set by the database's thread, for readers.
  std::atomic<bool> is_restoring = false;       // the state is not complete
  std::atomic<std::thread::id> command_thread;  // set while a command runs
  RocksdbBatch* command_batch = nullptr;        // only `command_thread` may use this batch
};

// Opens the database, or creates it. Changes nothing in a database that it refuses.
[[nodiscard]] Result<std::shared_ptr<OpenRocksdb>> open_rocksdb(const RocksdbOptions& wanted);

}  // namespace keel
