// SqliteStore and RocksdbStore apply each command once: with damaged snapshots, interrupted restores and wrong wrappers.
#include <fstream>

#include "clusters.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/storage/data_directory.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "snapshot_bytes.hpp"
#include "test_executor.hpp"

namespace keel::test {
namespace {

// Derives from StateMachine, so it hides what is inside.
class OpaqueWrapper final : public StateMachine {
 public:
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  explicit OpaqueWrapper(StateMachine& inner) : inner_(inner) {}
  Index applied() override { return inner_.applied(); }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    inner_.apply(commands, up_to, std::move(done));
  }

 private:
  StateMachine& inner_;
};

class StoreAppliesOnce : public Clusters, public testing::WithParamInterface<Store> {
 protected:
  StoreAppliesOnce() { store_ = GetParam(); }

  // Starts the member "old" with this machine in place of the program's, and stops it again.
  static Result<void> open_with(Program& member, StateMachine& machine) {
    member.machine = &machine;
    auto opened = member.open();
    member.replica.reset();
    return opened;
  }
  void damage_snapshots() const {
    for (const auto& file : std::filesystem::directory_iterator(options("old").directory)) {
      const std::string name = file.path().filename().string();
      if (!name.starts_with("snapshot-") || name.size() == std::string_view("snapshot-00000001").size()) continue;
      std::fstream bytes(file.path(), std::ios::in | std::ios::out | std::ios::binary);
      const auto last = static_cast<char>(bytes.seekg(-1, std::ios::end).get());
      bytes.seekp(-1, std::ios::end).put(static_cast<char>(last ^ 1));
    }
  }
  // Leaves what a crash does after all of a snapshot's records were loaded, but before its end.
  void interrupt_restore() const {
    const auto stopped = program(options("old"));
    TestExecutor executor;
    const auto disk = PosixDisk::open(stopped->options.directory, executor).value();
    const auto identity = read_data_directory(*disk).value();
    const auto log = stopped->options.make_log(executor, {identity.cluster, identity.group, identity.node});
    ASSERT_TRUE(succeeds(log->open()));
    const auto source = stopped->database->snapshot().value();
    std::optional<Result<SnapshotBytes>> bytes;
    source->read(1u << 20, [&bytes](Result<SnapshotBytes> read) { bytes = std::move(read); });
    ASSERT_TRUE(executor.run_until([&bytes] { return bytes.has_value(); }));
    SnapshotBytes cut = bytes.value_or(SnapshotBytes()).value();
    cut.push_back(std::byte{1});
    std::optional<bool> restored;
    stopped->database->restore(std::make_unique<ByteSource>(std::move(cut), 1000), Index(5),
                               [&restored](const Result<void>& ended) { restored = ended.has_value(); });
    ASSERT_TRUE(executor.run_until([&restored] { return restored.has_value(); }));
    EXPECT_EQ(restored, false);
  }
};

TEST_P(StoreAppliesOnce, ASoleMemberDoesNotNeedItsSnapshotThatEndsInACheck) {
  auto member = started(options("old"));
  const std::string state = member->submit("a").reply;
  for (const char* const backup : {"monday", "tuesday", "wednesday"}) {
    ASSERT_TRUE(succeeds(member->replica->verify().get()));
    ASSERT_TRUE(succeeds(back_up(*member, backup)));
  }
  member.reset();
  damage_snapshots();
  EXPECT_EQ(started(options("old"))->state(), state);
}

TEST_P(StoreAppliesOnce, AnInterruptedRestoreLeavesAnEmptyStateForTheLog) {
  wrapper_ = Wrapper::sessions;
  auto member = started(options("old"));
  member->submit("+timer");
  const std::string state = member->submit("a").reply;
  member.reset();
  interrupt_restore();
  for (int start = 0; start < 2; ++start) {
    member.reset();
    member = started(options("old"));
    EXPECT_EQ(member->state(), state);
    EXPECT_EQ(member->replica->status().get().value().timers, 1u);
  }
}

TEST_P(StoreAppliesOnce, ABackupAfterARestartHasTheTimeOfTheLog) {
  started(options("old"))->submit("a");
  const auto member = started(options("old"));
  EXPECT_NE(back_up(*member, "monday").value().snapshot.base.time, WallTime());
}

TEST_P(StoreAppliesOnce, ItsSessionsAreKeptBehindEveryWrapperThatDoesNotHideIt) {
  std::string state = started(options("old"))->submit("a").reply;
  for (int round = 0; round < 6; ++round) {
    const auto member = program(options("old"));
    ForwardingMachine forwarding(*member->database);
    member->machine = &forwarding;
    member->options.machine_thread = round % 2 == 1;
    ASSERT_TRUE(succeeds(member->open()));
    const std::string reply = member->submit("b").reply;
    EXPECT_GT(reply.size(), std::exchange(state, reply).size());
    member->replica.reset();
  }
  const auto wrong = program(options("old"));
  OpaqueWrapper opaque(*wrong->database);
  wrong->options.exactly_once = false;
  EXPECT_TRUE(fails(open_with(*wrong, opaque), ErrorCode::failed, "was built with sessions"));
  EXPECT_EQ(started(options("old"))->state(), state);
}

TEST_P(StoreAppliesOnce, AWrapperThatHidesItFromTheSessionsIsRefusedAtTheFirstStart) {
  const auto wrong = program(options("old"));
  OpaqueWrapper opaque(*wrong->database);
  wrong->options.sessions.emplace();
  EXPECT_TRUE(fails(open_with(*wrong, opaque), ErrorCode::failed, "hides the database store"));
  EXPECT_NE(started(options("old"))->submit("a").reply, "");
}

INSTANTIATE_TEST_SUITE_P(Databases, StoreAppliesOnce, testing::Values(Store::sqlite, Store::rocksdb));

// A link to nothing is listed and cannot be opened, like a file that an earlier store is just removing.
TEST(ReopenedSnapshotStore, IgnoresASnapshotThatIsRemovedWhileItOpens) {
  const TemporaryDirectory directory;
  std::filesystem::create_symlink("gone", directory.path() / "snapshot-00000001");
  TestExecutor executor;
  const auto disk = PosixDisk::open(directory.path(), executor).value();
  FileSnapshotStore store(*disk, executor, {}, {});
  const auto found = store.open();
  ASSERT_TRUE(succeeds(found));
  EXPECT_TRUE(found->snapshots.empty() && found->damaged.empty());
}

}  // namespace
}  // namespace keel::test
