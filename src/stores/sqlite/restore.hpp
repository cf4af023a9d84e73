#pragma once

#include <filesystem>
#include <memory>
#include <optional>

#include "stores/sqlite/commands.hpp"
#include "stores/sqlite/dump.hpp"
#include "stores/sqlite/page_snapshot.hpp"
#include "stores/sqlite/staging.hpp"

namespace keel {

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
  Result<void> replace_by_nothing();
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
