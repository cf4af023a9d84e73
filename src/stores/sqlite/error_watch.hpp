#pragma once

#include <functional>

#include "stores/sqlite/connection.hpp"

namespace keel {

// Sees the errors of a command's calls to SQLite, whatever the command makes of them, and tells this node's failures
// from the command's own.
//
// SQLite's error log reports the errors of statements, but belongs to the whole process, and a program may take it
// over. So the connection's latest error is also read whenever SQLite calls back, which is before most calls would
// overwrite it.
class ErrorWatch {
 public:
  explicit ErrorWatch(Connection& db) : db_(db) {}
  // Call once, when the connection is open. `ended` gets each statement of a command that has run, up to a rollback.
  void install(std::function<void(sqlite3_stmt*)> ended);
  void enter();
  void leave();
  // The command will be undone whatever follows, and may have spoiled a virtual table: SQLITE_CORRUPT is no local
  // failure.
  void expect_damage() { seen_.expects_damage = true; }

  // Reads the connection's latest error.
  void look() { note(sqlite3_extended_errcode(db_.handle())); }
  void note(int code);
  // Notes the error for the command that runs on this thread, if there is one.
  static void note_on_this_thread(int code);

  // The first error for which this node is to blame: its memory, its disk, damage. SQLITE_OK if there was none.
  [[nodiscard]] int local_failure() const { return seen_.local_failure; }
  [[nodiscard]] int last_error() const { return seen_.last_error; }
  // Whether the command had an error of its own after which SQLite may roll back the whole transaction.
  [[nodiscard]] bool explains_rollback() const { return seen_.explains_rollback; }
  // After a rollback all statements fail: they would see the state before the round, and rounds differ between
  // replicas.
  [[nodiscard]] bool is_cut_off() const { return seen_.is_cut_off; }
  // Whether the command has tried a statement after a rollback. The error of such a statement can differ between
  // replicas.
  [[nodiscard]] bool ran_after_rollback() const { return seen_.ran_after_rollback; }
  // After SQLITE_CORRUPT, SQLite refuses all writes until the transaction ends.
  [[nodiscard]] bool is_read_only() const { return seen_.is_read_only; }

 private:
  struct Seen {
    int local_failure = SQLITE_OK;
    int last_error = SQLITE_OK;
    bool explains_rollback = false;
    bool is_cut_off = false;
    bool ran_after_rollback = false;
    bool is_read_only = false;
    bool expects_damage = false;
  };
  static void rolled_back(void* watch);
  void trace(unsigned event, sqlite3_stmt* statement);

  Connection& db_;
  std::function<void(sqlite3_stmt*)> ended_;
  Seen seen_;
};

}  // namespace keel
