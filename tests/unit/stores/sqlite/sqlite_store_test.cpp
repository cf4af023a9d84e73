// Commands, queries and snapshots of a SqliteStore.
#include <stdexcept>

#include <gmock/gmock.h>

#include "bank.hpp"
#include "crash_vfs.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using test::BankLife;
using test::query;
using testing::HasSubstr;

class SqliteStoreTest : public testing::Test {
 protected:
  [[nodiscard]] std::string balances() {
    return query(life_->store.reader(), "SELECT balance FROM account ORDER BY id");
  }
  void reopen(SqliteCommand execute = test::run_in_bank) {
    life_.reset();
    life_ = std::make_unique<BankLife>(file_, std::move(execute));
    ASSERT_TRUE(life_->found) << life_->found.error().message;
  }

  test::CrashVfs& files_ = test::CrashVfs::get();  // before the database is opened
  test::TemporaryDirectory directory_;
  std::filesystem::path file_ = directory_.path() / "bank.db";
  std::unique_ptr<BankLife> life_ = std::make_unique<BankLife>(file_);
};

TEST_F(SqliteStoreTest, ARestartFindsWhatWasApplied) {
  EXPECT_EQ(life_->run("1 2 30"), "done");
  EXPECT_EQ(balances(), "70 130 100");
  reopen();
  EXPECT_EQ(life_->store.applied(), Index(1));
  EXPECT_EQ(balances(), "70 130 100");
}

TEST_F(SqliteStoreTest, ACommandOfASessionCountsOnceAcrossARestart) {
  const auto in_session = [this](std::uint64_t number, std::string_view text) {
    const Index next = life_->log->stats().last.next();
    return life_->run(
        test::entry_of(next, EntryKind::command, text, {.session = 1, .sequence = session_sequence(number, number)}));
  };
  life_->machine = &life_->sessions;
  life_->format_level = 1;  // for the id 1
  life_->run(test::entry_of(Index(1), EntryKind::session, "", {}));
  EXPECT_EQ(session_reply(in_session(1, "1 2 30")), "done");
  reopen();
  life_->machine = &life_->sessions;
  EXPECT_EQ(life_->sessions.applied(), Index(2));
  EXPECT_EQ(session_reply(in_session(1, "1 2 30")), "done") << "the first reply";
  EXPECT_EQ(balances(), "70 130 100");
}

TEST_F(SqliteStoreTest, AFailedCommandChangesNothingAndAnswersItsError) {
  EXPECT_THAT(life_->run("1 2 101"), HasSubstr("CHECK constraint failed"));
  EXPECT_EQ(balances(), "100 100 100");
  EXPECT_EQ(life_->run("1 2 100"), "done");
}

TEST_F(SqliteStoreTest, AnExceptionIsAFailedCommand) {
  reopen([](sqlite3* db, const Command& command) -> Result<Reply> {
    (void)test::run_in_bank(db, command);
    throw std::runtime_error("no transfers today");
  });
  EXPECT_EQ(life_->run("1 2 30"), "no transfers today");
  EXPECT_EQ(balances(), "100 100 100");
}

TEST_F(SqliteStoreTest, ACommandCannotTouchTheTransactionOrTheLog) {
  for (const char* const sql :
       {"COMMIT", "ROLLBACK", "RELEASE Keel_Command", "ATTACH ':memory:' AS other", "DELETE FROM keel_log",
        "UPDATE keel_state SET value = ''", "DROP TABLE keel_log", "CREATE TABLE keel_more(a)",
        "CREATE TRIGGER t AFTER INSERT ON keel_log BEGIN SELECT 1; END"})
    EXPECT_EQ(life_->run(sql), "not authorized") << sql;
  EXPECT_EQ(balances(), "100 100 100");
}

// It would fail the commit, and every entry and command with it.
TEST_F(SqliteStoreTest, ADeferredConstraintFailsItsOwnCommand) {
  life_->run("CREATE TABLE card(id INTEGER PRIMARY KEY, owner REFERENCES account DEFERRABLE INITIALLY DEFERRED)");
  EXPECT_THAT(life_->run("INSERT INTO card VALUES(1, 9)"), HasSubstr("FOREIGN KEY"));
  EXPECT_EQ(life_->run("INSERT INTO card VALUES(1, 3)"), "done");
  EXPECT_EQ(query(life_->store.reader(), "SELECT * FROM card"), "1|3");
}

