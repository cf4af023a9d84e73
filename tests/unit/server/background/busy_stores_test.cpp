// The stores under load, with batches of timers, and closed from inside a command.
#include <sqlite3.h>

#include <atomic>

#include "keel/port/threaded_machine.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"
#include "keel/sqlite/sqlite_store.hpp"
#include "real_replica.hpp"

namespace keel::test {
namespace {

// The parameter says whether the store is SQLite.
class BusyStores : public RealReplica, public testing::WithParamInterface<bool> {
 protected:
  // The database is null for RocksDB.
  using Execute = std::function<Result<Reply>(const Command&, sqlite3*)>;

  std::unique_ptr<DatabaseStore> make_store(const Execute& execute) {
    std::unique_ptr<DatabaseStore> store;
    if (GetParam()) {
      store = std::make_unique<SqliteStore>(
          SqliteOptions{.file = folder_.path() / "state.db",
                        .schema = "CREATE TABLE one(id INTEGER PRIMARY KEY); INSERT INTO one VALUES(1)",
                        .execute = [execute](sqlite3* db, const Command& command) { return execute(command, db); }});
    } else {
      store = std::make_unique<RocksdbStore>(RocksdbOptions{
          .directory = folder_.path() / "state",
          .column_families = {},
          .execute = [execute](RocksdbBatch& /*batch*/, const Command& command) { return execute(command, nullptr); }});
    }
    options_.make_log = store->log();
    return store;
  }
};
INSTANTIATE_TEST_SUITE_P(IsSqlite, BusyStores, testing::Bool());

TEST_P(BusyStores, TakeSnapshotsAndBackupsUnderLoad) {
  constexpr int most_commands = 100'000;
  const auto store = make_store([](const Command&, sqlite3*) { return Reply(); });
  options_.tune = [](ReplicaSettings& settings) {
    settings.node.snapshot_log_bytes = 64u << 10;
    settings.node.max_apply_entries = 50;  // so that the commands in flight are many batches
  };
  std::atomic<int> left = most_commands;
  std::function<void()> submit;
  Replica replica = open(*store);
  submit = [&] {
    replica.submit("a", patient, [&](const Result<Applied>& applied) {
      if (applied && --left > 0) submit();
    });
  };
  for (int i = 0; i < 2000; ++i)
    submit();
  while (left > 0 && replica.status().get()->snapshot == Index())
    (void)replica.submit("b", patient).get();
  EXPECT_GT(left, 0);
  EXPECT_TRUE(replica.backup(folder_.path() / "backup").get());
  replica.close();
}

TEST_P(BusyStores, ACommandMayCloseTheReplicaInEveryStack) {
  std::optional<Replica> replica;
  std::optional<Signal> returned;
  for (int stack = 0; stack < 2; ++stack) {
    const std::string closing = std::to_string(stack);
    const auto store = make_store([&](const Command& command, sqlite3*) {
      if (command.text() == closing) replica->close(), returned->raise();
      return Reply();
    });
    ThreadedMachine threaded(*store);
    const std::array<StateMachine*, 2> stacks{store.get(), &threaded};
    returned.emplace();
    options_.start = Start::new_cluster;
    replica = open(*stacks.at(stack));
    (void)replica->submit(closing, patient);
    returned->wait();
    replica.reset();
    for (const auto& each : std::filesystem::directory_iterator(folder_.path()))
      std::filesystem::remove_all(each);
  }
}

// The timers "a" to "g" are due together. The second cancels "d", the third cancels "f" and fails, and "e" fails too, in SQLite with
// the whole transaction. Only those that have succeeded at last leave a timer named after them.
TEST_P(BusyStores, TimersOfOneBatchCancelAndFailAsIfEachWereAlone) {
  Signal ended;
  const Execute execute = [&](const Command& command, sqlite3* db) -> Result<Reply> {
    const std::string id(command.timer_id);
    Reply reply;
    for (const std::string each : {"a", "b", "c", "d", "e", "f", "g"}) {
      if (command.text() == "set") (void)command.schedule(each, command.time());
      if (command.text() == "list")
        reply += command.cancel(each) ? "pending " : command.cancel("did " + each) ? each : "";
    }
    if (command.text() == "first") (void)command.schedule("0", command.time(), "set");
    if (id == "b" || id == "c") command.cancel(id == "b" ? "d" : "f");
    if (command.is_timer()) (void)command.schedule("did " + id, WallTime::max());
    if (id == "e" && db != nullptr)
      sqlite3_exec(db, "INSERT OR ROLLBACK INTO one VALUES(1)", nullptr, nullptr, nullptr);
    if (id == "c" || id == "e") return fail(ErrorCode::failed, "failed");
    if (id == "g") ended.raise();
    return reply;
  };
  for (const char* command : {"first", "list"}) {
    const auto store = make_store(execute);
    Replica replica = open(*store);
    const Reply reply = replica.submit(command, patient).get().value().reply;
    ended.wait();
    EXPECT_EQ(reply, command == std::string_view("list") ? "abfg" : "");
    EXPECT_TRUE(replica.submit("", patient).get());
  }
}

}  // namespace
}  // namespace keel::test
