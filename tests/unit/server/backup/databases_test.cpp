// Real databases that are damaged, and keelctl's way to them.
#include "clusters.hpp"
#include "keel/wire/frame.hpp"
#include "keelctl/stopped_store.hpp"
#include "server/replica/system_platform.hpp"

namespace keel::test {
namespace {

class EveryDatabase : public Clusters, public testing::WithParamInterface<Store> {
 protected:
  EveryDatabase() { store_ = GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(Of, EveryDatabase, testing::Values(Store::sqlite, Store::rocksdb, Store::lmdb));

TEST_P(EveryDatabase, IsFoundByKeelctlInADirectoryThatWasMoved) {
  for (const bool is_inside : {false, true}) {
    is_inside_ = is_inside;
    const std::string name = is_inside ? "inside" : "apart";
    const std::string state = started(options(name))->submit("a").reply;
    ReplicaOptions old;
    old.directory = path(name + "-moved");
    std::filesystem::rename(options(name).directory, old.directory);
    old.make_log = keelctl::log_in(keelctl::recorded_store(old.directory)).value();
    const auto survivor = Survivor::open_replica(old);
    ASSERT_TRUE(succeeds(survivor));
    EXPECT_EQ(survivor->info().problems, std::vector<std::string>());
    ASSERT_TRUE(succeeds(recover_replica(options(name + "-new"), *survivor)));
    EXPECT_EQ(started(options(name + "-new"))->state(), state);
  }
}

TEST_P(EveryDatabase, IsNotCreatedByKeelctl) {
  started(options("old"))->submit("a");
  const StorePlace place = keelctl::recorded_store(options("old").directory);
  std::filesystem::remove_all(place.path);
  EXPECT_TRUE(fails(keelctl::log_in(place), ErrorCode::not_found, "old-1-store"));
  std::filesystem::create_directory(place.path);
  EXPECT_TRUE(fails(keelctl::log_in(place), ErrorCode::invalid));
  EXPECT_TRUE(std::filesystem::is_empty(place.path));
}

TEST_P(EveryDatabase, ThatHasLostWritesIsRepairedByItsPeer) {
  const auto first = started(options("shop", 1, 2));
  started(options("shop", 2, 2))->submit("a");
  std::filesystem::copy(path("shop-2-store"), path("copy"));
  const std::string state = started(options("shop", 2, 2))->submit("b").reply;
  std::filesystem::remove_all(path("shop-2-store"));
  std::filesystem::rename(path("copy"), path("shop-2-store"));
  if (store_ == Store::sqlite) {  // as if a checkpoint had copied a page of the lost command
    sqlite3* database = nullptr;
    sqlite3_open(path("shop-2-store").c_str(), &database);
    EXPECT_EQ(sqlite3_exec(database, "UPDATE diary SET text = text || 'b'", nullptr, nullptr, nullptr), SQLITE_OK);
    sqlite3_close(database);
  }
  const auto second = started(options("shop", 2, 2));
  ASSERT_TRUE(succeeds(second->replica->read([] {}, ReadOptions{.timeout = unhurried.timeout}).get()));
  EXPECT_EQ(second->state(), state);
}

TEST_P(EveryDatabase, ReplacesOneEntryAndKeepsTheLaterOnes) {
  SystemPlatform platform;
  const LogIdentity owner{ClusterId(1), GroupId(), NodeId(1)};
  const auto entry = [&](std::uint64_t index, std::string_view text) {
    Entry made{Index(index), Term(1), EntryKind::command, Payload::copy_of(std::as_bytes(std::span(text)))};
    wire::frame(made, owner.cluster, owner.group);
    return made;
  };
  const auto stopped = program(options("shop"));
  auto log = stopped->options.make_log(platform.executor(), owner);
  ASSERT_TRUE(succeeds(log->open()));
  const auto replace = [&](const Entry& copy) {
    return wait_for<void>(platform.runner(), [&](auto done) { log->replace(copy, std::move(done)); });
  };
  WriteBatch batch;
  batch.entries = {entry(1, "a"), entry(2, "?"), entry(3, "c")};
  log->write(std::move(batch), [](const Result<void>&) {});
  EXPECT_TRUE(fails(replace(entry(4, "d")), ErrorCode::not_found));
  EXPECT_TRUE(succeeds(replace(entry(2, "b"))));
  log->close();

  log = stopped->options.make_log(platform.executor(), owner);
  ASSERT_TRUE(succeeds(log->open()));
  const auto entries = wait_for<std::vector<Entry>>(
      platform.runner(), [&](auto done) { log->read({Index(1), Index(3)}, 100, std::move(done)); });
  ASSERT_EQ(entries.value().size(), 3u);
  EXPECT_EQ(entries.value()[1].payload, entry(2, "b").payload);
}

}  // namespace
}  // namespace keel::test
