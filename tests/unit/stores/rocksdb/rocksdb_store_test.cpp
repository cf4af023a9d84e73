// Commands, queries and snapshots of a RocksdbStore, and what it refuses to open.
#include <rocksdb/db.h>

#include <fstream>
#include <stdexcept>

#include <gmock/gmock.h>

#include "bank.hpp"
#include "stores/rocksdb/opened_into.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using test::BankLife;
using testing::HasSubstr;

class RocksdbStoreTest : public testing::Test {
 protected:
  void reopen(RocksdbCommand execute = test::run_in_bank) {
    life_.reset();
    life_ = std::make_unique<BankLife>(directory_.path(), std::move(execute));
    ASSERT_TRUE(life_->found) << life_->found.error().message;
  }
  // Changes the closed database as another program would, and opens the store again.
  void change(const std::function<void(rocksdb::DB&, rocksdb::ColumnFamilyHandle*)>& act) {
    life_.reset();
    {
      const auto path = (directory_.path() / "db").string();
      std::vector<std::string> names;
      ASSERT_TRUE(rocksdb::DB::ListColumnFamilies({}, path, &names).ok());
      std::vector<rocksdb::ColumnFamilyDescriptor> families;
      for (const std::string& name : names)
        families.emplace_back(name, rocksdb::ColumnFamilyOptions());
      std::vector<rocksdb::ColumnFamilyHandle*> handles;
      std::unique_ptr<rocksdb::DB> db;
      ASSERT_TRUE(rocksdb::DB::Open({}, path, families, &handles, OpenedInto(db)).ok());
      for (rocksdb::ColumnFamilyHandle* const handle : handles) {
        if (handle->GetName() == "keel") act(*db, handle);
      }
      for (rocksdb::ColumnFamilyHandle* const handle : handles)
        db->DestroyColumnFamilyHandle(handle);
    }
    life_ = std::make_unique<BankLife>(directory_.path());
  }
  [[nodiscard]] Error error_in(const std::filesystem::path& directory) const {
    const BankLife life(directory);
    return life.found ? Error{} : life.found.error();
  }

  test::TemporaryDirectory directory_;
  std::unique_ptr<BankLife> life_ = std::make_unique<BankLife>(directory_.path());
};

TEST_F(RocksdbStoreTest, ARestartFindsWhatWasApplied) {
  EXPECT_EQ(life_->run("1 2 30"), "done");
  EXPECT_EQ(life_->state(), "70 130 100 , 1");
  reopen();
  EXPECT_EQ(life_->store.applied(), Index(1));
  EXPECT_EQ(life_->state(), "70 130 100 , 1");
}

TEST_F(RocksdbStoreTest, AFailedCommandChangesNothingAndAnswersItsError) {
  EXPECT_EQ(life_->run("1 2 101"), "not enough money");
  EXPECT_EQ(life_->state(), "100 100 100 ");
  reopen([](RocksdbBatch& bank, const Command& command) -> Result<Reply> {
    (void)test::run_in_bank(bank, command);
    throw std::runtime_error("no transfers today");
  });
  EXPECT_EQ(life_->run("1 2 30"), "no transfers today");
  reopen([](RocksdbBatch& bank, const Command&) -> Result<Reply> {
    bank.put("account", "1", "7");
    bank.put("keel", "1", "7");
    return "done";
  });
  EXPECT_THAT(life_->run("a reserved name"), HasSubstr("no column family 'keel'"));
  EXPECT_EQ(life_->state(), "100 100 100 ");
}

TEST_F(RocksdbStoreTest, ACommandSeesWhatTheOnesBeforeItWrote) {
  std::vector<Entry> entries;
  for (std::uint64_t i = 1; i <= 3; ++i)
    entries.push_back(test::command(Index(i), i == 2 ? "2 3 1000" : "1 2 60"));
  life_->apply(entries);  // one batch
  ASSERT_TRUE(life_->wait());
  EXPECT_THAT(life_->replies, testing::ElementsAre("done", "not enough money", "not enough money"));
  EXPECT_EQ(life_->state(), "40 160 100 , 1");

  reopen([](RocksdbBatch& batch, const Command&) -> Result<Reply> {
    batch.put("history", "0002", "");
    batch.erase("history", "0001");
    std::string keys;
    for (const auto& [key, value] : batch.scan("history", "0000", "0009", 5))
      keys += key;
    return keys;
  });
  EXPECT_EQ(life_->run("scan"), "0002");
}

TEST_F(RocksdbStoreTest, AReaderShowsOneState) {
  life_->run("1 2 30");
  const auto reader = life_->store.reader();
  life_->run("1 2 30");
  EXPECT_EQ(reader->get("account", "1"), "70");
  EXPECT_EQ(life_->store.reader()->get("account", "1"), "40");
  EXPECT_EQ(reader->scan("account", "", "", 1).size(), 1u);
  EXPECT_EQ(reader->get("accounts", "1"), std::nullopt);
  EXPECT_EQ(reader->status().error().code, ErrorCode::invalid);
}

TEST_F(RocksdbStoreTest, OnlyOneMayBeOpen) {
  const Error error = error_in(directory_.path());
  EXPECT_EQ(error.code, ErrorCode::locked);
  EXPECT_THAT(error.message, HasSubstr("in use by another process"));

  const auto reader = life_->store.reader();  // keeps the database open
  life_.reset();
  EXPECT_EQ(error_in(directory_.path()).code, ErrorCode::locked);
}

