// The stores have a thread for their commands. A ThreadedMachine moves their queries.
#include <sqlite3.h>

#include "keel/rocksdb/rocksdb_store.hpp"
#include "keel/sqlite/sqlite_store.hpp"
#include "real_replica.hpp"

namespace keel::test {
namespace {

class ThreadedStores : public RealReplica {
 protected:
  // Each command adds one to what `count` returns.
  void run_twice(DatabaseStore& store, const std::function<std::size_t()>& count) {
    options_.make_log = store.log();
    for (const std::size_t expected : {1u, 2u}) {
      ThreadedMachine threaded(store);
      Replica replica = open(threaded);
      EXPECT_TRUE(replica.open_session(patient).get().value().submit("a", patient).get());
      Signal begun;
      Signal released;
      auto counted = replica.read([&] { return begun.raise(), released.wait(), count(); }, {.timeout = 1min});
      begun.wait();
      EXPECT_TRUE(replica.status().get());
      released.raise();
      EXPECT_EQ(counted.get(), expected);
      EXPECT_TRUE(replica.backup(folder_.path() / std::to_string(expected)).get());
      EXPECT_TRUE(replica.verify().get());
    }
  }
};

TEST_F(ThreadedStores, Sqlite) {
  const auto insert = [](sqlite3* database, const Command&) -> Result<Reply> {
    return std::to_string(sqlite3_exec(database, "INSERT INTO t VALUES(1)", nullptr, nullptr, nullptr));
  };
  SqliteStore store({.file = folder_.path() / "state.db", .schema = "CREATE TABLE t(n)", .execute = insert});
  run_twice(store, [&] {
    std::size_t rows = 0;
    const auto add = [](void* sum, int, char**, char**) { return ++*static_cast<std::size_t*>(sum), 0; };
    sqlite3_exec(store.reader(), "SELECT n FROM t", add, &rows, nullptr);
    return rows;
  });
}

TEST_F(ThreadedStores, Rocksdb) {
  const auto append = [](RocksdbBatch& batch, const Command&) -> Result<Reply> {
    batch.put("t", "n", batch.get("t", "n").value_or("") + "x");
    return "";
  };
  RocksdbStore store({.directory = folder_.path() / "state", .column_families = {"t"}, .execute = append});
  run_twice(store, [&] { return store.reader()->get("t", "n").value_or("").size(); });
}

}  // namespace
}  // namespace keel::test
