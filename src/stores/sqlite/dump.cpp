#include "stores/sqlite/dump.hpp"

#include <array>
#include <bit>

#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr std::string_view ignore_checks = "PRAGMA ignore_check_constraints = 1";
constexpr std::string_view enforce_checks = "PRAGMA ignore_check_constraints = 0";
constexpr std::string_view clear_sequences = "DELETE FROM sqlite_sequence";
// SQLite creates sqlite_sequence and sqlite_stat1 only as a side effect of statements like these.
constexpr std::array create_sequences{"CREATE TABLE keel_sequence(id INTEGER PRIMARY KEY AUTOINCREMENT)",
                                      "DROP TABLE keel_sequence"};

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
