// Founding and joining with a log in a database. The databases are real, and the rest is simulated.
#include <rocksdb/options.h>
#include <sqlite3.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/lmdb/lmdb_log_store.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"
#include "keel/sqlite/sqlite_store.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "random_starts.hpp"
#include "server/replica/system_platform.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

namespace fs = std::filesystem;

std::unique_ptr<SqliteStore> sqlite_keys_at(const fs::path& file) {
  const auto insert = [](sqlite3* database, const Command& command) -> Result<Reply> {
    const std::string sql = fmt::format("INSERT INTO keys VALUES('{}')", command.text());
    return std::to_string(sqlite3_exec(database, sql.c_str(), nullptr, nullptr, nullptr));
  };
  return std::make_unique<SqliteStore>(
      SqliteOptions{.file = file, .schema = "CREATE TABLE keys(key TEXT)", .execute = insert});
}

// The write-ahead log is in a directory of its own.
std::unique_ptr<RocksdbStore> rocksdb_keys_at(const fs::path& directory, const char* wal_dir = "wal") {
  const auto count = [](RocksdbBatch& batch, const Command& command) -> Result<Reply> {
    batch.put("keys", command.text(), batch.get("keys", command.text()).value_or("") + "1");
    return Reply();
  };
  const auto configure = [directory, wal_dir](rocksdb::Options& options) {
    options.wal_dir = directory.parent_path() / wal_dir;
    options.max_file_opening_threads = 1;
  };
  return std::make_unique<RocksdbStore>(
      RocksdbOptions{.directory = directory, .column_families = {"keys"}, .execute = count, .configure = configure});
}

FleetProgram program_with_sqlite(FleetServer& server, sim::SimPlatform& platform) {
  auto store = sqlite_keys_at(server.files.directory() / "state");
  server.options.make_log = store->log_on(platform.executor());
  auto has_once = [&open = *store](const std::string& key) {
    int rows = 0;
    const auto count = [](void* sum, int, char**, char**) { return ++*static_cast<int*>(sum), 0; };
    sqlite3_exec(open.reader(), fmt::format("SELECT 1 FROM keys WHERE key = '{}'", key).c_str(), count, &rows, nullptr);
    return rows == 1;
  };
  return {std::move(store), has_once};
}

FleetProgram program_with_rocksdb(FleetServer& server, sim::SimPlatform& platform) {
  auto store = rocksdb_keys_at(server.files.directory() / "state");
  server.options.make_log = store->log_on(platform.executor());
  auto has_once = [&open = *store](const std::string& key) { return open.reader()->get("keys", key) == "1"; };
  return {std::move(store), has_once};
}

TEST(UnchangingOptions, NeverGiveTwoClustersWithSqlite) {
  run_random_starts(ServerKind::replica, 8, program_with_sqlite);
}
TEST(UnchangingOptions, NeverGiveTwoClustersWithRocksdb) {
  run_random_starts(ServerKind::replica, 3, program_with_rocksdb);
}

// The last entry of a database that is not in use.
Index last_entry_in(DatabaseStore& store, const LogIdentity& owner) {
  SystemPlatform platform;
  return store.log()(platform.executor(), owner)->open().value().last;
}

// The parameter is true for RocksDB.
class StartWithDatabase : public testing::TestWithParam<bool>, public Fleet {
 protected:
  StartWithDatabase() : Fleet(ServerKind::replica, 3, 1, {}, GetParam() ? program_with_rocksdb : program_with_sqlite) {}
  void SetUp() override { ASSERT_TRUE(start({1, 2, 3}) && becomes_whole() && write(1, 7)); }
  void TearDown() override { EXPECT_FALSE(HasFailure()) << log(); }

  // Server 4 has a longer list, and starts while the others are down.
  void start_fourth_alone() {
    for (std::uint64_t id = 1; id <= 3; ++id)
      kill(id);
    ASSERT_TRUE(start({add(4).options.id}));
    run_for(3s);
  }
  // Returns the last entry of server 4.
  Index grow_and_shrink() {
    EXPECT_TRUE(start({add(3).options.id}) && becomes_whole() && write(4, 8));
    run_for(1s);
    const Index last = at(4).node().raft().log().last().index;
    kill(4);
    EXPECT_TRUE(remove(4));
    return last;
  }
  // Opens the copy that server 4 has set aside.
  Index last_entry_set_aside() {
    const TemporaryDirectory folder;
    const fs::path& from = at(4).files.directory();
    const LogIdentity owner{at(1).node().raft().genesis()->cluster_id(), GroupId(), NodeId(4)};
    const fs::path place = folder.path() / "state";
    fs::copy(GetParam() ? from / "state/removed.rocksdb-copy" : from / "removed.state", place);
    if (!GetParam()) return last_entry_in(*sqlite_keys_at(place), owner);
    fs::copy(from / "wal/removed.rocksdb-copy", folder.path() / "wal");
    return last_entry_in(*rocksdb_keys_at(place), owner);
  }
  // Starts server 4 from its present volume again and again, with a power cut at each step, and then calls `check`.
  void cut_power_at_each_step(const std::function<void()>& check) {
    kill(4);
    sim::SimMedia& media = at(4).computer.media;
    const sim::SimMedia old = media.copy(1);
    sim::MachineFiles old_files;
    old_files.copy_from(at(4).files);
    for (std::uint64_t step = 1, cuts = 1; cuts > 0 && !HasFailure(); ++step) {
      kill(4);
      media = old.copy(step);
      at(4).files.copy_from(old_files);
      media.crash_at(step);
      (void)start_unnamed(4);
      cuts = media.troubles().power_cuts;
      media.crash_at(0);
      ASSERT_TRUE(start_unnamed(4)) << step;
      check();
    }
    publish(4);
  }
};

