#include "stores/sqlite/dump.hpp"

#include <array>
#include <bit>

#include <fmt/format.h>

#include "stores/sqlite/catalog.hpp"
#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr std::string_view ignore_checks = "PRAGMA ignore_check_constraints = 1";
constexpr std::string_view enforce_checks = "PRAGMA ignore_check_constraints = 0";
constexpr std::string_view clear_sequences = "DELETE FROM sqlite_sequence";
// SQLite creates sqlite_sequence and sqlite_stat1 only as a side effect of statements like these.
constexpr std::array create_sequences{"CREATE TABLE keel_sequence(id INTEGER PRIMARY KEY AUTOINCREMENT)",
                                      "DROP TABLE keel_sequence"};
constexpr const char* load_statistics = "ANALYZE sqlite_schema";

Error needs_level_2(std::string_view why) {
  return {
      ErrorCode::wrong_version,
      fmt::format("at format level 1 a snapshot is a list of SQL statements, which cannot rebuild this database ({}); "
                  "the log grows until you upgrade all members and raise the format level (docs/guide/upgrades.md)",
                  why)};
}

void put_value(FieldWriter& out, sqlite3_stmt* row, int column) {
  const int type = sqlite3_column_type(row, column);
  out.put(static_cast<std::uint8_t>(type));
  if (type == SQLITE_INTEGER) out.put(static_cast<std::uint64_t>(sqlite3_column_int64(row, column)));
  if (type == SQLITE_FLOAT) out.put(std::bit_cast<std::uint64_t>(sqlite3_column_double(row, column)));
  if (type != SQLITE_TEXT && type != SQLITE_BLOB) return;
  const auto* const bytes = static_cast<const std::byte*>(sqlite3_column_blob(row, column));
  const auto size = static_cast<std::uint32_t>(sqlite3_column_bytes(row, column));
  out.put(size);
  out.bytes({bytes, size});
}

// The bytes must stay until the statement has run.
int bind_value(FieldReader& in, sqlite3_stmt* statement, int at) {
  const auto type = in.take<std::uint8_t>();
  if (type == SQLITE_NULL) return sqlite3_bind_null(statement, at);
  if (type == SQLITE_INTEGER) {
    return sqlite3_bind_int64(statement, at, static_cast<sqlite3_int64>(in.take<std::uint64_t>()));
  }
  if (type == SQLITE_FLOAT) return sqlite3_bind_double(statement, at, std::bit_cast<double>(in.take<std::uint64_t>()));
  in.require(type == SQLITE_TEXT || type == SQLITE_BLOB);
  const ByteView bytes = in.bytes(in.take<std::uint32_t>());
  const auto* const begin = bytes.empty() ? "" : reinterpret_cast<const char*>(bytes.data());
  return type == SQLITE_BLOB ? sqlite3_bind_blob64(statement, at, begin, bytes.size(), SQLITE_STATIC)
                             : sqlite3_bind_text64(statement, at, begin, bytes.size(), SQLITE_STATIC, SQLITE_UTF8);
}

}  // namespace

SqlDump::SqlDump(const std::filesystem::path& file, const ReplicatedPragmas& pragmas)
    : status_(db_.open(file, SQLITE_OPEN_READONLY)) {
  db_.execute("BEGIN");
  plan(pragmas);
  if (status_ && db_.ok()) try_statements();
}

// Objects are dumped in the order of creation, in which triggers fire and indexes are considered. Rows follow their
// table at once, so no trigger sees them.
void SqlDump::plan(const ReplicatedPragmas& pragmas) {
  for (const char* const pragma : {"user_version", "application_id"})
    add(fmt::format("PRAGMA {} = {}", pragma, db_.number(fmt::format("PRAGMA {}", pragma))));
  for (std::string& statement : pragmas.statements())
    add(std::move(statement));

  bool has_sequences = false;
  bool has_statistics = false;
  for (const SchemaObject& object : application_objects(db_)) {
    if (object.is_virtual_table()) {
      status_ = std::unexpected(needs_level_2(object.name + " is a virtual table"));
      return;
    }
    if (object.name == "sqlite_sequence") {
      has_sequences = true;
      for (const char* const statement : create_sequences)
        add(statement);
    } else if (object.name == "sqlite_stat1") {
      has_statistics = true;
      add(load_statistics);
    } else if (!object.name.starts_with("sqlite_")) {
      add(object.sql);
      // A row passed its CHECK constraints when it was written, but may fail them at another time.
      const bool suspends_checks = object.is_stored_table() && !pragmas.ignores_checks() &&
                                   sqlite3_strlike("%check%", object.sql.c_str(), 0) == 0;
      if (suspends_checks) add(std::string(ignore_checks));
      if (object.is_stored_table()) plan_rows(object.name);
      if (suspends_checks) add(std::string(enforce_checks));
    }
  }
  if (has_sequences) {
    add(std::string(clear_sequences));
    plan_rows("sqlite_sequence");
  }
  if (has_statistics) {
    add("DELETE FROM sqlite_stat1");
    plan_rows("sqlite_stat1");
    add(load_statistics);
  }
}

