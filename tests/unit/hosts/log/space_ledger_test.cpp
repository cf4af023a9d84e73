#include "hosts/log/space_ledger.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <random>
#include <utility>

#include <gtest/gtest.h>

#include "hosts/log/cleaning_policy.hpp"

namespace keel::test {
namespace {

using shared::SpaceLedger;

class SpaceLedgerTest : public testing::Test {
 protected:
  static constexpr std::uint64_t mib = 1u << 20;
  static constexpr std::uint64_t segment = 32 * mib;

  SpaceLedgerTest() { ledger_.set_floors({.segment = segment, .max_entry = 4 * mib}); }
  SpaceLedger& with_free(std::uint64_t mebibytes) {
    ledger_.set_free_bytes(mebibytes * mib);
    return ledger_;
  }

  // Each size is often 0, and otherwise of any magnitude.
  std::uint64_t any_size() {
    const std::uint64_t bits = random_() % 60;
    return bits >= 40 ? 0 : random_() % (std::uint64_t{1} << bits);
  }
  HostDisk any_disk() {
    HostDisk disk{.segment = std::uint64_t{64u << 10} << (random_() % 15), .max_entry = 4 * mib};
    const std::uint64_t largest = any_size() % disk.max_entry;
    if (is_large_chunk(largest, disk.segment)) {
      disk.largest_chunk = largest;
      disk.large_chunks = largest + any_size();
    }
    disk.live = disk.large_chunks + any_size();
    disk.unflushed = any_size();
    disk.unapplied = any_size();
    disk.for_moves = any_size();
    return disk;
  }

