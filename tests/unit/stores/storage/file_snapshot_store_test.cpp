#include "keel/storage/file_snapshot_store.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/conformance/log_store.hpp"
#include "keel/storage/posix_disk.hpp"
#include "snapshot_life.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

template <std::uint32_t part_bytes>
struct SnapshotsOnSimDisk {
  std::unique_ptr<SnapshotStore> make() {
    if (disk != nullptr) disk->stop();
    disk = std::make_unique<sim::SimDisk>(*executor, media);
    return std::make_unique<FileSnapshotStore>(*disk, *executor, test::snapshot_owner,
                                               FileSnapshotOptions{.part_bytes = part_bytes});
  }
  void crash(std::unique_ptr<SnapshotStore> old) {
    disk->crash();
    old.reset();
  }
  bool run_until(const std::function<bool()>& done) { return executor->run_until(done); }
  bool fail_writes() {
    media.fail_all(sim::DiskOp::create, true);
    return true;
  }

  std::unique_ptr<test::TestExecutor> executor = std::make_unique<test::TestExecutor>();
  sim::SimMedia media{11};
  std::unique_ptr<sim::SimDisk> disk;
};

struct SnapshotsOnPosixDisk {
  std::unique_ptr<SnapshotStore> make() {
    disk.reset();
    disk = PosixDisk::open(directory->path(), *executor).value();
    return std::make_unique<FileSnapshotStore>(*disk, *executor, test::snapshot_owner,
                                               FileSnapshotOptions{.part_bytes = 64u << 10});
  }
  void crash(std::unique_ptr<SnapshotStore> old) {  // only of the process
    disk.reset();
    old.reset();
  }
  bool run_until(const std::function<bool()>& done) { return executor->run_until(done); }
  bool fail_writes() { return false; }

  std::unique_ptr<test::TestExecutor> executor = std::make_unique<test::TestExecutor>();
  std::unique_ptr<test::TemporaryDirectory> directory = std::make_unique<test::TemporaryDirectory>();
  std::unique_ptr<PosixDisk> disk;
};

}  // namespace

namespace conformance {
INSTANTIATE_TYPED_TEST_SUITE_P(SimDiskSmall, SnapshotStoreConformance, SnapshotsOnSimDisk<500>);
INSTANTIATE_TYPED_TEST_SUITE_P(SimDiskLarge, SnapshotStoreConformance, SnapshotsOnSimDisk<(4u << 20)>);
INSTANTIATE_TYPED_TEST_SUITE_P(PosixDisk, SnapshotStoreConformance, SnapshotsOnPosixDisk);
}  // namespace conformance

