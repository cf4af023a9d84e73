#include "keel/storage/memory_snapshot_store.hpp"

#include <gtest/gtest.h>

#include "keel/conformance/snapshot_store.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;

struct MemorySnapshots {
  std::unique_ptr<SnapshotStore> make() {
    auto made = std::make_unique<MemorySnapshotStore>(*executor, durable);
    store = made.get();
    return made;
  }
  void crash(std::unique_ptr<SnapshotStore> old) { old.reset(); }
  bool run_until(const std::function<bool()>& done) { return executor->run_until(done); }
  bool fail_writes() {
    store->fail_with(Error{ErrorCode::io, "write: broken", 0});
    return true;
  }

  std::unique_ptr<test::TestExecutor> executor = std::make_unique<test::TestExecutor>();
  std::shared_ptr<SnapshotImage> durable = std::make_shared<SnapshotImage>();
  MemorySnapshotStore* store = nullptr;
};

}  // namespace

namespace conformance {
INSTANTIATE_TYPED_TEST_SUITE_P(Memory, SnapshotStoreConformance, MemorySnapshots);
}

namespace {

TEST(MemorySnapshotStore, TakesAsLongAsItIsTold) {
  test::TestExecutor executor;
  auto durable = std::make_shared<SnapshotImage>();
  MemorySnapshotStore store(executor, durable);
  store.set_latency(5ms);
  bool saved = false;
  store.save(conformance::snapshot_base(Index(1)),
             std::make_unique<conformance::StateSource>(conformance::snapshot_state(10)),
             [&](const auto& result) { saved = result.has_value(); });
  executor.advance(4ms);
  EXPECT_FALSE(saved);
  EXPECT_TRUE(durable->snapshots.empty());
  executor.advance(1ms);
  EXPECT_TRUE(saved);
  EXPECT_EQ(durable->snapshots.size(), 1u);
}

TEST(MemorySnapshotStore, CanBeDamagedAndFailForAWhile) {
  test::TestExecutor executor;
  auto durable = std::make_shared<SnapshotImage>();
  durable->snapshots[Index(1)].info.base = conformance::snapshot_base(Index(1));
  durable->snapshots[Index(2)].damaged = true;
  MemorySnapshotStore store(executor, durable);
  const auto found = store.open().value();
  EXPECT_EQ(found.snapshots.size(), 1u);
  EXPECT_EQ(found.damaged, std::vector<std::string>{"the snapshot at 2 is damaged"});
  std::vector<std::string> results;
  const auto read = [&](Index index) {
    store.read(index, 0, 1, [&](const auto& result) { results.push_back(result ? "read" : result.error().message); });
    executor.run_until_idle();
  };
  read(Index(2));
  store.fail_with(Error{ErrorCode::io, "broken", 0});
  read(Index(1));
  store.fail_with({});
  read(Index(1));
  EXPECT_EQ(results, (std::vector<std::string>{"the snapshot at 2 is damaged", "broken", "read"}));
}

}  // namespace
}  // namespace keel
