// Crashes, failures and damage at every single place, enumerated.
#include <set>

#include <gtest/gtest.h>

#include "snapshot_life.hpp"

namespace keel {
namespace {

using sim::DiskOp;
using sim::SimMedia;
using test::SnapshotLife;

constexpr std::size_t size_of_state = 2'500;  // three parts

using Indices = std::set<std::uint64_t>;

// What the next process finds: complete snapshots only, without files of any other.
Indices found_after(SimMedia& media) {
  SnapshotLife life(media);
  const auto found = life.open();
  EXPECT_TRUE(found) << found.error().message;
  if (!found) return {};
  EXPECT_TRUE(found->damaged.empty()) << found->damaged.front();
  Indices indices;
  for (const SnapshotInfo& info : found->snapshots) {
    indices.insert(info.base.position.index.value());
    EXPECT_TRUE(life.is_intact(info));
    EXPECT_EQ(info.bytes, size_of_state);
  }
  life.executor.run_until_idle();
  EXPECT_EQ(media.files().size(), 4 * indices.size()) << "nothing else is left";
  return indices;
}

// Saves and drops, as a node does. Returns how many of the steps were acknowledged.
std::size_t live(SnapshotLife& life) {
  if (!life.open()) return 0;
  if (!life.save(Index(10), size_of_state)) return 0;
  if (!life.save(Index(20), size_of_state)) return 1;
  if (!life.save(Index(30), size_of_state)) return 2;
  if (!life.drop(Index(10))) return 3;
  return 4;
}
const std::vector<Indices> states = {{}, {10}, {10, 20}, {10, 20, 30}, {20, 30}};

// scenario: D-02
TEST(SnapshotCrash, AtEveryOperationTheOldOrTheNewSetSurvives) {
  SimMedia whole(1);
  {
    SnapshotLife life(whole);
    ASSERT_EQ(live(life), 4u);
  }
  std::uint64_t cases = 0;
  for (std::uint64_t at = 1; at <= whole.ops() + 1; ++at) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed, ++cases) {
      SCOPED_TRACE("crash at operation " + std::to_string(at) + ", seed " + std::to_string(seed));
      SimMedia media(seed);
      std::size_t acknowledged = 0;
      {
        SnapshotLife life(media);
        media.crash_at(at);
        acknowledged = live(life);
        life.disk.crash();
        media.crash_at(0);
      }
      const Indices found = found_after(media);
      EXPECT_TRUE(found == states[acknowledged] || (acknowledged < 4 && found == states[acknowledged + 1]))
          << acknowledged << " steps were acknowledged, " << found.size() << " snapshots found";
      EXPECT_EQ(found_after(media), found) << "and again";
      if (HasFailure()) return;
    }
  }
  RecordProperty("cases", std::to_string(cases));
  EXPECT_GT(whole.ops(), 25u);
}

// A killed process leaves data in the page cache, which a later power cut may lose.
TEST(SnapshotCrash, KilledThenWithoutPower) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimMedia media(seed);
    {
      SnapshotLife life(media);
      ASSERT_TRUE(life.open());
      ASSERT_TRUE(life.save(Index(10), size_of_state));
      life.store.save(conformance::snapshot_base(Index(20)),
                      std::make_unique<conformance::StateSource>(conformance::snapshot_state(size_of_state, 20)),
                      [](const auto&) {});
      life.executor.advance(std::chrono::milliseconds(seed % 120));
      life.disk.stop();
    }
    const Indices found = found_after(media);
    {
      SnapshotLife life(media);
      life.disk.crash();
    }
    EXPECT_EQ(found_after(media), found);
    EXPECT_TRUE(found.contains(10));
    if (HasFailure()) return;
  }
}

class SnapshotFailure : public testing::TestWithParam<DiskOp> {};

// scenario: D-04. Each operation of a kind fails once: the snapshot is either saved or reported as failed, and no
// other one suffers.
TEST_P(SnapshotFailure, OfEveryOperationIsReportedOrHarmless) {
  std::uint64_t failed = 0;
  for (std::uint64_t nth = 1;; ++nth) {
    SCOPED_TRACE("the " + std::to_string(nth) + "th fails");
    SimMedia media(nth);
    Indices expected;
    {
      SnapshotLife life(media);
      ASSERT_TRUE(life.open());
      media.fail(GetParam(), nth);
      for (const std::uint64_t index : {10u, 20u, 30u}) {
        const auto saved = life.save(Index(index), size_of_state);
        if (saved) {
          expected.insert(index);
        } else {
          EXPECT_EQ(saved.error().code, ErrorCode::io) << saved.error().message;
          ++failed;
        }
      }
      const Index oldest(*expected.begin());
      const auto dropped = life.drop(oldest);
      if (dropped) {
        expected.erase(expected.begin());
      } else {
        EXPECT_EQ(dropped.error().code, ErrorCode::io);
        EXPECT_TRUE(life.read(oldest)) << "it is still there";
        ++failed;
      }
    }
    const bool was_reached = media.ops(GetParam()) >= nth;
    media.heal();
    EXPECT_EQ(found_after(media), expected);
    if (HasFailure() || !was_reached) break;
  }
  EXPECT_GT(failed, 0u);
}

INSTANTIATE_TEST_SUITE_P(Each, SnapshotFailure, testing::Values(DiskOp::create, DiskOp::rename, DiskOp::remove));

// scenario: D-03
TEST(SnapshotDamage, NoFlippedBitIsServed) {
  SimMedia good(1);
  {
    SnapshotLife life(good);
    ASSERT_TRUE(life.open());
    ASSERT_TRUE(life.save(Index(10), size_of_state));
    ASSERT_TRUE(life.save(Index(20), size_of_state));
  }
  std::uint64_t at_open = 0;
  std::uint64_t at_read = 0;
  for (const std::string& name : good.files()) {
    for (std::uint64_t offset = 0; offset < good.size(name); ++offset) {
      SCOPED_TRACE(name + " at byte " + std::to_string(offset));
      good.flip(name, offset, offset % 8);
      SnapshotLife life(good);
      const auto found = life.open();
      ASSERT_TRUE(found) << found.error().message;
      ASSERT_EQ(found->snapshots.size() + found->damaged.size(), 2u);
      std::size_t intact = 0;
      for (const SnapshotInfo& info : found->snapshots) {
        const auto state = life.read(info.base.position.index);
        if (!state) {
          ASSERT_EQ(state.error().code, ErrorCode::corrupt);
          ++at_read;
        } else {
          ASSERT_TRUE(*state == conformance::snapshot_state(size_of_state, info.base.position.index.value()));
          ++intact;
        }
      }
      ASSERT_EQ(intact, 1u);
      at_open += found->damaged.size();
      good.flip(name, offset, offset % 8);
    }
  }
  EXPECT_EQ(at_read, 2 * size_of_state);
  EXPECT_GT(at_open, 200u);
}

}  // namespace
}  // namespace keel
