// Snapshots and digests.
#include <malloc.h>

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <set>

#include "sql_fixture.hpp"

namespace keel {
namespace {

using testing::HasSubstr;

std::string text_of(const SnapshotBytes& bytes) { return {reinterpret_cast<const char*>(bytes.data()), bytes.size()}; }

class SqliteSnapshots : public test::SqlFixture {
 protected:
  void append_to_log(test::SqlLife& life, const std::string& text, int count) {
    WriteBatch batch;
    for (Index index = life.log->stats().last.next(); count-- > 0; ++index)
      batch.entries.push_back(test::command(index, text));
    batch.hard_state = HardState{Term(1), NodeId(text.size())};
    life.write(std::move(batch));
    ASSERT_TRUE(life.wait());
  }
};

class SqliteAtBothLevels : public SqliteSnapshots, public testing::WithParamInterface<std::uint32_t> {
 protected:
  SqliteAtBothLevels() { level_ = GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(Level, SqliteAtBothLevels, testing::Values(1u, 2u));

TEST_P(SqliteAtBothLevels, ACopyGoesOnAlike) {
  ASSERT_EQ(sql("CREATE TABLE sum(n)\nINSERT INTO sum VALUES(100)\n"
                "CREATE TRIGGER z AFTER INSERT ON t BEGIN UPDATE sum SET n = n * 2; END\n"
                "CREATE TRIGGER a AFTER INSERT ON t BEGIN UPDATE sum SET n = n + 5; END\n"
                "CREATE TABLE timed(at CHECK(at >= CURRENT_TIMESTAMP))\nINSERT INTO timed VALUES(CURRENT_TIMESTAMP)\n"
                "CREATE TABLE gone(id INTEGER PRIMARY KEY AUTOINCREMENT)\nDROP TABLE gone\n"
                "CREATE TABLE hidden(_rowid_)\nINSERT INTO hidden(rowid, _rowid_) VALUES(40, 1)\nANALYZE hidden\n"
                "PRAGMA user_version = -3\nPRAGMA application_id = 77"),
            "");
  const auto other = copy();
  EXPECT_EQ(other->digest().value(), life_->digest().value());
  const std::string next =
      "INSERT INTO t(a) VALUES(1)\nSELECT n FROM sum\nSELECT rowid FROM hidden\nSELECT * FROM sqlite_stat1\nPRAGMA "
      "user_version\n"
      "PRAGMA application_id\nSELECT count(*) FROM sqlite_sequence\n!INSERT INTO timed VALUES('0')";
  EXPECT_EQ(sql(next), "210 40 hidden|null|1 -3 77 0[CHECK constraint failed: at >= CURRENT_TIMESTAMP]");
  EXPECT_EQ(other->sql(next), "210 40 hidden|null|1 -3 77 0[CHECK constraint failed: at >= CURRENT_TIMESTAMP]");
}

TEST_P(SqliteAtBothLevels, HasNothingOfTheLogAndTheReceiverKeepsItsOwn) {
  options_.prepare = [](sqlite3* db) -> Result<void> {
    sqlite3_exec(db, "PRAGMA secure_delete = OFF", nullptr, nullptr, nullptr);
    return {};
  };
  restart();
  const std::size_t empty = life_->save()->size();
  append_to_log(*life_, std::string(900, 's'), 200);
  EXPECT_EQ(life_->save()->size(), empty);
  WriteBatch compaction;
  compaction.compact_to = conformance::base(Term(1), Index(150));
  life_->write(std::move(compaction));
  ASSERT_TRUE(life_->wait());
  sql("INSERT INTO t(a) SELECT printf('%.*c', value * 700, 'x') FROM json_each('[1,2,3,4,5,6,7,8,9]')");  // in pages of the log
  const SnapshotBytes bytes = life_->save().value();
  EXPECT_THAT(text_of(bytes), testing::Not(HasSubstr("ssssssss")));

  auto other = open("other.db");
  append_to_log(*other, "mine", 3);
  ASSERT_TRUE(other->load(bytes, Index(1)));
  other.reset();
  other = open("other.db");
  EXPECT_EQ(other->found.value().last, Index(3));
  EXPECT_EQ(other->found->hard_state.vote, NodeId(4));
  EXPECT_EQ(other->sql("SELECT count(*) FROM t\nPRAGMA integrity_check"), "9 ok");
  EXPECT_FALSE(std::filesystem::exists(directory_.path() / "other.db-restore"));
}

TEST_P(SqliteAtBothLevels, ReplacesEverythingThatTheReceiverHad) {
  const auto other = open("copy.db");
  other->level = 2;
  ASSERT_EQ(
      other->sql(
          "CREATE VIRTUAL TABLE words USING fts5(a)\nINSERT INTO t(a) VALUES(1)\nANALYZE\nPRAGMA user_version = 4"),
      "");
  ASSERT_TRUE(other->load(life_->save().value(), Index(5)));
  const std::string all = "SELECT name FROM sqlite_schema\nSELECT count(*) FROM t\nPRAGMA user_version";
  EXPECT_EQ(other->sql(all), sql(all));
  EXPECT_EQ(test::SqlRunner().run(other->store.reader(), all), sql(all));
}

// As programs without `prepare` do it: the receiver has not run a command yet, and so lacks the functions.
TEST_F(SqliteSnapshots, PagesNeedNoCodeOfTheApplication) {
  options_.execute = [run = test::SqlRunner()](sqlite3* db, const Command& command) mutable {
    return (void)test::add_extensions(db), run(db, command);
  };
  restart();
  ASSERT_EQ(
      sql("CREATE INDEX doubled ON t(twice(a))\nINSERT INTO t(a) VALUES(4)\n"
          "CREATE TABLE names(name PRIMARY KEY COLLATE backwards) WITHOUT ROWID\nINSERT INTO names VALUES('a'), ('b')\n"
          "CREATE VIRTUAL TABLE words USING fts5(a)\nINSERT INTO words VALUES('red fox'), ('red hen')\n"
          "CREATE VIRTUAL TABLE box USING rtree(id, low, high)\nINSERT INTO box VALUES(3, 1, 2)"),
      "");
  const auto other = copy();
  EXPECT_EQ(other->digest().value(), life_->digest().value());
  EXPECT_EQ(other->sql("SELECT id FROM t WHERE twice(a) = 8\nSELECT * FROM names\nSELECT rowid FROM words('hen')\n"
                       "SELECT id FROM box WHERE low < 2\nPRAGMA integrity_check"),
            "1 b a 2 3 ok");
}

SnapshotBytes golden_snapshot(const char* name) {
  std::ifstream file(std::filesystem::path(KEEL_SOURCE_DIR) / "tests/golden/sqlite" / name, std::ios::binary);
  const std::string text(std::istreambuf_iterator<char>(file), {});
  const auto bytes = std::as_bytes(std::span(text));
  return {bytes.begin(), bytes.end()};
}

TEST_F(SqliteSnapshots, LoadsWhatEarlierBuildsHaveWritten) {
  for (const char* const name : {"statements", "pages"}) {
    const auto loaded = life_->load(golden_snapshot(name), Index(9));
    ASSERT_TRUE(loaded) << name << ": " << loaded.error().message;
    EXPECT_EQ(life_->digest().value(), (StateDigest{1, 0x6eaacd622ff27c7eu})) << "another value needs another method";
    EXPECT_EQ(sql("INSERT INTO note(text) VALUES('new') RETURNING id\nSELECT * FROM tag\nSELECT * FROM recent\nPRAGMA "
                  "user_version"),
              "4 new|null old|1.5 two|2001-01-01 5");
  }
}

TEST_F(SqliteSnapshots, DamagedPagesAreRefusedAndChangeNothing) {
  sql("INSERT INTO t(a) VALUES(zeroblob(5000)), ('x')");
  const SnapshotBytes good = life_->save().value();
  sql("DELETE FROM t");
  for (std::size_t at = 17; at < good.size(); at += at < 300 ? 13 : 997) {
    SnapshotBytes wrong = good;
    wrong[at] ^= std::byte{0x10};
    EXPECT_FALSE(life_->load(wrong, Index(1))) << at;
    EXPECT_EQ(life_->load({good.begin(), good.begin() + static_cast<std::ptrdiff_t>(at)}, Index(1)).error().code,
              ErrorCode::corrupt)
        << at;
  }
  EXPECT_EQ(sql("SELECT count(*) FROM t"), "0");
  EXPECT_TRUE(life_->load(good, Index(1)));
  EXPECT_EQ(sql("SELECT count(*) FROM t"), "2");
}

TEST_F(SqliteSnapshots, EachChangeChangesTheDigest) {
  std::set<std::uint64_t> seen{life_->digest()->value};
  for (const char* const change : {"INSERT INTO t VALUES(1, 1)",
                                   "UPDATE t SET a = 1.0",
                                   "UPDATE t SET a = '1'",
                                   "UPDATE t SET a = x'31'",
                                   "UPDATE t SET a = NULL",
                                   "UPDATE t SET a = x''",
                                   "UPDATE t SET id = 2",
                                   "UPDATE t SET a = zeroblob(200000)",
                                   "UPDATE t SET a = CAST(zeroblob(199999) || 'x' AS BLOB)",
                                   "CREATE TABLE u(a)",
                                   "INSERT INTO u VALUES(1)",
                                   "UPDATE u SET rowid = 2",
                                   "CREATE INDEX i ON u(a)",
                                   "PRAGMA user_version = 1",
                                   "CREATE TABLE s(id INTEGER PRIMARY KEY AUTOINCREMENT)",
                                   "INSERT INTO s VALUES(1)\nDELETE FROM s",
                                   "CREATE VIRTUAL TABLE words USING fts5(a)",
                                   "INSERT INTO words VALUES('a')",
                                   "UPDATE words SET a = 'b'",
                                   "CREATE VIRTUAL TABLE box USING rtree(id, low, high)",
                                   "INSERT INTO box VALUES(1, 1, 2)",
                                   "UPDATE box SET high = 3"}) {
    ASSERT_EQ(sql(change), "");
    EXPECT_TRUE(seen.insert(life_->digest().value().value).second) << change;
  }
  const StateDigest before = life_->digest().value();
  append_to_log(*life_, "entry", 5);
  sql("INSERT INTO words(words) VALUES('optimize')\nANALYZE");
  EXPECT_EQ(life_->digest().value(), before);
}

TEST_F(SqliteSnapshots, ADigestShowsNothingLaterAndEndsWithARestoreOrTheStore) {
  const SnapshotBytes empty = life_->save().value();
  sql("CREATE TABLE big AS SELECT zeroblob(8000000) AS b");
  const StateDigest before = life_->digest().value();
  std::optional<Result<StateDigest>> found;
  const auto begin = [&] {
    found.reset();
    life_->store.compute_digest([&found](Result<StateDigest> digest) { found = std::move(digest); });
  };
  begin();
  const auto source = life_->begin_snapshot();
  sql("INSERT INTO t(a) VALUES(1)");
  EXPECT_FALSE(found) << "commands do not wait for it";
  ASSERT_TRUE(life_->read_all(*source));
  ASSERT_TRUE(life_->executor.run_until([&found] { return found.has_value(); }));
  EXPECT_EQ(found->value(), before);

  begin();
  restart();
  EXPECT_FALSE(found);
  begin();
  ASSERT_TRUE(life_->load(empty, Index(7)));
  ASSERT_TRUE(life_->executor.run_until([&found] { return found.has_value(); }));
  EXPECT_EQ(life_->digest().value(), open("empty.db")->digest().value());
}

// Passes on the pieces of another store's snapshot, and notes the most memory in use.
class MeasuredSource final : public SnapshotSource {
 public:
  MeasuredSource(test::SqlLife& sender, std::size_t& peak)
      : sender_(sender), source_(sender.begin_snapshot()), peak_(peak) {}
  void read(std::size_t, Completion<SnapshotBytes> done) override {
    peak_ = std::max(peak_, in_use());
    done(sender_.read_piece(*source_));
  }
  static std::size_t in_use() { return ::mallinfo2().uordblks + ::mallinfo2().hblkhd; }

 private:
  test::SqlLife& sender_;
  std::unique_ptr<SnapshotSource> source_;
  std::size_t& peak_;
};

// KEEL_SQLITE_MIB sets the size. Half of it is one row.
TEST_F(SqliteSnapshots, MemoryDoesNotGrowWithTheState) {
  const char* const wanted = std::getenv("KEEL_SQLITE_MIB");
  const int mebibytes = wanted == nullptr ? 32 : std::stoi(wanted);
  const int in_one_row = mebibytes / 2;
  sql(fmt::format(
      "CREATE TABLE big(a, b)\nCREATE INDEX by_b ON big(b)\nCREATE TABLE huge AS SELECT zeroblob({} << 20) AS b",
      in_one_row));
  for (int i = in_one_row; i < mebibytes; ++i) {
    ASSERT_EQ(sql("WITH n(i) AS (VALUES(1) UNION SELECT i + 1 FROM n WHERE i < 1024) INSERT INTO big SELECT "
                  "zeroblob(900), printf('%0100d', i) FROM n"),
              "");
  }
  const auto other = open("copy.db");
  const std::size_t before = MeasuredSource::in_use();
  std::size_t peak = before;
  const sqlite3_int64 sqlite_before = sqlite3_memory_used();
  sqlite3_memory_highwater(1);
  ASSERT_TRUE(other->load(std::make_unique<MeasuredSource>(*life_, peak), life_->applied));
  EXPECT_EQ(other->digest().value(), life_->digest().value());
  const sqlite3_int64 sqlite_peak = sqlite3_memory_highwater(0) - sqlite_before;
  std::cout << fmt::format("both sides: {} KiB more between pieces, {} KiB more in SQLite\n", (peak - before) >> 10,
                           sqlite_peak >> 10);
  EXPECT_LT(peak - before, 12u << 20);
  EXPECT_LT(sqlite_peak, 12 << 20);
}

}  // namespace
}  // namespace keel
