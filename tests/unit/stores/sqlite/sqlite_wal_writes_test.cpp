// Writes to the -wal file are collected, and nobody can tell but by their number.
#include "sql_fixture.hpp"

namespace keel {
namespace {

class SqliteWalWrites : public test::SqlFixture {};

TEST_F(SqliteWalWrites, ATransactionTakesFewWrites) {
  files_.crash_at(4);
  EXPECT_EQ(sql("INSERT INTO t(a) VALUES(zeroblob(20000))"), "");
  EXPECT_FALSE(files_.has_crashed());
  files_.crash_at(0);
}

TEST_F(SqliteWalWrites, OtherProgramsSeeEachCommitWithoutASync) {
  test::Outsider other(file_);
  sql("INSERT INTO t VALUES(1, NULL)");
  for (int size = 1; size < 200'000; size += 3000) {
    sql(fmt::format("UPDATE t SET a = printf('%.*c', {}, 'x')", size));
    ASSERT_EQ(other.run("SELECT length(a) FROM t\nPRAGMA integrity_check"), fmt::format("{} ok", size));
  }
}

// SQLite then overwrites frames, reads them back, and rewrites their headers after the commit's.
TEST_F(SqliteWalWrites, PagesMayBeWrittenBeforeTheirCommit) {
  options_.execute = [run = test::SqlRunner()](sqlite3* db, const Command& command) mutable {
    Result<Reply> reply = run(db, command);
    EXPECT_EQ(sqlite3_db_cacheflush(db), SQLITE_OK);
    sqlite3_db_release_memory(db);
    return reply;
  };
  restart();
  const std::vector<std::string> batch{"INSERT INTO t VALUES(1, zeroblob(9000))", "UPDATE t SET id = 2",
                                       "INSERT OR ROLLBACK INTO t(id) VALUES(2)", "UPDATE t SET id = 3",
                                       "UPDATE t SET id = id + 1"};
  life_->run_all(batch);
  for (const char* const suffix : {"", "-wal"})
    std::filesystem::copy_file(file_.string() + suffix, (directory_.path() / "crashed.db").string() + suffix);
  EXPECT_EQ(open("crashed.db")->sql("SELECT id, length(a) FROM t\nPRAGMA integrity_check"), "4|9000 ok");
}

}  // namespace
}  // namespace keel