TEST_F(RocksdbStoreTest, RefusesTheDirectoryOfAnotherNodeOrProgram) {
  life_->run("1 2 30");
  life_.reset();
  test::TestExecutor executor;
  RocksdbStore store({.directory = directory_.path() / "db", .column_families = {"account", "history"}, .execute = {}});
  const auto found = store.log()(executor, {conformance::cluster, conformance::group, NodeId(7)})->open();
  EXPECT_EQ(found.error().code, ErrorCode::wrong_node);

  const test::TemporaryDirectory other;
  rocksdb::Options options;
  options.create_if_missing = true;
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(rocksdb::DB::Open(options, other.path() / "db", OpenedInto(db)).ok());
  ASSERT_TRUE(db->Put({}, "mine", "1").ok());
  db.reset();
  EXPECT_THAT(error_in(other.path()).message, HasSubstr("without a log of Keel: use another directory"));
  ASSERT_TRUE(rocksdb::DB::Open(options, other.path() / "db", OpenedInto(db)).ok()) << "it was left as it was";
  db.reset();

  const test::TemporaryDirectory files;
  std::filesystem::create_directory(files.path() / "db");
  std::ofstream(files.path() / "db" / "letter.txt") << "dear reader";
  EXPECT_THAT(error_in(files.path()).message, HasSubstr("use another directory"));
}

TEST_F(RocksdbStoreTest, NamesAColumnFamilyThatIsMissing) {
  life_.reset();
  test::TestExecutor executor;
  RocksdbStore store({.directory = directory_.path() / "db", .column_families = {"account"}, .execute = {}});
  const auto log = store.log()(executor, {conformance::cluster, conformance::group, conformance::node});
  EXPECT_THAT(log->open().error().message, HasSubstr("'history': add it to RocksdbOptions::column_families"));
}

TEST_F(RocksdbStoreTest, FindsDamage) {
  life_->run("1 2 30");
  life_->run("1 2 31");
  const std::string second = std::string("e") + std::string(7, '\0') + '\x02';
  // The last byte of the payload: the entry is known, and fetched from a peer.
  change([&](rocksdb::DB& db, rocksdb::ColumnFamilyHandle* raft) {
    std::string frame;
    ASSERT_TRUE(db.Get({}, raft, second, &frame).ok());
    frame.replace(frame.find("1 2 31"), 6, "1 2 32");
    ASSERT_TRUE(db.Put({}, raft, second, frame).ok());
  });
  ASSERT_TRUE(life_->found) << life_->found.error().message;
  EXPECT_EQ(life_->found->untrusted, (std::vector{IndexRange{Index(2), Index(2)}}));

  change([&](rocksdb::DB& db, rocksdb::ColumnFamilyHandle* raft) {
    ASSERT_TRUE(db.Put({}, raft, "sraft", "nonsense").ok());
  });
  EXPECT_EQ(life_->found.error().code, ErrorCode::corrupt);
  EXPECT_THAT(life_->found.error().message, HasSubstr("'raft' is damaged or missing: treat this node's data as lost"));

  life_.reset();
  std::filesystem::remove(directory_.path() / "db" / "CURRENT");
  EXPECT_THAT(error_in(directory_.path()).message, HasSubstr("treat this node's data as lost"));
}

TEST_F(RocksdbStoreTest, ASnapshotHasTheWholeStateAndNothingLater) {
  life_->run("1 2 30");
  life_->run("2 3 5");
  const auto bytes = life_->snapshot().value();
  const auto source = life_->store.snapshot().value();
  life_->run("1 2 30");
  SnapshotBytes read;
  source->read(1u << 20, [&read](auto piece) { read = std::move(piece.value()); });
  ASSERT_TRUE(life_->executor.run_until([&read] { return !read.empty(); }));
  EXPECT_EQ(read, bytes);

  const test::TemporaryDirectory elsewhere;
  BankLife other(elsewhere.path());
  other.run("3 1 100");
  other.run("3 1 1");
  other.run("1 2 1");  // a position that the snapshot does not have
  const auto restored = other.restore(bytes, Index(2));
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ(other.state(), "70 125 105 , 1, 2");
  EXPECT_EQ(other.snapshot().value(), bytes);
}

TEST_F(RocksdbStoreTest, AfterADamagedSnapshotAnotherOneHelps) {
  life_->run("1 2 30");
  const SnapshotBytes good = life_->snapshot().value();
  EXPECT_EQ(life_->restore(SnapshotBytes(good.begin(), good.end() - 5), Index(1)).error().code, ErrorCode::corrupt);
  reopen();
  EXPECT_EQ(life_->store.applied(), Index(0)) << "the state is not complete";
  EXPECT_TRUE(life_->restore(good, Index(1)));
  EXPECT_EQ(life_->state(), "70 130 100 , 1");
  reopen();
  EXPECT_EQ(life_->store.applied(), Index(1));
}

TEST_F(RocksdbStoreTest, NeedsNoWriteAheadLogAfterACleanStop) {
  EXPECT_EQ(life_->run("1 2 30"), "done");
  life_.reset();
  for (const auto& file : std::filesystem::directory_iterator(directory_.path() / "db")) {
    if (file.path().extension() == ".log") std::filesystem::resize_file(file, file.file_size() / 2);
  }
  reopen();
  EXPECT_EQ(life_->found->last, Index(1));
  EXPECT_EQ(life_->state(), "70 130 100 , 1");
}

TEST_F(RocksdbStoreTest, NobodyElseMayReadItsFiles) { EXPECT_EQ(directory_.readable_by_others(), ""); }

}  // namespace
}  // namespace keel
