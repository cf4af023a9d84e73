#include "stores/sqlite/connection.hpp"

#include <thread>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"

namespace keel {
namespace {

constexpr std::chrono::seconds usual_patience(5);

// The bit of an optimization that each connection turns off. With ENABLE_STAT4, ANALYZE would store samples, which
// change plans and with them the order of rows. Other builds of SQLite have none. SQLite's sources call this bit
// SQLITE_Stat4, and say that its value must not change.
constexpr unsigned samples_of_indexes = 0x800;

Error error_of(int code, std::string_view file, std::string_view message) {
  // To SQLite, a schema with the syntax of a later version is corruption.
  const bool is_later_schema = (code & 0xff) == SQLITE_CORRUPT && message.starts_with("malformed database schema") &&
                               (message.contains("syntax error") || message.contains("unknown table option"));
  if (is_later_schema || message == "unsupported file format") {
    return {ErrorCode::wrong_version,
            fmt::format("{}: SQLite {} cannot read this database; use the version that wrote it (it says: {})", file,
                        sqlite3_libversion(), message)};
  }
  // Commands can make an index of FTS disagree with its content, alike on all replicas.
  switch (code == SQLITE_CORRUPT_VTAB ? SQLITE_ERROR : code & 0xff) {
    case SQLITE_FULL:
      return {ErrorCode::overloaded, fmt::format("{}: no space left on the disk: free some and start again", file)};
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
      return {ErrorCode::corrupt,
              fmt::format("{}: {}: treat this node's data as lost (docs/guide/troubleshooting.md)", file, message)};
    case SQLITE_BUSY:
      return {
          ErrorCode::locked,
          fmt::format("{}: another program keeps the database locked: end it, or raise `SqliteOptions::lock_timeout`",
                      file)};
    case SQLITE_ERROR:
    case SQLITE_ABORT:
    case SQLITE_LOCKED:  // by another statement of the same connection
    case SQLITE_CONSTRAINT:
    case SQLITE_MISMATCH:
    case SQLITE_SCHEMA:
    case SQLITE_TOOBIG:
    case SQLITE_RANGE:
    case SQLITE_MISUSE:
    case SQLITE_AUTH: return {ErrorCode::invalid, fmt::format("{}: {}", file, message)};
    default: return {ErrorCode::io, fmt::format("{}: {}", file, message)};
  }
}

bool is_error(int code) { return code != SQLITE_OK && code != SQLITE_ROW && code != SQLITE_DONE; }

}  // namespace

// A statement that the application has kept holds the connection open. It must not hold a lock too, or call back.
Connection::~Connection() {
  if (handle_ == nullptr) return;
  sqlite3_set_authorizer(handle_, nullptr, nullptr);
  sqlite3_update_hook(handle_, nullptr, nullptr);
  sqlite3_busy_handler(handle_, nullptr, nullptr);
  if (sqlite3_get_autocommit(handle_) == 0) sqlite3_exec(handle_, "ROLLBACK", nullptr, nullptr, nullptr);
  sqlite3_close_v2(handle_);
}

Result<void> Connection::open(const std::filesystem::path& file, int flags, const char* vfs) {
  name_ = file.filename().string();
  if (!check(sqlite3_open_v2(file.c_str(), &handle_, flags | SQLITE_OPEN_NOMUTEX, vfs))) return status();
  wait_for_locks(usual_patience);
  sqlite3_test_control(SQLITE_TESTCTRL_OPTIMIZATIONS, handle_, samples_of_indexes);
  return status();
}

void Connection::execute(const std::string& sql) {
  if (ok()) check(sqlite3_exec(handle_, sql.c_str(), nullptr, nullptr, nullptr));
}

std::int64_t Connection::number(const std::string& sql) {
  Statement query(*this, sql);
  return query.with().next() ? sqlite3_column_int64(query.handle(), 0) : 0;
}

bool Connection::is_on(int option) const {
  int on = 0;
  sqlite3_db_config(handle_, option, -1, &on);
  return on != 0;
}

sqlite3_file* Connection::file(int which) const {
  sqlite3_file* found = nullptr;
  sqlite3_file_control(handle_, "main", which, static_cast<void*>(&found));
  return found;
}

void Connection::wait_for_locks(std::chrono::milliseconds patience) {
  patience_ = patience;
  const auto wait = [](void* connection, int tries) {
    Connection& self = *static_cast<Connection*>(connection);
    const auto now = std::chrono::steady_clock::now();
    if (tries == 0) self.waiting_since_ = now;
    if (!self.may_wait_ || std::chrono::floor<std::chrono::milliseconds>(now - self.waiting_since_) >= self.patience_)
      return 0;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    return 1;
  };
  sqlite3_busy_handler(handle_, wait, this);
}

void Connection::fail(Error error) {
  if (ok()) error_ = std::move(error);
}

bool Connection::check(int code) {
  if (!is_error(code)) return true;
  if (handle_ == nullptr || sqlite3_errcode(handle_) != (code & 0xff)) return check_code(code);
  fail(error_of(sqlite3_extended_errcode(handle_), name_, sqlite3_errmsg(handle_)));
  return false;
}

bool Connection::check_code(int code) {
  if (is_error(code)) fail(error_of(code, name_, sqlite3_errstr(code)));
  return !is_error(code);
}

Result<void> Connection::take_status() {
  Result<void> found = status();
  if (!found && found.error().code == ErrorCode::invalid) error_.reset();
  return found;
}

std::optional<std::string> Connection::take_statement_error() {
  const Result<void> found = take_status();
  if (found || !ok()) return std::nullopt;
  return found.error().message.substr(name_.size() + std::string_view(": ").size());
}

void Connection::reset_statements() {
  for (sqlite3_stmt* each = nullptr; (each = sqlite3_next_stmt(handle_, each)) != nullptr;) {
    if (sqlite3_stmt_busy(each) != 0) sqlite3_reset(each);
  }
}

void Connection::reset_statements_but_blobs() {
  for (sqlite3_stmt* each = nullptr; (each = sqlite3_next_stmt(handle_, each)) != nullptr;) {
    if (sqlite3_stmt_busy(each) != 0 && (sqlite3_sql(each) != nullptr || sqlite3_stmt_readonly(each) == 0))
      sqlite3_reset(each);
  }
}

bool Connection::has_unfinished_statement() const {
  for (sqlite3_stmt* each = nullptr; (each = sqlite3_next_stmt(handle_, each)) != nullptr;) {
    if (sqlite3_stmt_busy(each) != 0) return true;
  }
  return false;
}

void Statement::begin() {
  bound_ = 0;
  if (!connection_.ok()) return;
  if (statement_ != nullptr) {
    sqlite3_reset(statement_);
    return;
  }
  connection_.check(sqlite3_prepare_v3(connection_.handle(), sql_.c_str(), static_cast<int>(sql_.size()) + 1,
                                       SQLITE_PREPARE_PERSISTENT, &statement_, nullptr));
}

bool Statement::next() {
  if (!connection_.ok()) return false;
  const int code = sqlite3_step(statement_);
  if (code == SQLITE_ROW) return true;
  connection_.check(code);
  sqlite3_reset(statement_);
  return false;
}

ByteView Statement::bytes(int column) const {
  const void* const begin = sqlite3_column_blob(statement_, column);  // called first, as it may convert the value
  if (begin != nullptr)
    return {static_cast<const std::byte*>(begin), static_cast<std::size_t>(sqlite3_column_bytes(statement_, column))};
  if (sqlite3_errcode(connection_.handle()) == SQLITE_NOMEM) connection_.check(SQLITE_NOMEM);
  return {};
}

std::string Statement::text(int column) const {
  const ByteView found = bytes(column);
  return std::string(as_text(found));
}

// An empty value needs a pointer too, because a null pointer would bind SQL's NULL.
void Statement::bind(int at, ByteView value) {
  const void* const begin = value.empty() ? static_cast<const void*>("") : value.data();
  connection_.check(sqlite3_bind_blob64(statement_, at, begin, value.size(), SQLITE_STATIC));
}

void Statement::bind(int at, std::string_view value) {
  const char* const begin = value.empty() ? "" : value.data();
  connection_.check(sqlite3_bind_text64(statement_, at, begin, value.size(), SQLITE_STATIC, SQLITE_UTF8));
}

}  // namespace keel
