// Stands in for sqlite/ in a build without SQLite, so that the library always has the same functions.
#include "c/arguments.hpp"
#include "c/sql.hpp"

namespace keel::c {
namespace {

[[noreturn]] void refuse_sql() {
  refuse(ErrorCode::unsupported, "this libkeel-c has no SQLite: build it with -DKEEL_WITH_SQLITE=ON");
}

}  // namespace

std::unique_ptr<DatabaseStore> make_store(const keel_replica_options& given, Machine&, LentThread*) {
  if (!text_or_empty(given.sqlite_file).empty() || !text_or_empty(given.sqlite_schema).empty()) refuse_sql();
  return nullptr;
}

SqlQuery::SqlQuery(DatabaseStore*) {}
SqlQuery::SqlQuery(const std::filesystem::path&) {}
SqlQuery::~SqlQuery() = default;

extern "C" keel_error* keel_sql(const char*, const keel_value*, size_t, keel_rows** rows) {
  if (rows != nullptr) *rows = nullptr;
  return guarded(refuse_sql);
}

extern "C" void keel_rows_free(keel_rows*) {}
extern "C" void* keel_sql_connection() { return nullptr; }

}  // namespace keel::c
