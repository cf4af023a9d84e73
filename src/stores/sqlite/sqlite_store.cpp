#include "keel/sqlite/sqlite_store.hpp"

#include "stores/sqlite/database.hpp"

namespace keel {

SqliteStore::SqliteStore(SqliteOptions options) : DatabaseStore(options.versions), options_(std::move(options)) {}
SqliteStore::~SqliteStore() = default;

std::unique_ptr<StateDatabase> SqliteStore::make_database() const { return std::make_unique<SqliteDatabase>(options_); }

void SqliteStore::note_error(int code) { ErrorWatch::note_on_this_thread(code); }

sqlite3* SqliteStore::reader() {
  const auto open = std::static_pointer_cast<SqliteDatabase>(database());
  return open == nullptr ? nullptr : open->reader();
}

}  // namespace keel
