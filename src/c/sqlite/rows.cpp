#include "c/sqlite/rows.hpp"

#include <sqlite3.h>

#include <memory>

#include <fmt/format.h>

#include "c/arguments.hpp"
#include "keel/sqlite/sqlite_store.hpp"

namespace keel::c {
namespace {

constexpr std::size_t max_rows_bytes = 256u << 20;
// A fixed figure, so that the limit is the same on every replica.
constexpr std::size_t bytes_per_value = 64;

ErrorCode code_of_sqlite(int code) {
  switch (code & 0xff) {
    case SQLITE_CONSTRAINT: return ErrorCode::conflict;
    case SQLITE_TOOBIG: return ErrorCode::too_large;
    case SQLITE_NOMEM:
    case SQLITE_IOERR:
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
    case SQLITE_CANTOPEN: return ErrorCode::io;
    default: return ErrorCode::invalid;
  }
}

}  // namespace

Rows::Rows(sqlite3* database, const char* statements, std::span<const keel_value> parameters)
    : keel_rows(), database_(database) {
  const auto refuse_count = [given = parameters.size()](std::string_view needed) {
    refuse(ErrorCode::invalid, fmt::format("the SQL has {} `?` than the {} parameters that were given", needed, given));
  };
  while (*statements != '\0') {
    sqlite3_stmt* compiled = nullptr;
    check(sqlite3_prepare_v2(database, statements, -1, &compiled, &statements));
    const std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)> statement(compiled, sqlite3_finalize);
    if (compiled == nullptr) continue;  // only blanks or a comment
    for (int position = 1; position <= sqlite3_bind_parameter_count(compiled); ++position) {
      if (parameters.empty()) refuse_count("more");
      bind(compiled, position, parameters.front());
      parameters = parameters.subspan(1);
    }
    run(compiled);
  }
  if (!parameters.empty()) refuse_count("fewer");
}

// The store learns of errors through SQLite's error log, but cannot set that in a program that has used SQLite before
// this library was loaded.
void Rows::check(int code) const {
  if (code == SQLITE_OK) return;
  const int extended = sqlite3_extended_errcode(database_);
  const bool is_recorded = (extended & 0xff) == (code & 0xff);
  SqliteStore::note_error(is_recorded ? extended : code);
  refuse(code_of_sqlite(code), is_recorded ? sqlite3_errmsg(database_) : sqlite3_errstr(code));
}

void Rows::bind(sqlite3_stmt* statement, int position, const keel_value& value) const {
  const int type = number_between(value.type, KEEL_SQL_NULL, KEEL_SQL_BLOB, "type of a parameter");
  if (type == KEEL_SQL_NULL) return check(sqlite3_bind_null(statement, position));
  if (type == KEEL_SQL_INTEGER) return check(sqlite3_bind_int64(statement, position, value.integer));
  if (type == KEEL_SQL_REAL) return check(sqlite3_bind_double(statement, position, value.real));
  const std::string_view bytes = bytes_of(value.data, value.size, "a parameter");
  const char* const data = bytes.empty() ? "" : bytes.data();  // a null pointer would bind NULL
  check(type == KEEL_SQL_TEXT ? sqlite3_bind_text64(statement, position, data, bytes.size(), SQLITE_STATIC, SQLITE_UTF8)
                              : sqlite3_bind_blob64(statement, position, data, bytes.size(), SQLITE_STATIC));
}

void Rows::run(sqlite3_stmt* statement) {
  texts_.clear();
  columns_.clear();
  values_.clear();
  text_bytes_ = row_count = 0;
  const std::int64_t earlier_changes = sqlite3_total_changes64(database_);
  int code = sqlite3_step(statement);  // may compile the statement again, with other columns
  const int width = sqlite3_column_count(statement);
  for (; code == SQLITE_ROW; code = sqlite3_step(statement), ++row_count) {
    for (int column = 0; column < width; ++column)
      values_.push_back(value_at(statement, column));
    if (text_bytes_ + (values_.size() * bytes_per_value) > max_rows_bytes)
      refuse(ErrorCode::too_large, fmt::format("the rows take more than {} MiB: use LIMIT", max_rows_bytes >> 20));
  }
  if (code != SQLITE_DONE) check(code);
  for (int column = 0; column < width; ++column) {
    const char* const name = sqlite3_column_name(statement, column);
    columns_.push_back(keep(name, name == nullptr ? 1 : std::string_view(name).size()));
  }
  columns = columns_.data();
  column_count = columns_.size();
  values = values_.data();
  changes = sqlite3_total_changes64(database_) == earlier_changes ? 0 : sqlite3_changes64(database_);
  last_rowid = sqlite3_last_insert_rowid(database_);
}

keel_value Rows::value_at(sqlite3_stmt* statement, int column) {
  const int type = sqlite3_column_type(statement, column);
  if (type == SQLITE_NULL) return {};
  if (type == SQLITE_INTEGER) return {KEEL_SQL_INTEGER, sqlite3_column_int64(statement, column), 0, nullptr, 0};
  if (type == SQLITE_FLOAT) return {KEEL_SQL_REAL, 0, sqlite3_column_double(statement, column), nullptr, 0};
  const void* const data = sqlite3_column_blob(statement, column);
  if (data == nullptr && sqlite3_errcode(database_) == SQLITE_NOMEM) check(SQLITE_NOMEM);
  const auto size = static_cast<std::size_t>(sqlite3_column_bytes(statement, column));
  return {type == SQLITE_TEXT ? KEEL_SQL_TEXT : KEEL_SQL_BLOB, 0, 0, keep(data, size), size};
}

// SQLite returns a null pointer for what it has no memory for.
const char* Rows::keep(const void* data, std::size_t size) {
  if (size == 0) return "";
  if (data == nullptr) check(SQLITE_NOMEM);
  text_bytes_ += size;
  return texts_.emplace_back(static_cast<const char*>(data), size).c_str();
}

}  // namespace keel::c
