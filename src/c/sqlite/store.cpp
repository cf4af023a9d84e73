#include <sqlite3.h>

#include <new>

#include "c/arguments.hpp"
#include "c/sql.hpp"
#include "c/sqlite/forks.hpp"
#include "c/sqlite/rows.hpp"
#include "c/tuning.hpp"
#include "keel/sqlite/sqlite_store.hpp"

namespace keel::c {
namespace {

// What keel_sql works on.
struct SqlPlace {
  sqlite3* database = nullptr;
  Executor* store_thread = nullptr;  // set if statements must run there
  bool owns_database = false;
};
constinit thread_local SqlPlace sql_place;

Result<Reply> execute_at(SqlPlace place, Machine& machine, const Command& command) {
  struct Leave {
    ~Leave() { sql_place = {}; }
  } const leave;
  sql_place = place;
  return machine.execute_in_database(command);
}

// The store makes SQL deterministic through variables of its own thread. So while the command runs on the lent thread,
// the store's thread runs the statements.
Result<Reply> execute_on(LentThread& lent, sqlite3* database, Machine& machine, const Command& command) {
  const auto here = std::make_shared<LentThread>();
  auto reply = LentThread::begin_on(lent, [&, here] { return execute_at({database, here.get()}, machine, command); });
  lent.post([here] { here->stop(); });
  here->run();
  return reply.get();
}

// Another replica may have the memory, so its lack must not become the result of a command.
std::unique_ptr<Rows> rows_of(sqlite3* database, const char* statements, std::span<const keel_value> parameters) {
  try {
    return std::make_unique<Rows>(database, statements, parameters);
  } catch (const std::bad_alloc&) {
    SqliteStore::note_error(SQLITE_NOMEM);
    throw;
  }
}

}  // namespace

std::unique_ptr<DatabaseStore> make_store(const keel_replica_options& given, Machine& machine, LentThread* thread) {
  SqliteOptions options{.file = sqlite_file_of(given), .schema = text_or_empty(given.sqlite_schema), .execute = {}};
  if (options.file.empty() && !options.schema.empty()) refuse(ErrorCode::invalid, "sqlite_schema needs sqlite_file");
  if (options.file.empty()) return nullptr;
  if (machine.keeps_its_own_state()) {
    refuse(ErrorCode::invalid,
           "with sqlite_file, Keel saves, loads and compares the state, and executes one command at a time: remove the "
           "machine's functions for that");
  }
  options.execute = [&machine, thread](sqlite3* database, const Command& command) {
    return thread == nullptr ? execute_at({database}, machine, command)
                             : execute_on(*thread, database, machine, command);
  };
  options.versions = {machine.machine_version(),
                      [&machine](ByteView command) { return machine.version_needed_for(command); },
                      machine.machine_traits().parts.schema, machine.machine_traits().records_results};
  options.lock_timeout = std::chrono::duration_cast<std::chrono::milliseconds>(Tuning(given).lock_timeout());
  free_sqlite_mutexes_at_forks();
  return std::make_unique<SqliteStore>(std::move(options));
}

SqlQuery::SqlQuery(DatabaseStore* store) {
  if (store != nullptr) sql_place = {static_cast<SqliteStore*>(store)->reader()};
}

SqlQuery::SqlQuery(const std::filesystem::path& file) {
  if (file.empty()) return;
  sql_place = {.owns_database = true};
  sqlite3_open_v2(file.c_str(), &sql_place.database, SQLITE_OPEN_READONLY, nullptr);  // a failure shows in keel_sql
}

// A transaction that a query has left open would show its old state to all later queries.
SqlQuery::~SqlQuery() {
  const SqlPlace place = std::exchange(sql_place, {});
  if (place.owns_database) {
    sqlite3_close_v2(place.database);
  } else if (place.database != nullptr && sqlite3_get_autocommit(place.database) == 0) {
    sqlite3_exec(place.database, "ROLLBACK", nullptr, nullptr, nullptr);
  }
}

extern "C" keel_error* keel_sql(const char* statements, const keel_value* parameters, size_t count, keel_rows** rows) {
  if (rows != nullptr) *rows = nullptr;
  return guarded([&] {
    const SqlPlace place = sql_place;
    if (place.database == nullptr)
      refuse(ErrorCode::invalid,
             "SQL runs only in execute, a query, answer or metrics, of a replica with `sqlite_file`");
    if (statements == nullptr) refuse_null("statements");
    if (count > 0 && parameters == nullptr) refuse_null("parameters");
    const auto run = [&] { return rows_of(place.database, statements, {parameters, count}); };
    auto found = place.store_thread == nullptr ? run() : LentThread::begin_on(*place.store_thread, run).get();
    if (rows != nullptr) *rows = found.release();
  });
}

extern "C" void keel_rows_free(keel_rows* rows) { delete static_cast<Rows*>(rows); }
extern "C" void* keel_sql_connection() { return sql_place.store_thread == nullptr ? sql_place.database : nullptr; }

}  // namespace keel::c