INSTANTIATE_TEST_SUITE_P(Store, StartWithDatabase, testing::Bool(),
                         [](const auto& store) { return store.param ? "rocksdb" : "sqlite"; });

TEST_P(StartWithDatabase, AnEmptyServerThatStartsFirstJoins) {
  start_fourth_alone();
  EXPECT_TRUE(start({1, 2, 3}) && becomes_whole_with_restarts() && has(4, 7));
}

TEST_P(StartWithDatabase, AnEmptyServerTakesTheClustersIdentityDespiteAPowerCutAtEachStep) {
  start_fourth_alone();
  kill(4);
  ASSERT_TRUE(start({1, 2, 3}) && run_until([&] { return at(1).is_ready_voter(); }));
  cut_power_at_each_step([&] { EXPECT_EQ(*at(4).node().raft().genesis(), *at(1).node().raft().genesis()); });
  EXPECT_TRUE(becomes_whole() && has(4, 7));
}

TEST_P(StartWithDatabase, ARemovedServerKeepsItsDatabaseDespiteAPowerCutAtEachStep) {
  const Index last = grow_and_shrink();
  cut_power_at_each_step([&] {
    EXPECT_EQ(at(4).node().raft().log().last().index, Index(1));
    EXPECT_EQ(last_entry_set_aside(), last);
  });
  EXPECT_TRUE(becomes_whole() && has(4, 7) && has(4, 8));
}

TEST_P(StartWithDatabase, ARemovedServerJoinsIfItsDatabaseWasMovedByHand) {
  grow_and_shrink();
  at(4).files.copy_from(sim::MachineFiles());
  EXPECT_TRUE(start({4}) && becomes_whole_with_restarts() && has(4, 8));
}

TEST_P(StartWithDatabase, AMissingDatabaseDoesNotMakeTheDirectoryOfAMemberBlank) {
  for (std::uint64_t id = 1; id <= 3; ++id)
    kill(id);
  const auto record = at(3).computer.media.contents("moved-log");
  at(3).files.copy_from(sim::MachineFiles());
  at(3).options.members[4] = "kv-4:7101";
  EXPECT_FALSE(start({3}));
  EXPECT_TRUE(at(3).computer.media.contents("moved-log") == record);
}

TEST(StartWithOwnStore, SaysWhatToDoIfTheStoreCannotBeSetAside) {
  Fleet fleet(ServerKind::replica, 3);
  auto image = std::make_shared<LogImage>();
  fleet.add(3).options.make_log = [&image](Executor& executor, const LogIdentity&) {
    return std::make_unique<MemoryLogStore>(executor, image);
  };
  ASSERT_TRUE(fleet.start({1, 2, 3, 4}) && fleet.becomes_whole());
  fleet.kill(4);
  ASSERT_TRUE(fleet.remove(4));
  EXPECT_THAT(fleet.start_unnamed(4).error().message, testing::HasSubstr("move that database"));
  image = std::make_shared<LogImage>();
  EXPECT_TRUE(fleet.start({4}) && fleet.becomes_whole());
}

// The parameter names the store.
class SettingAside : public testing::TestWithParam<std::string> {
 protected:
  std::unique_ptr<LogStore> store_of(std::uint64_t node) {
    const LogIdentity owner{ClusterId(1), GroupId(), NodeId(node)};
    if (GetParam() == "lmdb")
      return std::make_unique<LmdbLogStore>(LmdbOptions{.file = place(), .max_bytes = 16u << 20}, executor(), owner);
    if (database_ == nullptr && GetParam() == "sqlite") database_ = sqlite_keys_at(place());
    if (database_ == nullptr) database_ = rocksdb_keys_at(place());
    return database_->log()(executor(), owner);
  }
  [[nodiscard]] fs::path place() const { return folder_.path() / "state"; }
  // Moves the copy of the database at `real` back.
  void put_back(const fs::path& real) const {
    if (GetParam() != "rocksdb") return fs::rename(real.parent_path() / ("old." + real.filename().string()), real);
    for (const fs::path& directory : {real, folder_.path() / "wal"}) {
      fs::rename(directory / "old.rocksdb-copy", folder_.path() / "copy");
      fs::remove_all(directory);
      fs::rename(folder_.path() / "copy", directory);
    }
  }

