// A replica whose state is in SQLite. sqlite/ implements this, and no_sqlite.cpp for a build without it.
#pragma once

#include <filesystem>
#include <memory>

#include "c/arguments.hpp"
#include "c/machine.hpp"
#include "keel/keel.h"
#include "keel/storage/database_store.hpp"

namespace keel::c {

// Empty without `sqlite_file`. Absolute, because the file is opened again later, perhaps after a `chdir`.
[[nodiscard]] inline std::filesystem::path sqlite_file_of(const keel_replica_options& given) {
  const std::string file = text_or_empty(given.sqlite_file);
  return file.empty() ? std::filesystem::path() : std::filesystem::absolute(file);
}

// Null without `sqlite_file`. `thread` runs the machine's commands, unless it is null. Throws a Refusal.
[[nodiscard]] std::unique_ptr<DatabaseStore> make_store(const keel_replica_options& given, Machine& machine,
                                                        LentThread* thread);

// A scope guard that lets keel_sql read.
class SqlQuery {
 public:
  // For a query of the replica. `store` is from `make_store`, and may be null.
  explicit SqlQuery(DatabaseStore* store);
  // Through a connection of its own, for code that may still run when the store closes. `file` may be empty.
  explicit SqlQuery(const std::filesystem::path& file);
  ~SqlQuery();  // NOLINT(performance-trivially-destructible): only in a build without SQLite
  SqlQuery(const SqlQuery&) = delete;
  SqlQuery& operator=(const SqlQuery&) = delete;
};

}  // namespace keel::c
