// The same commands give the same replies and tables: randomness, time, and the state of the connection.
#include <cstdlib>
#include <ctime>
#include <set>

#include "sql_fixture.hpp"

namespace keel {
namespace {

using testing::HasSubstr;

class SqliteRules : public test::SqlFixture {};

TEST_F(SqliteRules, RandomNumbersFollowFromTheEntry) {
  const auto other = open("other.db");
  std::set<std::string> seen;
  for (int i = 0; i < 3; ++i) {
    const std::string drawn = sql("SELECT random(), hex(randomblob(11)), random() = random()");
    EXPECT_EQ(drawn, other->sql("SELECT random(), hex(randomblob(11)), random() = random()"));
    EXPECT_THAT(drawn, testing::MatchesRegex("-?[0-9]+\\|[0-9A-F]{22}\\|0"));
    EXPECT_TRUE(seen.insert(drawn).second);
  }
  EXPECT_EQ(sql("SELECT random()"), "3428951656062429386") << "releases must agree";
  EXPECT_EQ(sql("SELECT length(randomblob(-5))\n!SELECT randomblob(2000000000)"), "1[string or blob too big]");
}

TEST_F(SqliteRules, Level1KeepsTheRefusalsOfOlderReleasesButSeedsDefaults) {
  use_level(1);
  const auto other = open("other.db");
  const std::string insert =
      "CREATE TABLE u(key DEFAULT (hex(randomblob(4))))\nINSERT INTO u DEFAULT VALUES RETURNING key";
  EXPECT_EQ(sql(insert), other->sql(insert));
  EXPECT_EQ(sql("SELECT random() IS NULL"), "not authorized to use function: random");
  EXPECT_EQ(sql("SELECT total_changes()"), "not authorized to use function: total_changes");
  EXPECT_EQ(sql("ANALYZE"), "not authorized");
  EXPECT_EQ(sql("PRAGMA foreign_keys = OFF\nPRAGMA foreign_keys"), "1");
  EXPECT_EQ(sql("SELECT sqlite_compileoption_used('x')"), "0");
  use_level(2);
  EXPECT_EQ(sql("SELECT random() IS NULL"), "0");
  EXPECT_EQ(sql("ANALYZE"), "");
  EXPECT_THAT(sql("SELECT sqlite_compileoption_used('x')"), HasSubstr("not authorized")) << "though it was compiled";
}

TEST_F(SqliteRules, ARandomRowidIsRefused) {
  EXPECT_EQ(sql("INSERT INTO t VALUES(9223372036854775807, 1)\nINSERT INTO t VALUES(5, 2)"), "");
  for (int run = 0; run < 2; ++run, restart()) {
    EXPECT_THAT(sql("INSERT INTO t(a) VALUES(3) RETURNING id"), HasSubstr("give the rowid"));
    EXPECT_EQ(sql("INSERT INTO t VALUES(6, 3) RETURNING id\nDELETE FROM t WHERE id = 6"), "6");
  }
  EXPECT_EQ(sql("DELETE FROM t WHERE a = 1\nINSERT INTO t(a) VALUES(3) RETURNING id"), "6");
}

TEST_F(SqliteRules, LocalTimeIsUtc) {
  const char* const zone = std::getenv("TZ");
  const std::string before = zone == nullptr ? "" : zone;
  ::setenv("TZ", "EAST-3", 1);
  ::tzset();
  const std::string noon = "SELECT time('2020-01-01 12:00', 'localtime'), time('2020-01-01 12:00', 'utc')";
  use_level(1);
  EXPECT_EQ(sql(noon), "15:00:00|09:00:00") << "as older releases";
  use_level(2);
  EXPECT_EQ(sql(noon), "12:00:00|12:00:00");
  EXPECT_EQ(test::Outsider(file_).run(noon), "15:00:00|09:00:00");
  zone == nullptr ? ::unsetenv("TZ") : ::setenv("TZ", before.c_str(), 1);
  ::tzset();
}

TEST_F(SqliteRules, CountersStartAtZeroInEachCommand) {
  const std::string counters = "SELECT last_insert_rowid(), changes(), total_changes()";
  const std::vector<std::string> batch{"INSERT INTO t VALUES(7, 1)\n" + counters, counters,
                                       "INSERT OR IGNORE INTO t VALUES(7, 1)\n" + counters};
  EXPECT_EQ(life_->run_all(batch), (Replies{"7|1|1", "0|0|0", "0|0|0"}));
}

TEST_F(SqliteRules, TemporaryObjectsEndWithTheirCommand) {
  for (const char* const create :
       {"CREATE TEMP TABLE x(a)", "CREATE TABLE temp.x(a UNIQUE)", "CREATE TABLE \"TEMP\".t AS SELECT 1",
        "CREATE TEMPORARY VIEW x AS SELECT 1", "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END",
        "CREATE VIRTUAL TABLE temp.x USING fts5(a)"}) {
    for (int run = 0; run < 2; ++run) {
      EXPECT_EQ(sql(std::string(create) + "\nSELECT count(*) > 0 FROM sqlite_temp_master"), "1") << create;
      EXPECT_EQ(sql("SELECT count(*) FROM sqlite_temp_master"), "0") << create;
    }
  }
  EXPECT_THAT(sql("CREATE TEMP TABLE x(id INTEGER PRIMARY KEY AUTOINCREMENT)"), HasSubstr("use an ordinary table"));
}

TEST_F(SqliteRules, TemporaryObjectsOfLevel1EndWithThatLevel) {
  use_level(1);
  sql("CREATE TEMP TABLE x(a)");
  EXPECT_EQ(sql("SELECT count(*) FROM x"), "0");
  use_level(2);
  EXPECT_EQ(sql("SELECT count(*) FROM x"), "no such table: x");
}

TEST_F(SqliteRules, APragmaThatChangesResultsIsReplicated) {
  const std::string state = "SELECT 'a' LIKE 'A'\nPRAGMA recursive_triggers";
  sql("PRAGMA case_sensitive_like = ON\nPRAGMA recursive_triggers = ON");
  restart();
  EXPECT_EQ(sql(state), "0 1");
  for (const std::uint32_t level : {1u, 2u}) {
    use_level(level);
    auto other = copy(fmt::format("{}.db", level));
    EXPECT_EQ(other->sql(state), "0 1");
    ASSERT_TRUE(other->load(open("empty.db")->save().value(), Index(1)));
    EXPECT_EQ(other->sql(state), "1 0");
  }
}

TEST_F(SqliteRules, APragmaThatIsSetBackStillCountsAfterARestart) {
  use_level(1);
  sql("CREATE VIEW v AS SELECT a LIKE 'x' FROM t\nPRAGMA trusted_schema = OFF\nPRAGMA case_sensitive_like = OFF");
  const std::string before = sql("SELECT * FROM v");
  restart();
  EXPECT_EQ(sql("SELECT * FROM v"), before);
}

TEST_F(SqliteRules, LikeIsNotReplacedBesideAnUnfinishedStatement) {
  sql("INSERT INTO t(a) VALUES('Ant'), ('ant')");
  const std::string like = "?SELECT a FROM t ORDER BY a\nPRAGMA case_sensitive_like = ON";
  const std::string found = "SELECT a FROM t WHERE a LIKE 'a%' ORDER BY a";
  EXPECT_THAT(sql(like), HasSubstr("unfinished statement"));
  EXPECT_EQ(sql(found), "Ant ant");
  use_level(1);
  EXPECT_EQ(sql(like + "\nSELECT 'a' LIKE 'A'"), "Ant 1") << "as older releases";
  EXPECT_EQ(sql(found), "Ant ant");
}

TEST_F(SqliteRules, Level1ReplacesLikeAfterOtherStatementsAsOlderReleasesDo) {
  use_level(1);
  ASSERT_EQ(sql("CREATE VIRTUAL TABLE f USING fts5(a)\nINSERT INTO f VALUES('fox')"), "");
  EXPECT_EQ(sql("INSERT INTO t(a) VALUES(1)\nPRAGMA case_sensitive_like = ON\nSELECT 'a' LIKE 'A'"), "0");
  EXPECT_EQ(sql("SELECT * FROM f('fox')\nPRAGMA case_sensitive_like = OFF\nSELECT 'a' LIKE 'A'"), "fox 1");
}

TEST_F(SqliteRules, Level1AcceptsThePragmaButKeepsTheLikeOfAnIndex) {
  use_level(1);
  sql("CREATE INDEX i ON t(a) WHERE a LIKE 'x'");
  const std::string like = "PRAGMA case_sensitive_like = ON\n";
  EXPECT_EQ(sql(like + "INSERT INTO t(a) VALUES('X')"), "");
  EXPECT_THAT(sql(like + "SELECT 'a' LIKE 'A'"), HasSubstr("use GLOB instead")) << "rather than a wrong result";
  EXPECT_EQ(sql(like + "PRAGMA case_sensitive_like = OFF\nSELECT 'a' LIKE 'A'"), "1");
  EXPECT_EQ(sql("ALTER TABLE t RENAME TO u\nSELECT a FROM u WHERE a LIKE 'x'\nPRAGMA integrity_check"), "X ok");
}

TEST_F(SqliteRules, WhetherLikeIsReplacedDoesNotDependOnTheCachesOfModules) {
  const auto refused = HasSubstr("begin the command with it");
  const std::string like = "\nPRAGMA case_sensitive_like = ON";
  const std::string create =
      "CREATE VIRTUAL TABLE f USING fts5(a)\nCREATE VIRTUAL TABLE box USING rtree(id, low, high)";
  EXPECT_THAT(sql(create + like), refused);
  sql(create);
  const std::vector<std::string> batch{"SELECT * FROM f('fox')", "INSERT INTO f(f) VALUES('optimize')" + like,
                                       "SELECT * FROM box" + like, "INSERT INTO box VALUES(1, 2, 3)",
                                       "SELECT * FROM box" + like};
  EXPECT_THAT(life_->run_all(batch), testing::ElementsAre("", refused, refused, "", refused));
  restart();
  EXPECT_EQ(sql("!SELECT b FROM f, box\nPRAGMA user_version = 1" + like + "\nSELECT 'a' LIKE 'A'"),
            "[no such column: b] 0");
}

TEST_F(SqliteRules, LikeIsNotReplacedOnceItsResultWasStored) {
  int number = 0;
  for (const char* const definition :
       {"CREATE INDEX i ON t(a) WHERE a LIKE 'x'", "CREATE INDEX i ON t(like('x', a))\nDROP INDEX i",
        "ALTER TABLE t ADD b AS (a NOT LIKE 'x')", "/* new */ CREATE TABLE u(a, b AS (a like 'x') STORED)"}) {
    life_ = open(fmt::format("{}.db", ++number));
    const std::vector<std::string> batch{definition, "!PRAGMA case_sensitive_like = OFF\nDROP TABLE t",
                                         "PRAGMA case_sensitive_like = ON",
                                         "CREATE TABLE w(a UNIQUE)\nINSERT OR ROLLBACK INTO w VALUES(1), (1)"};
    const auto refused = HasSubstr("use GLOB instead");
    EXPECT_THAT(life_->run_all(batch), testing::ElementsAre("", "", refused, HasSubstr("UNIQUE"))) << definition;
    EXPECT_THAT(copy(fmt::format("copy{}.db", number))->sql("PRAGMA case_sensitive_like = ON"), refused) << definition;
  }
  restart();
  EXPECT_EQ(
      sql("CREATE TABLE u(a CHECK (a LIKE 'x%'), \"like\")\nCREATE INDEX i ON u(\"like\") WHERE a <> 'like' -- like\n"
          "PRAGMA case_sensitive_like = ON\nSELECT 'a' LIKE 'A'"),
      "0");
}

TEST_F(SqliteRules, ARepeatedRoundFindsTheLikeThatAnUntrustedSchemaMayUse) {
  options_.schema += "; CREATE VIEW v AS SELECT 'a' LIKE 'A' FROM (SELECT 1); PRAGMA trusted_schema = OFF";
  const std::vector<std::string> batch{"SELECT * FROM v", "PRAGMA case_sensitive_like = ON",
                                       "INSERT OR ROLLBACK INTO t(a) VALUES(1), (1)"};
  EXPECT_THAT(open("other.db")->run_all(batch),
              testing::ElementsAre("1", HasSubstr("SqliteOptions::prepare"), HasSubstr("UNIQUE")));
}

TEST_F(SqliteRules, ACommandCannotChangeWhetherTheSchemaIsTrusted) {
  EXPECT_THAT(sql("PRAGMA trusted_schema = OFF"), HasSubstr("SqliteOptions::prepare"));
  EXPECT_EQ(sql("PRAGMA trusted_schema = ON\nPRAGMA trusted_schema"), "1");
}

TEST_F(SqliteRules, ExplainUndoesItsCommand) {
  for (const char* const explain :
       {"EXPLAIN SELECT * FROM t", "?EXPLAIN SELECT * FROM t", "!EXPLAIN QUERY PLAN SELECT 1"}) {
    EXPECT_THAT(sql(std::string(explain) + "\nINSERT INTO t(a) VALUES(1)"), HasSubstr("SqliteStore::reader"))
        << explain;
  }
  EXPECT_EQ(sql("SELECT count(*) FROM t"), "0");
  sql("SELECT 1\nEXPLAIN SELECT * FROM t");
  EXPECT_EQ(sql("DROP TABLE t\n!EXPLAIN SELECT * FROM t"), "[no such table: t]") << "though it was compiled";
  use_level(1);
  EXPECT_THAT(sql("EXPLAIN SELECT 1"), HasSubstr("Init"));
}

TEST_F(SqliteRules, OnlyItsModuleChangesTheTablesOfAVirtualTable) {
  ASSERT_EQ(sql("CREATE VIRTUAL TABLE f USING fts5(a)\nCREATE VIRTUAL TABLE g USING fts4(a)\n"
                "CREATE VIRTUAL TABLE box USING rtree(id, low, high, +note)\nCREATE TABLE own_content(a)\n"
                "CREATE VIRTUAL TABLE own USING fts5(a, content = own_content)"),
            "");
  EXPECT_EQ(sql("INSERT INTO f VALUES('DELETE FROM f_data')\nINSERT INTO g VALUES('fox')\nINSERT INTO box VALUES(1, 2, "
                "3, 'x')\n"
                "INSERT INTO own_content SELECT c0 FROM f_content JOIN t ON f_content.id = t.id"),
            "");
  for (const char* const change :
       {"DELETE FROM f_data", "!delete from main.[F_DOCSIZE]", "UPDATE OR FAIL \"g_segdir\" SET root = x''",
        "REPLACE INTO box_rowid(rowid, nodeno) VALUES(1, 9)", "DROP TABLE IF EXISTS f_content",
        "CREATE TRIGGER spy AFTER INSERT ON f_idx BEGIN SELECT 1; END",
        "CREATE TRIGGER later AFTER INSERT ON t BEGIN DELETE FROM g_content; END"})
    EXPECT_THAT(sql(change), HasSubstr("change that table instead")) << change;
  EXPECT_THAT(sql("!DELETE FROM f_data\n!SELECT rowid, rank FROM f('delete') ORDER BY rank LIMIT 5\n!SELECT * FROM t"),
              HasSubstr("change that table instead"))
      << "what it has spoiled itself is no damage";
  EXPECT_THAT(sql("SELECT count(*) FROM f_data"), HasSubstr("SqliteStore::reader"));
  EXPECT_EQ(
      sql("SELECT rowid FROM f('delete')\nSELECT a FROM g WHERE a MATCH 'fox'\nSELECT note FROM box WHERE id = 1"),
      "1 fox x");
  EXPECT_EQ(sql("ALTER TABLE box RENAME TO crate\nALTER TABLE f RENAME TO h\nDROP TABLE g"), "");
}

TEST_F(SqliteRules, DamageThatARefusedCommandReportsStopsNoNode) {
  options_.prepare = [](sqlite3* db) -> Result<void> {
    const auto report = [](sqlite3_context* call, int, sqlite3_value**) {
      sqlite3_result_error_code(call, SQLITE_CORRUPT);
    };
    sqlite3_create_function(db, "find_damage", 0, SQLITE_UTF8, nullptr, report, nullptr, nullptr);
    return {};
  };
  restart();
  sql("CREATE VIRTUAL TABLE f USING fts5(a)");
  EXPECT_THAT(sql("DELETE FROM f_data\nSELECT find_damage()"), HasSubstr("change that table instead"));
  EXPECT_THAT(sql("SELECT find_damage()"), testing::StartsWith("stopped:"));
}

TEST_F(SqliteRules, ShadowTablesAreGuardedFromTheStatementThatNamesThem) {
  ASSERT_EQ(sql("CREATE VIRTUAL TABLE old USING rtree(id, low, high)\n"
                "CREATE TRIGGER early AFTER DELETE ON t BEGIN DELETE FROM late_node; END"),
            "");
  for (const char* const change :
       {"CREATE VIRTUAL TABLE box USING rtree(id, low, high)\n!DELETE FROM box_node\n!SELECT * FROM box",
        "CREATE VIRTUAL TABLE IF NOT EXISTS main.\"f\" USING FTS5(a)\nDELETE FROM f_content",
        "CREATE VIRTUAL TABLE temp.g USING fts4(a)\nDROP TABLE g_segdir",
        "CREATE VIRTUAL TABLE late USING rtree(id, low, high)",
        "CREATE TRIGGER spy AFTER INSERT ON t BEGIN DELETE FROM f_data; END\nCREATE VIRTUAL TABLE f USING fts5(a)",
        "DROP TRIGGER early\nALTER TABLE old RENAME TO fresh\nDELETE FROM fresh_node"})
    EXPECT_THAT(sql(change), HasSubstr("change that table instead")) << change;
  EXPECT_THAT(sql("CREATE VIRTUAL TABLE f USING fts5(a)\nSELECT * FROM f_data"), HasSubstr("SqliteStore::reader"));
  EXPECT_EQ(sql("CREATE TABLE box_node(a)\nCREATE VIRTUAL TABLE f USING fts5(a, content = f_content)\n"
                "CREATE TABLE f_content(a)\nINSERT INTO f(rowid, a) VALUES(1, 'fox')\nSELECT rowid FROM f('fox')"),
            "1");
}

TEST_F(SqliteRules, ATableCannotBeRenamedToAReservedName) {
  options_.schema += "; CREATE TABLE keel_own(a); CREATE VIRTUAL TABLE f USING fts5(a)";
  life_ = open("other.db");
  for (const char* const rename :
       {"ALTER TABLE t RENAME TO keel_x", "!ALTER TABLE t RENAME TO 'KEEL_'", "ALTER TABLE f RENAME TO keel",
        "CREATE TEMP TABLE x(a)\nALTER TABLE x RENAME TO keel_log"})
    EXPECT_THAT(sql(rename), HasSubstr("keel_ are reserved")) << rename;
  EXPECT_EQ(sql("ALTER TABLE t RENAME TO keeler\nSELECT count(*) FROM f"), "0");
  use_level(1);
  EXPECT_EQ(sql("ALTER TABLE keeler RENAME TO keel_x"), "") << "as older releases";
  use_level(2);
  EXPECT_EQ(sql("CREATE TABLE u(a)"), "");
}

TEST_F(SqliteRules, ATemporaryTableOfLevel1DoesNotHideRaftsState) {
  use_level(1);
  ASSERT_EQ(sql("CREATE TEMP TABLE x(name, value)\nALTER TABLE x RENAME TO keel_state"), "");
  restart();
  EXPECT_EQ(life_->applied, Index(1));
}

TEST_F(SqliteRules, SomePragmasAndAllSavepointsEndWithTheirCommand) {
  const std::vector<std::string> batch{
      "PRAGMA defer_foreign_keys = ON\nSAVEPOINT s\nPRAGMA query_only = ON\n!DELETE FROM t",
      "PRAGMA defer_foreign_keys\nPRAGMA query_only\n!RELEASE s"};
  EXPECT_EQ(life_->run_all(batch), (Replies{"[attempt to write a readonly database]", "0 0[no such savepoint: s]"}));
}

TEST_F(SqliteRules, WhatShowsThisReplicaIsRefusedWithAdvice) {
  for (const char* const statement :
       {"SELECT count(*) FROM keel_log", "SELECT value FROM Keel_State", "PRAGMA page_count",
        "PRAGMA main.freelist_count", "SELECT * FROM pragma_schema_version", "PRAGMA data_version",
        "PRAGMA database_list", "PRAGMA cache_size", "PRAGMA max_page_count = 1", "PRAGMA writable_schema = ON",
        "PRAGMA journal_mode = DELETE", "PRAGMA wal_checkpoint", "PRAGMA of_the_future", "SELECT sqlite_version()",
        "CREATE VIRTUAL TABLE pages USING dbstat",
        "CREATE TABLE u(a DEFAULT (sqlite_source_id()))\nINSERT INTO u DEFAULT VALUES"})
    EXPECT_THAT(sql(statement), HasSubstr("SqliteStore::reader")) << statement;
  EXPECT_EQ(sql("SELECT rootpage FROM sqlite_schema WHERE name = 't'"), "null");
  EXPECT_THAT(sql("CREATE TABLE u(a REFERENCES keel_log(frame))"), HasSubstr("cannot refer to Keel's tables"));
}

TEST_F(SqliteRules, PlansDoNotDependOnARestart) {
  sql("CREATE TABLE u(a, b)\nCREATE INDEX by_a ON u(a)\nCREATE INDEX by_b ON u(b)\nINSERT INTO u VALUES(1, 2), (2, "
      "1)\nANALYZE");
  const std::string rows = "SELECT rowid FROM u WHERE a BETWEEN 0 AND 9 AND b BETWEEN 0 AND 9";
  std::set<std::string> orders;
  for (const char* const slow : {"by_a", "by_b"}) {
    sql(fmt::format("UPDATE sqlite_stat1 SET stat = '1000 1' || iif(idx = '{}', ' unordered', '')", slow));
    const std::string order = sql(rows);
    restart();
    EXPECT_EQ(sql(rows), order);
    orders.insert(order);
  }
  EXPECT_EQ(orders.size(), 2u);
  EXPECT_EQ(sql("SELECT DISTINCT tbl FROM sqlite_stat1"), "u") << "none of Keel's";
}

TEST_F(SqliteRules, WhatACommandSetsWithTheCInterfaceEndsWithIt) {
  options_.execute = [run = test::SqlRunner()](sqlite3* db, const Command& command) mutable -> Result<Reply> {
    if (command.text() != "meddle") return run(db, command);
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, 10);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, nullptr);
    sqlite3_db_config(db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 0, nullptr);
    sqlite3_set_authorizer(db, nullptr, nullptr);
    sqlite3_commit_hook(db, [](void*) { return 1; }, nullptr);
    return "done";
  };
  restart();
  EXPECT_EQ(sql("meddle"), "done");
  EXPECT_EQ(
      sql("SELECT length(zeroblob(99) || 'x') > -1\nPRAGMA foreign_keys\nPRAGMA trusted_schema\n!DELETE FROM keel_log"),
      "1 1 1[not authorized]");
}

