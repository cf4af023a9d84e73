// The log and your tables in one SQLite database, for keel::Replica or a Node of your own. Link keel::sqlite.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>

#include "keel/storage/database_store.hpp"

struct sqlite3;  // a connection: <sqlite3.h>

namespace keel {

// Runs one committed command on the database, and returns its reply. Called for every command, in log order, on every
// replica, on the store's own thread. It may do anything with tables but commit: it runs inside a transaction.
//
// A command that fails changes nothing, and its reply is the message of the error that this function returned or threw.
// So return every error that SQLite reports.
//
// To compile SQL costs more than to run it: prepare statements at their first use, and keep them.
//
// Tables and replies must depend on the commands alone, and the store sees to most of that: 'now' is the command's time
// in the log, random() is seeded from the entry, and nothing that a command leaves in the connection depends on a
// restart. What cannot be the same on all replicas is refused. docs/reference/sqlite.md has the rules, and what remains
// your part.
//
// If this node lacks memory or cannot read its disk during a command, it stops, whatever this function returns.
//
// It may be called again for a command whose changes were undone: after a crash, or after RAISE(ROLLBACK) in a later
// command of the same transaction. So keep all state in the database.
using SqliteCommand = std::function<Result<Reply>(sqlite3* database, const Command& command)>;

// The database, and what to do with it.
struct SqliteOptions {
  // The database, created at the first start in an existing directory. A Replica's own directory is a good place.
  // Beside it are the files of SQLite, -wal and -shm; -lock, which is locked while the store is open; and -restore
  // while a snapshot is restored.
  std::filesystem::path file;
  // SQL that creates the first tables. It must be the same on every replica, and stay as it is: change tables by
  // command.
  std::string schema = {};
  // Runs one committed command on the database, and returns its reply: see SqliteCommand.
  SqliteCommand execute;
  // The version of your commands that this program has, and the version that each command needs.
  StoreVersions versions = {};
  // Called for the connection of the commands and for that of `reader`, whenever the log is opened, before `schema`:
  // add functions, collations and modules, and set pragmas and limits. It cannot write, and must do the same on every
  // replica. An error fails `open`. The pragmas that durability depends on are set afterwards. The encoding must stay
  // UTF-8.
  std::function<Result<void>(sqlite3* database)> prepare = {};
  // For how long another program, such as a backup tool, may hold the write lock. The node waits, and then stops with
  // `locked`.
  std::chrono::milliseconds lock_timeout = std::chrono::minutes(1);
};

// A state machine whose state is the tables of a SQLite database, and the log store in the same database. DatabaseStore
// says what holds for both.
//
//   keel::SqliteStore store({.file = "data/bank.db", .schema = "CREATE TABLE ...", .execute = transfer});
//   auto replica = keel::Replica::open({..., .directory = "data", .make_log = store.log()}, store);
//
// Each command runs in a savepoint of the round's transaction.
//
// Queries. `reader` is a read-only connection that sees every command applied. To search for long, open a read-only
// connection to the file on a thread of your own: readers and commands do not wait for each other.
//
// Errors. If SQLite cannot write (`io`; `overloaded`: the disk is full) or finds damage (`corrupt`), the node stops,
// and what was not committed is rolled back. Raft's own data has checksums, which `open` verifies by reading the whole
// log. Your tables have none: SQLite notices only damage to their structure.
//
// Snapshots are copies of the pages of your tables and indexes, without the log. While one is saved, the -wal file
// grows.
class SqliteStore final : public DatabaseStore {
 public:
  explicit SqliteStore(SqliteOptions options);
  ~SqliteStore() override;

  // A read-only connection for use on the replica's thread, best in Replica::read. Each call resets its statements: a
  // SELECT that is not read to its end would keep showing an old state. Null while the log is not open.
  [[nodiscard]] sqlite3* reader();

  // The store sets SQLite's error log, to see the errors that a command does not return. A program that sets its own,
  // with SQLITE_CONFIG_LOG, should call this from there with each code. On any thread.
  static void note_error(int code);

 private:
  [[nodiscard]] std::unique_ptr<StateDatabase> make_database() const override;

  SqliteOptions options_;
};

}  // namespace keel
