// Power cuts, damaged files and lost files.
#include "guarantees.hpp"

namespace keel::test {
namespace {

TEST_P(Guarantees, AnsweredWritesSurviveAPowerCutOfAllMembers) {
  found();
  write(20, large);
  for (std::uint64_t id = 1; id <= 3; ++id)
    cluster().cut_power(id);
  start_all();
  expect_all_writes();
}

TEST_P(Guarantees, MembersThatAreAllDamagedInDifferentEntriesRepairEachOther) {
  found();
  write(40, large);
  kill_all();
  for (std::uint64_t id = 1; id <= 3; ++id)
    damage(id, place_of_write(id, 10 * id));
  start_all();
  expect_all_writes();
}

TEST_P(Guarantees, AnEntryThatIsDamagedEverywhereIsReportedAndNeverSkipped) {
  found();
  write(20, large);
  kill_all();
  for (std::uint64_t id = 1; id <= 3; ++id)
    damage(id, place_of_write(id, 10));
  start_all();
  for (std::uint64_t id = 1; id <= 3; ++id)
    EXPECT_FALSE(count_on(id));
  EXPECT_THAT(cluster().log(), testing::ContainsRegex("damaged|checksum mismatch"));
}

TEST_P(Guarantees, ADamagedMemberAndALaggingOneWaitForTheThird) {
  for (const std::uint64_t damaged : {10u, 20u}) {
    SCOPED_TRACE(damaged);
    found();
    cluster().kill(3);
    write(20, large);
    kill_all();
    damage(1, place_of_write(1, damaged));
    start(1);
    start(3);
    EXPECT_FALSE(count_on(3));
    start(2);
    expect_all_writes();
  }
}

TEST_P(Guarantees, AZeroedSectorIsRepairedFromThePeers) {
  found();
  write(40, large);
  kill_all();
  const Place place = place_of_write(1, 20);
  std::vector<std::byte> bytes = disk(1).contents(place.file);
  std::ranges::fill(std::span(bytes).subspan(place.offset / 512 * 512, 512), std::byte{0});
  disk(1).put(place.file, bytes);
  start_all();
  expect_all_writes();
}

TEST_P(Guarantees, DamagedSnapshotsAreReplacedFromThePeers) {
  if (GetParam().is_range) GTEST_SKIP() << "a range keeps no snapshots: its state is in the database";
  found({.log_bytes = 32u << 10});
  must(submit(1, {sim::KeyWrite::Kind::store, "b", 0, large}));
  write(60, 4000);
  kill_all();
  for (const Place& snapshot : places_of(1, "~ a "))
    damage(1, snapshot);
  start_all();
  expect_all_writes();
}

TEST_P(Guarantees, ASoleMemberDoesNotServeWithADamagedEntry) {
  found({.members = 1});
  write(20, large);
  kill_all();
  damage(1, place_of_write(1, 10));
  EXPECT_FALSE(cluster().start(1) && count_on(1));
}

// Member 1 may be refused, or may start and wait. Either way it must not form a majority with the member that lags.
TEST_P(Guarantees, AMemberThatHasLostAnyOneFileLosesNoWrite) {
  for (std::size_t file = 0, files = 1; file < files; ++file) {
    found();
    cluster().kill(3);
    write(40, 4000);
    kill_all();
    const sim::SimMedia before = disk(1).copy(1);
    files = before.files().size();
    const std::string name = before.files().at(file % files);
    SCOPED_TRACE(name);
    disk(1).erase(name);
    start(3);
    if (cluster().start(1)) {
      EXPECT_EQ(count_on(3).value_or(40), 40u);
    } else {
      disk(1).put(name, before.contents(name));
      start(1);
    }
    start(2);
    expect_all_writes();
  }
}

TEST_P(Guarantees, AMajorityWithoutItsLogsDestroysNothingUntilTheFilesAreBack) {
  found();
  write(19, large);
  kill_all();
  start(3);
  for (std::uint64_t id = 1; id <= 2; ++id) {
    const sim::SimMedia before = disk(id).copy(1);
    std::vector<std::string> lost = before.files();
    std::erase_if(lost, [&](const std::string& name) { return !name.starts_with(cluster().file_prefix() + "log"); });
    for (const std::string& name : lost)
      disk(id).erase(name);
    (void)cluster().start(id);
    cluster().kill(id);
    for (const std::string& name : lost)
      disk(id).put(name, before.contents(name));
  }
  start_all();
  expect_all_writes();
}

TEST_P(Guarantees, EachDiskInTurnCanBeLostAndReplaced) {
  found({.log_bytes = 32u << 10});
  write(40, 4000);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    cluster().kill(id);
    farm().lose_disk(id);
    farm().run_for(3s);
    start(id);
    farm().run_for(5s);
    expect_all_writes();
  }
}

}  // namespace
}  // namespace keel::test