constexpr const char* parents_and_children =
    "INSERT INTO t VALUES(1, 'one'), (2, 'two')\nCREATE TABLE child(parent REFERENCES t ON DELETE CASCADE)\nINSERT "
    "INTO child VALUES(1), (2)";

std::string migration(std::string_view kept_rows) {
  return fmt::format(
      "PRAGMA foreign_keys = OFF\nBEGIN\nCREATE TABLE new_t(id INTEGER PRIMARY KEY, a NOT NULL, b)\n"
      "INSERT INTO new_t SELECT id, a, 0 FROM t WHERE {}\nDROP TABLE t\nALTER TABLE new_t RENAME TO t\n"
      "PRAGMA foreign_key_check\nCOMMIT\nPRAGMA foreign_keys = ON",
      kept_rows);
}

TEST_F(SqliteRules, AMigrationKeepsTheRowsOfChildren) {
  sql(parents_and_children);
  EXPECT_EQ(sql(migration("true")), "");
  EXPECT_EQ(sql("SELECT * FROM child JOIN t ON id = parent"), "1|1|one|0 2|2|two|0");
  EXPECT_EQ(sql("DELETE FROM t WHERE id = 1\nSELECT * FROM child"), "2") << "foreign keys are on again";
}

TEST_F(SqliteRules, AMigrationMustLeaveForeignKeysIntact) {
  sql(parents_and_children);
  EXPECT_THAT(sql(migration("id = 1")), HasSubstr("rows of child without a parent"));
  EXPECT_THAT(sql("PRAGMA foreign_keys = OFF"), HasSubstr("put the whole migration into that command"));
  EXPECT_THAT(sql("PRAGMA foreign_keys = OFF\nBEGIN\nDROP TABLE child\n!ROLLBACK"), HasSubstr("rolled back"));
  EXPECT_EQ(sql("SELECT * FROM child JOIN t ON id = parent\nPRAGMA foreign_keys"), "1|1|one 2|2|two 1");
}

