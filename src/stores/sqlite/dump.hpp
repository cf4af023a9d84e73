#pragma once

#include <memory>
#include <string>

#include "stores/sqlite/connection.hpp"
#include "stores/storage/database/database.hpp"

// The snapshot that releases up to 0.6 wrote at format level 1: SQL statements with parameters, to be run in order. A
// record is the u32 size of the rest, the u32 size of the SQL, the SQL (none: that of the record before), and the
// parameters. A parameter is a u8 type (1 integer, 2 real, 3 text, 4 blob, 5 null), and a u64 value or a u32 size and
// bytes.
namespace keel {

// Runs the statements of such a snapshot on a database that has only Keel's tables. While the SqlLoad exists, the connection
// is not fit for commands.
class SqlLoad {
 public:
  SqlLoad(Connection& db, bool ignores_checks);
  ~SqlLoad();
  SqlLoad(const SqlLoad&) = delete;
  SqlLoad& operator=(const SqlLoad&) = delete;

  Result<void> run(ByteView record);

 private:
  Result<void> status();

  Connection& db_;
  bool enforces_foreign_keys_;
  bool ignores_checks_;  // the value that ignore_check_constraints gets after the load
  std::unique_ptr<Statement> statement_;
};

}  // namespace keel
