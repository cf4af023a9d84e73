#pragma once

#include <filesystem>
#include <optional>
#include <span>

#include "stores/sqlite/commands.hpp"
#include "stores/sqlite/connection.hpp"
#include "stores/sqlite/dump.hpp"
#include "stores/sqlite/page_snapshot.hpp"

namespace keel {

// A new database in a file of its own, which is filled with a snapshot's pages, and then replaces the content of the
// real one. Nothing is lost if the process ends before: the file is never synced, and is removed at the next start.
class StagingDatabase final : public PageSink {
 public:
  [[nodiscard]] static std::filesystem::path file_beside(const std::filesystem::path& database);

  StagingDatabase(std::filesystem::path file, std::uint32_t page_size);
  ~StagingDatabase() override;
  StagingDatabase(const StagingDatabase&) = delete;
  StagingDatabase& operator=(const StagingDatabase&) = delete;

  [[nodiscard]] std::uint32_t allocate() override;
  void write(std::uint32_t number, ByteView page) override;
  [[nodiscard]] Result<void> status() const { return db_->status(); }

  // Enters the trees into the schema, and adds Keel's tables as they are in `real`.
  Result<void> complete(const PageSnapshotHead& head, std::span<const SchemaObject> objects, Connection& real);
  // Replaces the contents of `real` in one transaction, so `real` must have no open transaction. Errors are kept by
  // `real`.
  void copy_to(Connection& real);

 private:
  void reopen();
  void write_at(std::int64_t offset, ByteView bytes);
  void copy_rows(Connection& real, const char* table);

  std::filesystem::path file_;
  std::uint32_t page_size_;
  std::optional<Connection> db_;
  std::uint32_t last_page_ = 0;
};

// Replaces the application's state by that of a snapshot in either format, and keeps the log. Each call is made in a
// transaction and ends in one, but may commit in between.
class SqliteRestore {
 public:
  SqliteRestore(Connection& db, SqliteCommands& commands, std::filesystem::path file)
      : db_(db), commands_(commands), file_(std::move(file)) {}

  Result<void> begin();
  Result<void> take(ByteView record);
  Result<void> end();
  // Drops what is left of a restore that did not reach its end.
  void clear();
  // Leaves only the log.
  Result<void> drop_state();

 private:
  Result<void> replace_with_empty();
  Result<void> begin_statements();
  Result<void> take_pages(ByteView record);
  Result<void> replace(const PageSnapshotHead& head, std::span<const SchemaObject> objects);
  void use_disk(bool for_large_changes);

  Connection& db_;
  SqliteCommands& commands_;
  std::filesystem::path file_;
  std::uint32_t page_size_ = 0;
  std::optional<StagingDatabase> staging_;
  std::optional<PageLoad> pages_;
  std::optional<SqlLoad> statements_;
};

}  // namespace keel