// Rowids are kept, because the next rowid depends on them.
void SqlDump::plan_rows(const std::string& name) {
  const TableColumns stored = columns_of(db_, name);
  std::string columns = stored.rowid;
  std::string parameters = columns.empty() ? "" : "?";
  for (const std::string& column : stored.names) {
    columns += (columns.empty() ? "" : ", ") + quoted_name(column);
    parameters += parameters.empty() ? "?" : ", ?";
  }
  const std::string table = quoted_name(name);
  steps_.push_back({fmt::format("INSERT INTO {}({}) VALUES({})", table, columns, parameters),
                    fmt::format("SELECT {} FROM {} NOT INDEXED", columns, table)});  // in the order of the key
}

// An older release loads the snapshot before the application has added its functions and collations. A snapshot that it
// could not load must not replace the log.
void SqlDump::try_statements() {
  Connection trial;
  (void)trial.open(":memory:", SQLITE_OPEN_READWRITE);  // the connection keeps the error
  for (const Step& step : steps_) {
    if (step.rows.empty()) {
      trial.execute(step.sql);
    } else {
      Statement(trial, step.sql).with();
    }
  }
  const auto refusal = trial.take_statement_error();
  status_ = refusal ? std::unexpected(needs_level_2(*refusal)) : trial.status();
}

bool SqlDump::write_more() {
  if (steps_.empty() || !db_.ok()) return false;
  const Step& step = steps_.front();
  if (step.rows.empty()) {
    write_record(step.sql, nullptr);
  } else {
    const bool is_first = rows_ == nullptr;
    if (is_first) {
      rows_ = std::make_unique<Statement>(db_, step.rows);
      rows_->with();
    }
    if (rows_->next()) {
      write_record(is_first ? step.sql : "", rows_->handle());
      return true;
    }
  }
  rows_.reset();
  steps_.pop_front();
  return true;
}

void SqlDump::write_record(const std::string& sql, sqlite3_stmt* row) {
  add_record([&](FieldWriter& out) {
    out.sized_text(sql);
    for (int column = 0; row != nullptr && column < sqlite3_column_count(row); ++column)
      put_value(out, row, column);
  });
}

// Constraints are turned off, because a row may come before its parent, and need not pass a check that uses the time.
SqlLoad::SqlLoad(Connection& db, bool ignores_checks)
    : db_(db), enforces_foreign_keys_(db.is_on(SQLITE_DBCONFIG_ENABLE_FKEY)), ignores_checks_(ignores_checks) {
  db_.turn(SQLITE_DBCONFIG_ENABLE_FKEY, false);
  db_.execute(std::string(ignore_checks));
}

SqlLoad::~SqlLoad() {
  db_.turn(SQLITE_DBCONFIG_ENABLE_FKEY, enforces_foreign_keys_);
  db_.check(
      sqlite3_exec(db_.handle(), (ignores_checks_ ? ignore_checks : enforce_checks).data(), nullptr, nullptr, nullptr));
}

// SQL that does not work here is the snapshot's fault, and no reason to stop.
Result<void> SqlLoad::status() {
  auto found = db_.take_status();
  if (!found && found.error().code == ErrorCode::invalid) found.error().code = ErrorCode::corrupt;
  return found;
}

Result<void> SqlLoad::run(ByteView record) {
  FieldReader in(record);
  const std::string_view sql = take_sized_text(in);
  if (sql == ignore_checks || sql == enforce_checks) {
    ignores_checks_ = sql == ignore_checks;
    return {};
  }
  if (sql == clear_sequences) {  // older releases dump this even if the last table with AUTOINCREMENT was dropped
    for (const char* const statement : create_sequences)
      db_.execute(statement);
  }
  if (!sql.empty()) statement_ = std::make_unique<Statement>(db_, std::string(sql));
  in.require(statement_ != nullptr);
  if (!in.ok()) {
    db_.check(SQLITE_MISMATCH);
    return status();
  }
  statement_->with();
  if (db_.ok() && statement_->handle() == nullptr) db_.check_code(SQLITE_MISMATCH);
  for (int at = 1; db_.ok() && in.left() > 0; ++at)
    db_.check(in.ok() ? bind_value(in, statement_->handle(), at) : SQLITE_MISMATCH);
  statement_->run();
  return status();
}

}  // namespace keel