 private:
  Executor& executor() { return platform_.executor(); }

  TemporaryDirectory folder_;
  SystemPlatform platform_;
  std::unique_ptr<DatabaseStore> database_;
};

INSTANTIATE_TEST_SUITE_P(Store, SettingAside, testing::Values("sqlite", "rocksdb", "lmdb"),
                         [](const auto& store) { return store.param; });

TEST_P(SettingAside, MakesRoomForAnotherOwnerAndKeepsTheLatestCopy) {
  for (std::uint64_t node = 1; node <= 2; ++node) {
    ASSERT_TRUE(store_of(node)->open());
    ASSERT_FALSE(store_of(node + 1)->open());
    ASSERT_TRUE(store_of(node)->set_aside("old."));
    ASSERT_TRUE(store_of(node)->set_aside("old.")) << "as after a crash";
  }
  put_back(place());
  EXPECT_FALSE(store_of(1)->open());
  EXPECT_TRUE(store_of(2)->open());
}

TEST_P(SettingAside, LeavesASymbolicLinkInPlace) {
  const fs::path real = place().parent_path() / "elsewhere";
  ASSERT_TRUE(store_of(1)->open());
  fs::rename(place(), real);
  fs::create_symlink("elsewhere", place());
  ASSERT_TRUE(store_of(1)->set_aside("old.") && store_of(1)->set_aside("old."));
  EXPECT_TRUE(store_of(2)->open() && fs::is_symlink(place()));
  put_back(real);
  EXPECT_FALSE(store_of(2)->open());
  EXPECT_TRUE(store_of(1)->open());
}

TEST(SettingRocksdbAside, LeavesTheProgramsFilesInItsDirectoryAndOpensBesideThem) {
  const TemporaryDirectory folder;
  const fs::path place = folder.path() / "state";
  SystemPlatform platform;
  const auto database = rocksdb_keys_at(place, "state/wal");
  const auto store_of = [&](std::uint64_t node) {
    return database->log()(platform.executor(), {ClusterId(1), GroupId(), NodeId(node)});
  };
  ASSERT_TRUE(store_of(1)->open());
  fs::create_directory(place / "checkpoint");
  const std::set<std::string> programs{"notes.txt", "LOGINS", "OPTIONS-1.txt", "1.sst.saved", "2024.csv"};
  for (const std::string& name : programs)
    std::ofstream(place / name) << "the only copy";
  std::ofstream(place / "000007.parity") << "of a table";
  ASSERT_TRUE(store_of(1)->set_aside("old."));
  std::set<std::string> left;
  for (const auto& each : fs::directory_iterator(place)) {
    if (!each.is_directory()) left.insert(each.path().filename());
  }
  EXPECT_EQ(left, programs);
  EXPECT_TRUE(store_of(2)->open());
  EXPECT_TRUE(fs::exists(place / "checkpoint") && fs::exists(place / "wal/old.rocksdb-copy"));
  fs::remove(place / "CURRENT");
  EXPECT_FALSE(store_of(2)->open()) << "the copy does not excuse the files of a damaged database";
}

TEST_P(SettingAside, IsRefusedWhileTheDatabaseIsInUse) {
  const auto open = store_of(1);
  ASSERT_TRUE(open->open());
  EXPECT_EQ(store_of(1)->set_aside("old.").error().code, ErrorCode::locked);
}

TEST_P(SettingAside, CompletesAMoveThatACrashHasInterrupted) {
  ASSERT_TRUE(store_of(1)->open());
  const fs::path folder = place().parent_path();
  if (GetParam() == "rocksdb") {
    fs::create_directory(place() / "old.rocksdb-copy-partial");
    fs::rename(place() / "CURRENT", place() / "old.rocksdb-copy-partial/CURRENT");
  } else {
    fs::rename(place(), folder / "old.state");
    std::ofstream(folder / "state-wal") << "the newest writes";
  }
  ASSERT_TRUE(store_of(1)->set_aside("old.") && store_of(2)->open());
  EXPECT_EQ(fs::exists(folder / "old.state-wal"), GetParam() != "rocksdb");
  put_back(place());
  EXPECT_FALSE(store_of(2)->open());
  EXPECT_TRUE(store_of(1)->open());
}

}  // namespace
}  // namespace keel::test
