// A replica whose state is in SQLite. sqlite/ implements this, and no_sqlite.cpp for a build without it.
#pragma once

#include <memory>

#include "c/machine.hpp"
#include "keel/keel.h"
#include "keel/storage/database_store.hpp"

namespace keel::c {

// Null without `sqlite_file`. `thread` runs the machine's commands, unless it is null. Throws a Refusal.
[[nodiscard]] std::unique_ptr<DatabaseStore> make_store(const keel_replica_options& given, Machine& machine,
                                                        LentThread* thread);

// A scope guard that lets keel_sql read a store of `make_store`, which may be null.
class SqlQuery {
 public:
  explicit SqlQuery(DatabaseStore* store);
  ~SqlQuery();  // NOLINT(performance-trivially-destructible): only in a build without SQLite
  SqlQuery(const SqlQuery&) = delete;
  SqlQuery& operator=(const SqlQuery&) = delete;
};

}  // namespace keel::c
