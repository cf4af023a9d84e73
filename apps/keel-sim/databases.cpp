#include "databases.hpp"

#include <stdexcept>
#include <utility>

#ifdef KEEL_SIM_WITH_SQLITE
#include <sqlite3.h>

#include "keel/sqlite/sqlite_store.hpp"
#endif
#ifdef KEEL_SIM_WITH_ROCKSDB
#include <rocksdb/options.h>

#include "keel/rocksdb/rocksdb_store.hpp"
#endif

namespace keel::sim {
namespace {

#ifdef KEEL_SIM_WITH_SQLITE
class SqliteKeys final : public KeyValues {
 public:
  explicit SqliteKeys(sqlite3* database) : database_(database) {}
  std::string get(std::string_view key) override { return run("SELECT value FROM keys WHERE key = ?", {key}); }
  void put(std::string_view key, std::string_view value) override {
    run("REPLACE INTO keys VALUES (?, ?)", {key, value});
  }

 private:
  // Returns the first column of the first row, if there is one. An exception becomes the reply to the command.
  std::string run(const char* sql, std::initializer_list<std::string_view> texts) {
    sqlite3_stmt* prepared = nullptr;
    if (sqlite3_prepare_v2(database_, sql, -1, &prepared, nullptr) != SQLITE_OK)
      throw std::runtime_error(sqlite3_errmsg(database_));
    const std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)> statement(prepared, sqlite3_finalize);
    int place = 0;
    for (const std::string_view text : texts)
      sqlite3_bind_text(prepared, ++place, text.data(), static_cast<int>(text.size()), nullptr);
    const int status = sqlite3_step(prepared);
    if (status == SQLITE_DONE) return {};
    if (status != SQLITE_ROW) throw std::runtime_error(sqlite3_errmsg(database_));
    return reinterpret_cast<const char*>(sqlite3_column_text(prepared, 0));
  }

  sqlite3* database_;
};

std::unique_ptr<DatabaseStore> make_sqlite(const std::filesystem::path& directory, ExecuteOnKeys execute) {
  return std::make_unique<SqliteStore>(
      SqliteOptions{.file = directory / "state.db",
                    .schema = "CREATE TABLE keys (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID",
                    .execute = [execute = std::move(execute)](sqlite3* database, const Command& command) {
                      SqliteKeys keys(database);
                      return execute(keys, command);
                    }});
}
#endif

#ifdef KEEL_SIM_WITH_ROCKSDB
class RocksdbKeys final : public KeyValues {
 public:
  static constexpr std::string_view family = "keys";

  explicit RocksdbKeys(RocksdbBatch& batch) : batch_(batch) {}
  std::string get(std::string_view key) override { return batch_.get(family, key).value_or(""); }
  void put(std::string_view key, std::string_view value) override { batch_.put(family, key, value); }

 private:
  RocksdbBatch& batch_;
};

// A run is too short to fill a memtable or to reach this many files, so RocksDB's own threads find no work.
void work_in_the_foreground(rocksdb::Options& options) {
  options.level0_file_num_compaction_trigger = 100;
  options.max_file_opening_threads = 1;
  options.info_log_level = rocksdb::HEADER_LEVEL;
  options.compression = rocksdb::kNoCompression;
}

std::unique_ptr<DatabaseStore> make_rocksdb(const std::filesystem::path& directory, ExecuteOnKeys execute) {
  return std::make_unique<RocksdbStore>(
      RocksdbOptions{.directory = directory / "state",
                     .column_families = {std::string(RocksdbKeys::family)},
                     .execute =
                         [execute = std::move(execute)](RocksdbBatch& batch, const Command& command) {
                           RocksdbKeys keys(batch);
                           return execute(keys, command);
                         },
                     .configure = work_in_the_foreground});
}
#endif

}  // namespace

const Databases& linked_databases() {
  static const Databases all = [] {
    Databases linked;
#ifdef KEEL_SIM_WITH_SQLITE
    linked.sqlite = make_sqlite;
#endif
#ifdef KEEL_SIM_WITH_ROCKSDB
    linked.rocksdb = make_rocksdb;
#endif
    return linked;
  }();
  return all;
}

}  // namespace keel::sim
