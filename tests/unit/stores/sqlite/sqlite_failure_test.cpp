// A command's own failure is its reply. A local failure stops the node. Other programs cause neither.
#include <atomic>
#include <future>
#include <thread>

#include "sql_fixture.hpp"

namespace keel {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class SqliteFailures : public test::SqlFixture {
 protected:
  void fill() {
    sql("CREATE TABLE big AS WITH n(i) AS (VALUES(1) UNION SELECT i + 1 FROM n WHERE i < 200) SELECT i, zeroblob(3000) "
        "AS b FROM n");
  }
};

TEST_F(SqliteFailures, ARollbackUndoesOnlyItsCommand) {
  sql("CREATE TRIGGER no_zero BEFORE INSERT ON t WHEN new.a = 0 BEGIN SELECT RAISE(ROLLBACK, 'no zero'); END");
  const std::vector<std::string> batch{"INSERT INTO t(a) VALUES(1) RETURNING id",
                                       "INSERT INTO t(a) VALUES(9)\nINSERT INTO t(a) VALUES(0)",
                                       "INSERT INTO t(a) VALUES(2) RETURNING id",
                                       "INSERT OR ROLLBACK INTO t(a) VALUES(1)",
                                       "!INSERT INTO t(a) VALUES(0)\n!INSERT INTO t(a) VALUES(8)",
                                       "!INSERT INTO t(a) VALUES(0)\nSELECT a FROM t",
                                       "SELECT a FROM t\nDELETE FROM t"};
  for (const bool stores_values : {false, true}) {
    life_->stores_values = stores_values;
    EXPECT_EQ(life_->run_all(batch),
              (Replies{"1", "no zero", "2", "UNIQUE constraint failed: t.a", "a statement rolled back the command",
                       "a statement rolled back the command", "1 2"}));
  }
  restart();
  EXPECT_EQ(life_->applied, Index(15));
}

TEST_F(SqliteFailures, RollbacksRepeatEachCommandAtMostOnce) {
  int calls = 0;
  options_.execute = [&calls, run = test::SqlRunner()](sqlite3* db, const Command& command) mutable {
    return ++calls, run(db, command);
  };
  restart();
  std::vector<std::string> batch(40);
  for (std::size_t i = 0; i < batch.size(); ++i)
    batch[i] = fmt::format("INSERT OR ROLLBACK INTO t(a) VALUES({})", i / 2);
  life_->run_all(batch);
  EXPECT_EQ(calls, 60);
  EXPECT_EQ(sql("SELECT count(*) FROM t"), "20");
}

TEST_F(SqliteFailures, WithSessionsARollbackRepeatsALimitedNumberOfCommands) {
  int calls = 0;
  options_.execute = [&calls, run = test::SqlRunner()](sqlite3* db, const Command& command) mutable {
    return ++calls, run(db, command);
  };
  restart();
  std::vector<Entry> batch;
  for (std::uint64_t i = 1; i <= 1024; ++i) {
    batch.push_back(test::command(
        Index(i), i % 128 == 0 ? "INSERT OR ROLLBACK INTO t(id) VALUES(1)" : "INSERT INTO t DEFAULT VALUES"));
  }
  life_->machine = &life_->sessions;
  life_->apply(std::move(batch));
  ASSERT_TRUE(life_->wait());
  EXPECT_EQ(calls, 1024 + 4 * (127 + 254));
  EXPECT_EQ(life_->replies.back(), "UNIQUE constraint failed: t.id");
  restart();
  EXPECT_EQ(life_->applied, Index(1024));
  EXPECT_EQ(sql("SELECT count(*) FROM t"), "1016");
}

TEST_F(SqliteFailures, ErrorsThatSoundLocalButAreTheCommandsOwn) {
  sql("CREATE TABLE full(id INTEGER PRIMARY KEY AUTOINCREMENT)\nINSERT INTO full VALUES(9223372036854775807)\n"
      "CREATE VIRTUAL TABLE words USING fts5(a, content = t)\nINSERT INTO words(rowid, a) VALUES(5, 'gone')");
  const std::vector<std::string> batch{"INSERT INTO t(a) VALUES(1)",
                                       "INSERT INTO full DEFAULT VALUES",
                                       "SELECT a FROM words('gone')",
                                       "SELECT zeroblob(2000000000)",
                                       "?INSERT INTO t(a) VALUES(2) RETURNING a\nSAVEPOINT s",

                                       "SELECT a FROM t"};
  EXPECT_THAT(life_->run_all(batch),
              testing::ElementsAre("", "database or disk is full", testing::Not(""), "string or blob too big",
                                   HasSubstr("SQL statements in progress"), "1"));
}

TEST_F(SqliteFailures, RankingAnInconsistentFullTextIndexFailsOnlyTheCommand) {
  use_level(1);
  ASSERT_EQ(sql("CREATE VIRTUAL TABLE words USING fts5(a)\nINSERT INTO words VALUES('fox')\nDELETE FROM words_docsize"),
            "");
  use_level(2);
  EXPECT_EQ(sql("SELECT rank FROM words('fox') ORDER BY rank"), "database disk image is malformed");
  for (const char* const other : {"SELECT nothing", "SELECT abs(-9223372036854775808)", "DELETE FROM keel_log"}) {
    EXPECT_EQ(sql(fmt::format("!SELECT rank FROM words('fox') ORDER BY rank\n!{}\nINSERT INTO t(a) VALUES(1)", other)),
              "database disk image is malformed")
        << "SQLite refuses all writes now, also after " << other;
  }
  EXPECT_EQ(sql("INSERT INTO t(a) VALUES(1) RETURNING id"), "1");
}

// FTS5 then writes while no statement runs, which SQLite's defensive mode would forbid.
TEST_F(SqliteFailures, AnUnfinishedInsertMayFillAFullTextIndex) {
  sql("CREATE VIRTUAL TABLE words USING fts5(a)\nCREATE TRIGGER indexes AFTER INSERT ON t BEGIN INSERT INTO words "
      "VALUES(new.a); END");
  EXPECT_EQ(sql("?INSERT INTO t(a) VALUES('fox') RETURNING id"), "1");
  EXPECT_EQ(sql("SELECT rowid FROM words('fox')"), "1");
}

TEST_F(SqliteFailures, AFullTextIndexKeepsAChangeAfterWhichStatementsExpire) {
  sql("CREATE VIRTUAL TABLE words USING fts5(a)");
  for (const char* const expire : {"PRAGMA recursive_triggers = ON", "!CREATE TABLE t(a)"}) {
    sql("INSERT INTO words(rowid, a) VALUES(1, 'fox')");
    restart();
    sql(std::string("DELETE FROM words WHERE rowid = 1\n") + expire);
    EXPECT_EQ(sql("SELECT rowid FROM words('fox')"), "") << expire;
  }
}

TEST_F(SqliteFailures, ABlobThatIsLeftOpenHoldsNothingBack) {
  std::vector<std::unique_ptr<sqlite3_blob, decltype(&sqlite3_blob_close)>> blobs;
  options_.execute = [&blobs, run = test::SqlRunner()](sqlite3* db, const Command& command) mutable -> Result<Reply> {
    if (command.text() != "read" && command.text() != "write") return run(db, command);
    sqlite3_blob* blob = nullptr;
    const int code = sqlite3_blob_open(db, "main", "big", "b", 1, command.text() == "write" ? 1 : 0, &blob);
    blobs.emplace_back(blob, sqlite3_blob_close);
    return sqlite3_errstr(code);
  };
  restart();
  fill();
  const std::vector<std::string> batch{"read", "write", "DROP TABLE big"};
  EXPECT_EQ(life_->run_all(batch), (Replies{"not an error", "not an error", ""}));
}

TEST_F(SqliteFailures, ALocalFailureStopsTheNodeWhateverTheCommandReturns) {
  int code = SQLITE_OK;
  options_.prepare = [&code](sqlite3* db) -> Result<void> {
    const auto trouble = [](sqlite3_context* call, int, sqlite3_value**) {
      sqlite3_result_error_code(call, *static_cast<int*>(sqlite3_user_data(call)));
    };
    sqlite3_create_function(db, "trouble", 0, SQLITE_UTF8, &code, trouble, nullptr, nullptr);
    return {};
  };
  for (const int each : {SQLITE_NOMEM, SQLITE_IOERR_READ, SQLITE_INTERRUPT, SQLITE_CORRUPT, SQLITE_CANTOPEN}) {
    code = each;
    for (const char* const command :
         {"INSERT INTO t(a) VALUES(1)\n!SELECT trouble()\nSELECT 1",
          "?SELECT * FROM sqlite_schema\n!INSERT INTO t(a) VALUES(trouble())\nSELECT nothing"}) {
      restart();
      EXPECT_THAT(sql(command), StartsWith("stopped: ")) << each << " in " << command;
    }
  }
  restart();
  EXPECT_EQ(life_->applied, Index(0));
  EXPECT_EQ(sql("SELECT count(*) FROM t"), "0");
}

TEST_F(SqliteFailures, AReadErrorStopsTheNode) {
  fill();
  restart();
  files_.fails_reads = true;
  EXPECT_THAT(sql("!SELECT sum(i) FROM big\nSELECT 1"), HasSubstr("stopped: one.db: disk I/O error"));
  files_.fails_reads = false;
}

// With ever more memory, until the command succeeds.
TEST_F(SqliteFailures, LackOfMemoryIsNeverAResult) {
  fill();
  std::int64_t allowed = 0;
  options_.execute = [&allowed](sqlite3* db, const Command& command) {
    test::SqlRunner run;
    sqlite3_hard_heap_limit64(sqlite3_memory_used() + allowed);
    auto reply = run(db, command);
    sqlite3_hard_heap_limit64(0);
    sqlite3_soft_heap_limit64(0);
    return reply;
  };
  std::string reply;
  int failures = -1;
  do {
    restart();
    allowed += 100 + allowed / 4;
    reply = sql("?SELECT i FROM big\n!UPDATE big SET i = i + 1, b = zeroblob(3001)\n!SELECT sum(i) FROM big");
    ++failures;
  } while (reply == "stopped: one.db: out of memory");
  EXPECT_EQ(reply, "1 20300");
  EXPECT_GT(failures, 10);
}

TEST_F(SqliteFailures, CheckpointsOfAnotherProgramDoNoHarm) {
  std::atomic<bool> has_ended = false;
  auto tool = std::async(std::launch::async, [&] {
    test::Outsider other(file_);
    while (!has_ended) {
      other.run("PRAGMA wal_checkpoint(TRUNCATE)");
      std::this_thread::yield();
    }
  });
  for (int i = 1; i <= 100 && !HasFailure(); ++i) {
    EXPECT_EQ(life_->run("INSERT INTO t(a) SELECT count(*) FROM t RETURNING id"), std::to_string(i));
    if (i % 25 == 0) {
      EXPECT_EQ(copy(fmt::format("{}.db", i))->sql("SELECT count(*) FROM t"), std::to_string(i));
    }
  }
  has_ended = true;
  tool.get();
}

TEST_F(SqliteFailures, ALockThatIsHeldTooLongStopsTheNode) {
  options_.lock_timeout = std::chrono::milliseconds(5);
  restart();
  test::Outsider other(file_);
  other.run("BEGIN IMMEDIATE");
  EXPECT_THAT(sql("!INSERT INTO t(a) VALUES(1)"), HasSubstr("another program keeps the database locked"));
  EXPECT_EQ(life_->error->code, ErrorCode::locked);
}

TEST_F(SqliteFailures, ClosingEndsTheWaitForALock) {
  options_.lock_timeout = std::chrono::hours(1);
  restart();
  {
    test::Outsider other(file_);
    other.run("BEGIN IMMEDIATE");
    life_->apply({test::command(Index(1), "INSERT INTO t(a) VALUES(1)")});
    life_.reset();
  }
  restart();
  EXPECT_EQ(life_->applied, Index(0));
}

}  // namespace
}  // namespace keel