TEST_F(SqliteRules, TheSchemaFollowsTheSameRules) {
  options_.schema =
      "PRAGMA journal_mode = WAL; PRAGMA foreign_keys = ON; PRAGMA case_sensitive_like = ON; BEGIN; CREATE TEMP TABLE "
      "x(a);"
      "CREATE TABLE born AS SELECT random() AS luck, datetime('now', 'localtime') AS time; COMMIT";
  const std::string state = "SELECT * FROM born\nSELECT 'a' LIKE 'A', count(*) FROM sqlite_temp_master";
  const std::string first = open("first.db")->sql(state);
  EXPECT_THAT(first, testing::EndsWith("|1970-01-01 00:00:00 0|0"));
  ASSERT_TRUE(open("second.db")->found);
  EXPECT_EQ(open("second.db")->sql(state), first);

  options_.schema = "CREATE TABLE a(a); DROP TABLE keel_log";
  EXPECT_THAT(open("third.db")->found.error().message, HasSubstr("`SqliteOptions::schema`: not authorized"));
  options_.schema = "CREATE TABLE a(a)";
  EXPECT_TRUE(open("third.db")->found) << "the first try has left nothing";
}

TEST_F(SqliteRules, PrepareServesCommandsAndTheReader) {
  options_.prepare = [](sqlite3* db) {
    sqlite3_exec(db, "PRAGMA recursive_triggers = ON", nullptr, nullptr, nullptr);
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, 1000);
    return test::add_extensions(db);
  };
  restart();
  EXPECT_EQ(
      life_->run("SELECT twice(2)\nPRAGMA recursive_triggers\n!SELECT randomblob(1001) --" + std::string(2000, 'x'))
          .substr(0, 4),
      "4 1[")
      << "the limit is not for the log";
  EXPECT_EQ(test::SqlRunner().run(life_->store.reader(), "SELECT twice(3)"), "6");

  options_.prepare = [](sqlite3* db) -> Result<void> {
    if (sqlite3_exec(db, "CREATE TEMP TABLE x(a)", nullptr, nullptr, nullptr) == SQLITE_OK) return {};
    return fail(ErrorCode::invalid, sqlite3_errmsg(db));
  };
  EXPECT_THAT(open("other.db")->found.error().message, HasSubstr("`SqliteOptions::prepare`: attempt to write"));
}

