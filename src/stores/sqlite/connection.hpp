#pragma once

#include <sqlite3.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"

namespace keel {

// A connection to a SQLite database, for one thread at a time. It keeps its first error, and after that its statements
// do nothing: a sequence of statements needs a single check, at its end.
class Connection {
 public:
  Connection() = default;
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // `vfs` is null for SQLite's own.
  Result<void> open(const std::filesystem::path& file, int flags, const char* vfs = nullptr);
  // Runs statements that return nothing.
  void execute(const std::string& sql);
  // The first column of the first row; 0 if there is none.
  [[nodiscard]] std::int64_t number(const std::string& sql);
  // One of the switches of sqlite3_db_config. A change makes SQLite compile all statements again.
  [[nodiscard]] bool is_on(int option) const;
  void turn(int option, bool on) { sqlite3_db_config(handle_, option, on ? 1 : 0, nullptr); }
  // SQLite's handle of the database file, or of its write-ahead log. To open them again would drop this process's
  // locks.
  [[nodiscard]] sqlite3_file* file(int which = SQLITE_FCNTL_FILE_POINTER) const;

  // For how long a statement waits for a lock that another program holds.
  void wait_for_locks(std::chrono::milliseconds patience);
  void stop_waiting() { may_wait_ = false; }  // any thread may call this

  [[nodiscard]] sqlite3* handle() const { return handle_; }
  [[nodiscard]] const std::string& name() const { return name_; }  // of the file
  [[nodiscard]] bool ok() const { return !error_; }
  [[nodiscard]] Result<void> status() const { return ok() ? Result<void>() : std::unexpected(*error_); }
  void fail(Error error);
  // Keeps the error if `code`, the result of a call to SQLite, is an error. Returns false in that case.
  bool check(int code);
  // Like `check`, for a code that is not the connection's latest: the result of a file operation or of an earlier
  // statement.
  bool check_code(int code);
  // Forgets an error of a statement, and returns it.
  Result<void> take_status();
  // Like `take_status`, but returns only SQLite's message, which is equal on all replicas. Empty unless the error is a
  // statement's.
  std::optional<std::string> take_statement_error();
  // Resets the statements that somebody left unfinished. An open blob is such a statement.
  void reset_statements();
  // Like `reset_statements`, but skips the blobs that are open for reading. FTS5 keeps such a blob until it has written
  // what it buffers. If the blob was reset and has expired, FTS5 drops the buffer and returns SQLITE_SCHEMA, which
  // SQLite answers by trying again.
  void reset_statements_but_blobs();
  [[nodiscard]] bool has_unfinished_statement() const;

 private:
  sqlite3* handle_ = nullptr;
  std::string name_;
  std::optional<Error> error_;
  std::chrono::milliseconds patience_{};
  std::chrono::steady_clock::time_point waiting_since_;
  std::atomic<bool> may_wait_ = true;
};

// A prepared statement, compiled at its first use.
class Statement {
 public:
  Statement(Connection& connection, std::string sql) : connection_(connection), sql_(std::move(sql)) {}
  ~Statement() { sqlite3_finalize(statement_); }
  Statement(const Statement&) = delete;
  Statement& operator=(const Statement&) = delete;

  // Starts again with these parameters, whose bytes must stay until the last row.
  template <class... Values>
  Statement& with(const Values&... values) {
    begin();
    return and_with(values...);
  }
  // Gives the next parameters.
  template <class... Values>
  Statement& and_with(const Values&... values) {
    if (connection_.ok()) (bind(++bound_, values), ...);
    return *this;
  }
  // Goes to the next row. False after the last one, and after an error.
  bool next();
  void run() {
    while (next()) {
    }
  }
  // Ends a SELECT before its last row: an unfinished one keeps its view of the database.
  void reset() { sqlite3_reset(statement_); }

  [[nodiscard]] std::uint64_t number(int column) const {
    return static_cast<std::uint64_t>(sqlite3_column_int64(statement_, column));
  }
  [[nodiscard]] bool is_null(int column) const { return sqlite3_column_type(statement_, column) == SQLITE_NULL; }
  [[nodiscard]] ByteView bytes(int column) const;  // valid until the next row
  [[nodiscard]] std::string text(int column) const;
  // Whether SQLite will compile the statement again, as it does after any change of a switch.
  [[nodiscard]] bool has_expired() const { return sqlite3_expired(statement_) != 0; }
  [[nodiscard]] sqlite3_stmt* handle() const { return statement_; }

 private:
  void begin();
  void bind(int at, std::uint64_t value) {
    connection_.check(sqlite3_bind_int64(statement_, at, static_cast<sqlite3_int64>(value)));
  }
  void bind(int at, Index value) { bind(at, value.value()); }
  void bind(int at, ByteView value);
  void bind(int at, std::string_view value);

  Connection& connection_;
  std::string sql_;
  sqlite3_stmt* statement_ = nullptr;
  int bound_ = 0;
};

}  // namespace keel
