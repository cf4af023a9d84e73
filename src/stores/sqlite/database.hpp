#pragma once

#include "keel/sqlite/sqlite_store.hpp"
#include "stores/sqlite/commands.hpp"
#include "stores/sqlite/connection.hpp"
#include "stores/sqlite/restore.hpp"
#include "stores/storage/database/database.hpp"

namespace keel {

// The log, Raft's state and the application's tables in one SQLite database. Raft has two tables:
//
//   keel_log(position, frame)     one row per entry
//   keel_state(name, value)
//
// Statements name them with `main.`, because at format level 1 a TEMP table can be renamed to hide one.
class SqliteDatabase final : public StateDatabase {
 public:
  explicit SqliteDatabase(const SqliteOptions& options) : options_(options) {}
  ~SqliteDatabase() override;

  // Read-only, for the executor. Each call resets its statements.
  [[nodiscard]] sqlite3* reader();

  [[nodiscard]] const std::filesystem::path& path() const override { return options_.file; }
  Result<bool> open() override;
  [[nodiscard]] Result<void> status() const override { return db_.status(); }
  void fail(Error error) override { db_.fail(std::move(error)); }
  void stop_waiting() override { db_.stop_waiting(); }

  void begin(Face face) override;
  bool commit() override;
  [[nodiscard]] Space space() const override { return disk_space(options_.file); }

  void append(Index index, ByteView frame) override { append_.with(index, frame).run(); }
  void append_all(std::span<const Entry> entries) override;
  std::uint64_t remove(IndexRange range) override;
  void scan(IndexRange range, const Take& take) override;
  void save(std::string_view name, ByteView value) override { save_.with(name, value).run(); }
  std::vector<std::byte> load(std::string_view name) override;

  [[nodiscard]] Reply run(const Command& command) override { return run_batch({&command, 1}, {}).front(); }
  [[nodiscard]] Replies run_batch(std::span<const Command> commands, const CommitThrough& commit_through) override;
  void erase(std::string_view name) override { erase_.with(name).run(); }
  [[nodiscard]] std::vector<std::string> names(std::string_view prefix) override;
  [[nodiscard]] std::unique_ptr<Dump> dump() override;
  [[nodiscard]] std::unique_ptr<Load> load_snapshot() override;
  void reset_state() override;
  [[nodiscard]] std::unique_ptr<Digester> digester() override;
  [[nodiscard]] bool has_digest() const override { return true; }

 private:
  static std::string append_many_sql();
  void prepare(Connection& connection);
  void make_durable();
  Result<bool> create_tables();
  void create_schema();

  const SqliteOptions& options_;
  Connection db_;
  SqliteCommands commands_{db_};
  SqliteRestore restore_{db_, commands_, options_.file};
  Face face_ = Face::log;
  std::int64_t earlier_changes_ = 0;  // before this transaction
  Connection reader_;

  Statement begin_{db_, "BEGIN IMMEDIATE"};
  Statement commit_{db_, "COMMIT"};
  Statement save_{db_, "INSERT OR REPLACE INTO main.keel_state VALUES(?, ?)"};
  Statement load_{db_, "SELECT value FROM main.keel_state WHERE name = ?"};
  Statement erase_{db_, "DELETE FROM main.keel_state WHERE name = ?"};
  Statement names_{db_, "SELECT name FROM main.keel_state WHERE name BETWEEN ? AND ? ORDER BY name"};
  Statement append_{db_, "INSERT INTO main.keel_log VALUES(?, ?)"};
  Statement append_many_{db_, append_many_sql()};
  Statement remove_{db_, "DELETE FROM main.keel_log WHERE position BETWEEN ? AND ? RETURNING length(frame)"};
  Statement scan_{db_, "SELECT position, frame FROM main.keel_log WHERE position BETWEEN ? AND ? ORDER BY position"};
};

}  // namespace keel