TEST_F(SqliteStoreTest, AStatementLeftUnfinishedDoesNoHarm) {
  sqlite3_stmt* left = nullptr;
  reopen([&left](sqlite3* db, const Command& command) -> Result<Reply> {
    sqlite3_prepare_v2(db, "INSERT INTO account VALUES(7, 7), (8, 8) RETURNING id", -1, &left, nullptr);
    sqlite3_step(left);
    return command.text() == "fail" ? fail(ErrorCode::failed, "failed") : Result<Reply>("done");
  });
  EXPECT_EQ(life_->run("fail"), "failed");
  sqlite3_finalize(left);
  EXPECT_EQ(life_->run("go"), "done");
  sqlite3_finalize(left);
  EXPECT_EQ(balances(), "100 100 100 7 8");
}

TEST_F(SqliteStoreTest, TheTimeIsThatOfTheLog) {
  life_->run("1 2 30", WallTime(std::chrono::seconds(86'400)));
  EXPECT_EQ(query(life_->store.reader(), "SELECT at FROM history"), "1970-01-02 00:00:00");
}

TEST_F(SqliteStoreTest, TheReaderNeverKeepsAnOldState) {
  sqlite3_stmt* left = nullptr;
  sqlite3_prepare_v2(life_->store.reader(), "SELECT * FROM account", -1, &left, nullptr);
  EXPECT_EQ(sqlite3_step(left), SQLITE_ROW);
  life_->run("1 2 30");
  EXPECT_EQ(balances(), "70 130 100");
  sqlite3_finalize(left);
}

TEST_F(SqliteStoreTest, SaysSoIfTheNodeHasAnotherLog) {
  SqliteStore store({.file = file_, .schema = {}, .execute = {}});
  EXPECT_THROW(store.applied(), std::logic_error);
}

TEST_F(SqliteStoreTest, OnlyOneMayBeOpen) {
  const BankLife other(file_);
  ASSERT_FALSE(other.found);
  EXPECT_EQ(other.found.error().code, ErrorCode::locked);
  EXPECT_THAT(other.found.error().message, HasSubstr("in use by another process"));
}

TEST_F(SqliteStoreTest, RefusesTheDatabaseOfAnotherNodeOrProgram) {
  life_.reset();
  test::TestExecutor executor;
  SqliteStore store({.file = file_, .schema = {}, .execute = {}});
  const auto found = store.log()(executor, {conformance::cluster, conformance::group, NodeId(7)})->open();
  EXPECT_EQ(found.error().code, ErrorCode::wrong_node);

  sqlite3* db = nullptr;
  sqlite3_open((directory_.path() / "other.db").c_str(), &db);
  query(db, "CREATE TABLE mine(a)");
  sqlite3_close(db);
  EXPECT_EQ(BankLife(directory_.path() / "other.db").found.error().code, ErrorCode::invalid);
}

TEST_F(SqliteStoreTest, KeepsAJournalWhoseDatabaseIsMissing) {
  life_->run("1 2 30");
  const std::filesystem::path copy = directory_.path() / "copy.db";
  std::filesystem::copy(file_.string() + "-wal", copy.string() + "-wal");
  EXPECT_FALSE(BankLife(copy).found);
  EXPECT_FALSE(std::filesystem::exists(copy));
  std::filesystem::copy(file_, copy);
  std::filesystem::resize_file(copy, 0);
  EXPECT_FALSE(BankLife(copy).found) << "the database is still being copied";
  EXPECT_TRUE(std::filesystem::exists(copy.string() + "-wal"));
}

TEST_F(SqliteStoreTest, FindsDamage) {
  life_->run("1 2 30");
  life_->run("1 2 31");
  const auto damage = [this](const std::string& sql) {
    life_.reset();
    sqlite3* db = nullptr;
    sqlite3_open(file_.c_str(), &db);
    query(db, sql);
    sqlite3_close(db);
    life_ = std::make_unique<BankLife>(file_);
  };
  // The last byte of the payload: the entry is known, and fetched from a peer.
  damage("UPDATE keel_log SET frame = CAST(replace(frame, '1 2 31', '1 2 32') AS BLOB) WHERE position = 2");
  ASSERT_TRUE(life_->found) << life_->found.error().message;
  EXPECT_EQ(life_->found->untrusted, (std::vector{IndexRange{Index(2), Index(2)}}));
  damage("DELETE FROM keel_log WHERE position = 1");
  EXPECT_EQ(life_->found.error().code, ErrorCode::corrupt);
  damage("UPDATE keel_state SET value = x'00' WHERE name = 'raft'");
  EXPECT_EQ(life_->found.error().code, ErrorCode::corrupt);
  EXPECT_THAT(life_->found.error().message, HasSubstr("'raft'"));
}

TEST_F(SqliteStoreTest, AFullDiskStopsTheNode) {
  life_->run("1 2 30");
  files_.crash_at(1, SQLITE_FULL);
  EXPECT_THAT(life_->run("INSERT INTO account VALUES(9, 9)"), HasSubstr("no space left"));
  files_.crash_at(0);
  ASSERT_TRUE(life_->error);
  EXPECT_EQ(life_->error->code, ErrorCode::overloaded);
  EXPECT_TRUE(life_->log->stats().disk_limits);
  reopen();
  EXPECT_GE(life_->found->last, Index(1));
  EXPECT_EQ(balances(), "70 130 100");
}

// What SQL can say about a table, its keys and its values.
constexpr const char* all_kinds = R"(
  CREATE TABLE "odd "" name"(a INTEGER, "b c" TEXT UNIQUE, d REAL, e BLOB, f AS (a + 1));
  INSERT INTO "odd "" name" VALUES(1, 'x', 1.5, x'00ff'), (2, '', -0.0, x''), (NULL, NULL, NULL, NULL), (4, 'y', 9e99, 5);
  DELETE FROM "odd "" name" WHERE a = 1;
  CREATE TABLE numbered(id INTEGER PRIMARY KEY AUTOINCREMENT, text);
  INSERT INTO numbered(text) VALUES('one'), ('two'), ('three');
  DELETE FROM numbered WHERE id = 3;
  CREATE TABLE sorted(name TEXT PRIMARY KEY, parent REFERENCES sorted DEFERRABLE INITIALLY DEFERRED) WITHOUT ROWID;
  INSERT INTO sorted VALUES('b', 'a'), ('a', 'c'), ('c', 'c');
  CREATE TABLE seen(text);
  CREATE TRIGGER sees AFTER INSERT ON numbered BEGIN INSERT INTO seen VALUES(new.text); END;
  CREATE VIEW rich AS SELECT * FROM account WHERE balance > 100;
  CREATE INDEX by_balance ON account(balance) WHERE balance > 0;
  PRAGMA user_version = 5)";

TEST_F(SqliteStoreTest, ASnapshotHasTheWholeState) {
  ASSERT_EQ(life_->run(all_kinds), "done");
  const auto bytes = life_->snapshot();
  ASSERT_TRUE(bytes) << bytes.error().message;

  BankLife other(directory_.path() / "other.db");
  other.run(
      "CREATE TABLE old(id INTEGER PRIMARY KEY REFERENCES account); INSERT INTO old VALUES(2); CREATE VIEW rich AS "
      "SELECT 1");
  const auto restored = other.restore(*bytes, Index(1));
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ(other.snapshot().value(), *bytes);
  for (BankLife* const life : {life_.get(), &other}) {  // it goes on alike, with the next numbers
    ASSERT_EQ(life->run("INSERT INTO numbered(text) VALUES('four'); INSERT INTO \"odd \"\" name\" DEFAULT VALUES"),
              "done");
    EXPECT_EQ(query(life->store.reader(), "SELECT * FROM numbered"), "1|one 2|two 4|four");
    EXPECT_EQ(query(life->store.reader(), "SELECT * FROM seen"), "four");
    EXPECT_THAT(life->run("INSERT INTO sorted VALUES('d', 'e')"), HasSubstr("FOREIGN KEY"));
  }
  EXPECT_EQ(other.snapshot().value(), life_->snapshot().value());
}

TEST_F(SqliteStoreTest, ASnapshotShowsNothingLater) {
  const auto before = life_->snapshot();
  const auto source = life_->store.snapshot().value();
  life_->run("1 2 30");
  SnapshotBytes read;
  source->read(1u << 20, [&read](auto piece) { read = std::move(piece.value()); });
  ASSERT_TRUE(life_->executor.run_until([&read] { return !read.empty(); }));
  EXPECT_EQ(read, before.value());
}

TEST_F(SqliteStoreTest, AfterADamagedSnapshotAnotherOneHelps) {
  life_->run("1 2 30");
  const SnapshotBytes good = life_->snapshot().value();
  SnapshotBytes cut(good.begin(), good.end() - 5);
  EXPECT_EQ(life_->restore(cut, Index(1)).error().code, ErrorCode::corrupt);
  SnapshotBytes wrong = good;
  wrong[9] = std::byte{'?'};  // in the SQL
  EXPECT_EQ(life_->restore(wrong, Index(1)).error().code, ErrorCode::corrupt);
  reopen();
  EXPECT_EQ(life_->store.applied(), Index(0)) << "the tables are not complete";
  EXPECT_TRUE(life_->restore(good, Index(1)));
  EXPECT_EQ(balances(), "70 130 100");
  reopen();
  EXPECT_EQ(life_->store.applied(), Index(1));
}

TEST_F(SqliteStoreTest, NobodyElseMayReadItsFiles) { EXPECT_EQ(directory_.readable_by_others(), ""); }

}  // namespace
}  // namespace keel