 private:
  SpaceLedger ledger_{segment};
  std::mt19937_64 random_{1};  // NOLINT(bugprone-random-generator-seed): a failure must repeat
};

TEST_F(SpaceLedgerTest, HasTheFloorsOfTheTable) {
  struct Row {
    HostDisk disk;
    std::array<std::uint64_t, space_uses> mebibytes;
  };
  for (Row row : {
           Row{{}, {160, 128, 88, 88, 74, 72, 64, 48, 0}},
           Row{{.max_entry = 32 * mib}, {192, 128, 88, 88, 74, 72, 64, 48, 0}},
           Row{{.live = 1024 * mib}, {176, 144, 99, 99, 83, 81, 72, 56, 24}},
           Row{{.largest_chunk = 10 * mib}, {170, 138, 98, 98, 84, 82, 74, 68, 0}},
           Row{{.for_moves = 400 * mib}, {560, 528, 488, 144, 74, 72, 64, 48, 0}},
           Row{{.unflushed = 100 * mib}, {276, 244, 204, 204, 190, 188, 180, 180, 0}},
           Row{{.unflushed = 100 * mib, .unapplied = 100 * mib}, {360, 328, 288, 278, 274, 272, 264, 180, 0}},
       }) {
    row.disk.segment = segment;
    auto floors = floors_of(row.disk);
    for (std::uint64_t& floor : floors)
      floor /= mib;
    EXPECT_EQ(floors, row.mebibytes);
  }
}

TEST_F(SpaceLedgerTest, EachWayToFreeSpaceFitsWhenCommandsAreRefused) {
  for (int round = 0; round < 5000; ++round) {
    const HostDisk disk = any_disk();
    ASSERT_TRUE(std::ranges::is_sorted(floors_of(disk), std::greater())) << round;
    SpaceLedger ledger(disk.segment);
    ledger.set_floors(disk);
    ledger.set_free_bytes(ledger.floor(SpaceUse::replicated_command) - 1);
    ASSERT_EQ(ledger.pressure(), Pressure::full) << round;
    ASSERT_TRUE(ledger.fits(SpaceUse::session, cost_on_host(1000, disk.segment))) << round;
    ASSERT_GE(ledger.room_for(SpaceUse::snapshot), disk.for_moves + (disk.segment / 2)) << round;
    ledger.set_free_bytes(ledger.floor(SpaceUse::session) - 1);
    ASSERT_TRUE(ledger.fits(SpaceUse::deletion, cost_on_host(1000, disk.segment))) << round;

    // After the last snapshot, the database can flush, and the cleaner can then copy a stretch.
    const std::uint64_t last = ledger.floor(SpaceUse::snapshot);
    ASSERT_LE(disk.unflushed, above(last, 2 * disk.segment)) << round;
    ASSERT_TRUE(shared::CleaningPolicy(disk.segment).allows_copying(last - disk.unflushed, {disk.segment / 2}))
        << round;
  }
}

TEST_F(SpaceLedgerTest, PeersReadFromAReportWhichUsesFit) {
  for (int round = 0; round < 1000; ++round) {
    const HostDisk disk = any_disk();
    SpaceLedger ledger(disk.segment);
    ledger.set_floors(disk);
    for (std::size_t row = 1; row < space_uses; ++row) {
      const auto use = static_cast<SpaceUse>(row);
      for (const std::uint64_t free : {ledger.floor(use) - 1, ledger.floor(use), any_size()}) {
        ledger.set_free_bytes(free);
        ASSERT_EQ(ledger.fits_on_peer(ledger.reported_bytes(), use), ledger.fits(use)) << round << to_string(use);
      }
    }
  }
}

// Version 0.4 reports an eighth of the last four segments, and half of the rest.
TEST_F(SpaceLedgerTest, ReportsOnTheScaleOfEarlierReleases) {
  for (const std::uint64_t free : {48, 64, 72, 74, 88, 108, 128})
    EXPECT_EQ(with_free(free).reported_bytes(), free * mib / 8) << free;
  EXPECT_EQ(with_free(328).reported_bytes(), 116 * mib);
}

TEST_F(SpaceLedgerTest, PressureRisesAsTheDiskFills) {
  with_free(0).set_planned_log_bytes(256 * mib);
  using enum Pressure;
  for (const auto& [free, pressure] :
       {std::pair(224u, low), {223, high}, {160, high}, {159, critical}, {128, critical}, {127, full}})
    EXPECT_EQ(with_free(free).pressure(), pressure) << free;
}

TEST_F(SpaceLedgerTest, AReservationCountsUntilItIsDestroyed) {
  SpaceLedger& ledger = with_free(228);
  const std::uint64_t for_votes = ledger.room_for(SpaceUse::vote);
  {
    SpaceLedger::Reservation entries = ledger.reserve_entries();
    entries.set(10 * mib);
    SpaceLedger::Reservation snapshot = ledger.reserve_snapshot();
    snapshot.set(30 * mib);
    const SpaceLedger::Reservation moved = std::move(snapshot);
    EXPECT_EQ(ledger.room_for(SpaceUse::command), 80 * mib);
    EXPECT_EQ(ledger.room_for(SpaceUse::snapshot), 140 * mib);
    EXPECT_EQ(ledger.room_for(SpaceUse::vote), for_votes);
  }
  EXPECT_EQ(ledger.room_for(SpaceUse::command), 100 * mib);
  EXPECT_EQ(ledger.room_for(SpaceUse::snapshot), 180 * mib);
}

TEST_F(SpaceLedgerTest, AdmitsALargeStateOnlyIfItsLoadCanEndBesideTheSegmentsThatTheLogHasAllocated) {
  constexpr std::uint64_t state = 128;
  constexpr std::uint64_t needed = (2 * state) + ((4 + 3) * segment / mib);
  for (const std::uint64_t free : {needed - 1, needed}) {
    SpaceLedger& ledger = with_free(free);
    SpaceLedger::Reservation files = ledger.reserve_machine_files();
    EXPECT_EQ(ledger.admit({.bytes = state * mib, .replaces_state = true}, files), free == needed);
  }
}

TEST_F(SpaceLedgerTest, AdmitsAnArrivalOnlyBesideTheOthers) {
  struct Row {
    std::uint64_t others, bytes, stored;
    bool replaces_state, fits;
  };
  SpaceLedger& ledger = with_free(528);
  for (const Row& row : {Row{0, 100, 0, false, true}, Row{0, 101, 0, false, false}, Row{0, 101, 4, false, true},
                         Row{100, 50, 0, false, true}, Row{101, 50, 0, false, false}, Row{0, 152, 0, true, true},
                         Row{1, 152, 0, true, false}}) {
    SpaceLedger::Reservation others = ledger.reserve_machine_files();
    others.set(row.others * mib);
    SpaceLedger::Reservation own = ledger.reserve_machine_files();
    EXPECT_EQ(ledger.admit({row.bytes * mib, row.stored * mib, row.replaces_state}, own), row.fits) << row.bytes;
    EXPECT_EQ(own.bytes(), row.fits ? row.bytes * mib : 0);
  }
}

}  // namespace
}  // namespace keel::test
