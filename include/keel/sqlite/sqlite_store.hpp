// The log and your tables in one SQLite database, for keel::Replica or a Node of your own. Link keel::sqlite.
#pragma once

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
// Tables and replies must depend on the commands alone. SQL's 'now' and CURRENT_TIMESTAMP are the command's time in the
// log. Refused with "not authorized": random(), randomblob(), total_changes(), transactions, ATTACH, and changes to
// tables named keel_*. Not prevented: 'localtime', SELECT without ORDER BY where the order matters, and ON CONFLICT
// ROLLBACK, which would undo more than the command and therefore stops every replica.
using SqliteCommand = std::function<Result<Reply>(sqlite3* database, const Command& command)>;

// The database, and what to do with it.
struct SqliteOptions {
  // The database, created at the first start in an existing directory. A Replica's own directory is a good place. Beside
  // it are the files of SQLite, -wal and -shm, and -lock, which is locked while the store is open.
  std::filesystem::path file;
  // SQL that creates the first tables. It must be the same on every replica, and stay as it is: change tables by command.
  std::string schema = {};
  SqliteCommand execute;
  StoreVersions versions = {};
};

// A state machine whose state is the tables of a SQLite database, and the log store in the same database. DatabaseStore says
// what holds for both.
//
//   keel::SqliteStore store({.file = "data/bank.db", .schema = "CREATE TABLE ...", .execute = transfer});
//   auto replica = keel::Replica::open({..., .directory = "data", .make_log = store.log()}, store);
//
// Each command runs in a savepoint of the round's transaction.
//
// Queries. `reader` is a read-only connection that sees every command applied. To search for long, open a read-only
// connection to the file on a thread of your own: readers and commands do not wait for each other.
//
// Errors. If SQLite cannot write (`io`; `overloaded`: the disk is full) or finds damage (`corrupt`), the node stops, and
// what was not committed is rolled back. Raft's own data has checksums, which `open` verifies by reading the whole log. Your
// tables have none: SQLite notices only damage to their structure. A damaged -wal file looks to SQLite like an
// interrupted write, and can cost acknowledged entries. Use WriteAheadLog where that matters more than one transaction.
//
// Snapshots are streams of SQL with parameters, and equal tables give equal bytes. They contain tables, indexes, views,
// triggers and `user_version`, but no virtual tables: with those, snapshots fail with `unsupported`. While one is saved,
// the -wal file grows.
class SqliteStore final : public DatabaseStore {
 public:
  explicit SqliteStore(SqliteOptions options);
  ~SqliteStore() override;

  // A read-only connection for use on the replica's thread, best in Replica::read. Each call resets its statements: a
  // SELECT that is not read to its end would keep showing an old state. Null while the log is not open.
  [[nodiscard]] sqlite3* reader();

 private:
  [[nodiscard]] std::unique_ptr<StateDatabase> make_database() const override;

  SqliteOptions options_;
};

}  // namespace keel