namespace {

using sim::DiskOp;
using sim::SimMedia;
using test::SnapshotLife;
using testing::ElementsAre;
using testing::HasSubstr;

TEST(FileSnapshotStore, NamesItsFilesAndRemovesThem) {
  SimMedia media(1);
  SnapshotLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.save(Index(70), 2'500));
  EXPECT_THAT(media.files(), ElementsAre("snapshot-00000001", "snapshot-00000001.part-000001",
                                         "snapshot-00000001.part-000002", "snapshot-00000001.part-000003"));
  EXPECT_EQ(media.size("snapshot-00000001.part-000003"), 500u);
  ASSERT_TRUE(life.drop(Index(70)));
  EXPECT_TRUE(media.files().empty());
}

// Log and snapshots share a directory. Neither minds the other's files.
TEST(FileSnapshotStore, LivesBesideALog) {
  SimMedia media(1);
  for (std::uint64_t round = 1; round <= 3; ++round) {
    SnapshotLife life(media);
    WriteAheadLog log(life.disk, life.executor, {.segment_bytes = 4096, .salt_seed = 1}, test::snapshot_owner);
    const auto recovered = log.open();
    ASSERT_TRUE(recovered) << recovered.error().message;
    EXPECT_EQ(recovered->last, Index(30 * (round - 1)));
    const auto found = life.open();
    ASSERT_TRUE(found) << found.error().message;
    EXPECT_EQ(found->snapshots.size(), round - 1);
    for (const SnapshotInfo& info : found->snapshots) {
      EXPECT_TRUE(life.is_intact(info));
    }
    ASSERT_TRUE(life.save(Index(round), 3'000));
    WriteBatch batch = conformance::append(recovered->last.next(), recovered->last + 30, Term(1), 200);
    batch.hard_state = HardState{Term(1), nobody};
    ASSERT_TRUE(life.wait<void>([&](auto done) { log.write(batch, std::move(done)); }));
  }
}

TEST(FileSnapshotStore, RefusesSnapshotsOfOthers) {
  SimMedia media(1);
  {
    SnapshotLife life(media);
    ASSERT_TRUE(life.open());
    ASSERT_TRUE(life.save(Index(1), 10));
  }
  SnapshotLife life(media);
  const auto open_as = [&](LogIdentity owner) {
    return FileSnapshotStore(life.disk, life.executor, owner).open().error().code;
  };
  EXPECT_EQ(open_as({ClusterId(5), GroupId(3), NodeId(2)}), ErrorCode::wrong_cluster);
  EXPECT_EQ(open_as({ClusterId(0xc1), GroupId(3), NodeId(3)}), ErrorCode::wrong_node);
}

TEST(FileSnapshotStore, NamesWhatIsDamaged) {
  SimMedia media(1);
  {
    SnapshotLife life(media);
    ASSERT_TRUE(life.open());
    for (std::uint64_t index = 1; index <= 4; ++index) {
      ASSERT_TRUE(life.save(Index(index), 1'500));
    }
  }
  media.flip("snapshot-00000001", 30, 2);
  media.erase("snapshot-00000002.part-000001");
  media.put("snapshot-00000003.part-000002", {});
  SnapshotLife life(media);
  const auto found = life.open().value();
  ASSERT_EQ(found.snapshots.size(), 1u);
  EXPECT_TRUE(life.is_intact(found.snapshots[0]));
  EXPECT_THAT(found.damaged,
              ElementsAre("snapshot-00000001: checksum mismatch", "snapshot-00000002.part-000001: this part is missing",
                          "snapshot-00000003.part-000002: 0 bytes instead of 500"));
  ASSERT_TRUE(life.save(Index(3), 10)) << "the damaged one is none";
  life.executor.run_until_idle();
  EXPECT_THAT(media.files(),
              ElementsAre("snapshot-00000004", "snapshot-00000004.part-000001", "snapshot-00000004.part-000002",
                          "snapshot-00000005", "snapshot-00000005.part-000001"))
      << "the next save removes them";
}

// scenario: D-04
TEST(FileSnapshotStore, AFullDiskKeepsWhatThereIsAndGetsItsSpaceBack) {
  SimMedia media(1);
  SnapshotLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.save(Index(1), 5'000));
  const auto files = media.files();
  const std::uint64_t used = media.used_bytes();
  for (std::uint64_t capacity = used; capacity < used + 5'300; capacity += 100) {
    media.set_capacity(capacity);
    const auto saved = life.save(Index(2), 5'000);
    ASSERT_FALSE(saved) << capacity;
    EXPECT_EQ(saved.error().code, ErrorCode::overloaded);
    ASSERT_EQ(media.files(), files);
  }
  EXPECT_TRUE(life.drop(Index(1))) << "dropping needs no space";
  ASSERT_TRUE(life.save(Index(2), 5'000));
}

TEST(FileSnapshotStore, LeavesSpaceForTheLog) {
  SimMedia media(1);
  SnapshotLife life(media, {.part_bytes = 1'000, .reserve_bytes = 10'000});
  ASSERT_TRUE(life.open());
  media.set_capacity(12'500);
  const auto refused = life.save(Index(1), 5'000);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::overloaded);
  EXPECT_THAT(refused.error().message, HasSubstr("10000 are kept for the log"));
  EXPECT_TRUE(life.save(Index(1), 1'000));
}

// Reads in sequence load each part once, also for several readers at about the same place.
TEST(FileSnapshotStore, ReadersShareTheParts) {
  SimMedia media(1);
  SnapshotLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.save(Index(1), 20'000));
  const std::uint64_t before = media.ops(DiskOp::read);
  for (std::uint64_t offset = 0; offset < 20'000; offset += 100) {
    for (const std::uint64_t behind : {0u, 300u, 900u}) {
      const auto found = life.wait<std::vector<std::byte>>(
          [&](auto done) { life.store.read(Index(1), offset - std::min(offset, behind), 100, std::move(done)); });
      ASSERT_TRUE(found);
    }
  }
  EXPECT_EQ(media.ops(DiskOp::read) - before, 20u);
}

TEST(FileSnapshotStore, ReadsTheNextPartAhead) {
  SimMedia media(1);
  SnapshotLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.save(Index(1), 3'000));
  const std::uint64_t before = media.ops(DiskOp::read);
  const auto reads_after = [&](std::uint64_t offset) {
    EXPECT_TRUE(
        life.wait<std::vector<std::byte>>([&](auto done) { life.store.read(Index(1), offset, 100, std::move(done)); }));
    return media.ops(DiskOp::read) - before;
  };
  EXPECT_EQ(reads_after(0), 2u);
  EXPECT_EQ(reads_after(1'000), 3u);
  EXPECT_EQ(reads_after(2'000), 3u);  // there is no fourth
}

TEST(FileSnapshotStore, RefusesASourceThatReturnsTooMuch) {
  class Excessive final : public SnapshotSource {
    void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
      done(std::vector<std::byte>(max_bytes + 1));
    }
  };
  SimMedia media(1);
  SnapshotLife life(media);
  ASSERT_TRUE(life.open());
  const auto saved = life.wait<SnapshotInfo>([&](auto done) {
    life.store.save(conformance::snapshot_base(Index(1)), std::make_unique<Excessive>(), std::move(done));
  });
  ASSERT_FALSE(saved);
  EXPECT_EQ(saved.error().code, ErrorCode::invalid);
}

TEST(FileSnapshotStore, ReportsAFailedReadAndTriesAgain) {
  SimMedia media(1);
  SnapshotLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.save(Index(1), 2'000));
  media.fail(DiskOp::read);
  EXPECT_EQ(life.read(Index(1)).error().code, ErrorCode::io);
  EXPECT_TRUE(life.read(Index(1)));
  media.erase("snapshot-00000001.part-000002");
  const auto damaged = life.read(Index(1));
  ASSERT_FALSE(damaged);
  EXPECT_EQ(damaged.error().code, ErrorCode::corrupt);
  EXPECT_THAT(damaged.error().message, HasSubstr("snapshot-00000001.part-000002"));
}

TEST(FileSnapshotStore, TakesABadSectorForDamageButNotAFailedDisk) {
  SimMedia media(1);
  SnapshotLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.save(Index(1), 2'000));
  media.fail_all(DiskOp::read, true);
  EXPECT_EQ(life.read(Index(1)).error().code, ErrorCode::io);
  media.heal();
  media.set_unreadable("snapshot-00000001.part-000002", 0);
  EXPECT_EQ(life.read(Index(1)).error().code, ErrorCode::corrupt);
  media.set_unreadable("snapshot-00000001.part-000002", 0, false);
  EXPECT_TRUE(life.read(Index(1)));
}

TEST(FileSnapshotStore, UsesItsReserveOnlyWhileTheLimitIsLowered) {
  SimMedia media(1);
  SnapshotLife life(media, {.part_bytes = 1'000, .reserve_bytes = 10'000});
  ASSERT_TRUE(life.open());
  media.set_capacity(12'500);
  life.store.limit_reserve(1'000);
  EXPECT_TRUE(life.save(Index(1), 5'000));
  life.store.limit_reserve(~std::uint64_t{0});
  EXPECT_FALSE(life.save(Index(2), 1'000));
}

TEST(FileSnapshotStore, KeepsADamagedOneUntilAnotherIsSaved) {
  SimMedia media(1);
  {
    SnapshotLife life(media);
    ASSERT_TRUE(life.open());
    ASSERT_TRUE(life.save(Index(1), 500));
  }
  media.flip("snapshot-00000001", 30, 2);
  const auto files = media.files();
  SnapshotLife life(media);
  ASSERT_TRUE(life.open());
  class Broken final : public SnapshotSource {
    void read(std::size_t, Completion<std::vector<std::byte>> done) override { done(fail(ErrorCode::io, "broken")); }
  };
  EXPECT_FALSE(life.wait<SnapshotInfo>([&](auto done) {
    life.store.save(conformance::snapshot_base(Index(2)), std::make_unique<Broken>(), std::move(done));
  }));
  life.executor.run_until_idle();
  EXPECT_EQ(media.files(), files);
}

}  // namespace
}  // namespace keel