TEST_F(SqliteRules, PrepareCannotChooseJournalLockingOrEncoding) {
  const auto setting = [](const char* pragma) {
    return [pragma](sqlite3* db) -> Result<void> {
      if (sqlite3_exec(db, pragma, nullptr, nullptr, nullptr) == SQLITE_OK) return {};
      return fail(ErrorCode::invalid, sqlite3_errmsg(db));
    };
  };
  for (const char* pragma : {"PRAGMA journal_mode = DELETE", "PRAGMA locking_mode = EXCLUSIVE"}) {
    options_.prepare = setting(pragma);
    restart();
    EXPECT_EQ(test::SqlRunner().run(life_->store.reader(), "SELECT count(*) > 0 FROM sqlite_schema"), "1") << pragma;
    EXPECT_EQ(sql("PRAGMA journal_mode"), "wal") << pragma;
  }
  options_.prepare = setting("PRAGMA encoding = 'UTF-16'");
  const auto other = open("other.db");
  ASSERT_FALSE(other->found);
  EXPECT_THAT(other->found.error().message, HasSubstr("must be UTF-8"));
}

TEST_F(SqliteRules, TheOptionsGiveTheVersions) {
  EXPECT_EQ(life_->store.machine_version(), 1u);
  EXPECT_EQ(life_->store.version_needed_for({}), 1u);
  options_.versions = {3, [](ByteView command) { return command.empty() ? 2u : 1u; }};
  restart();
  EXPECT_EQ(life_->store.machine_version(), 3u);
  EXPECT_EQ(life_->store.version_needed_for({}), 2u);
}

}  // namespace
}  // namespace keel
