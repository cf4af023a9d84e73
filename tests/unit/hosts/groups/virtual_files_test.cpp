// Hosts that start with damaged sectors, without some of their files, or with older copies of them.
#include "damaged_media.hpp"
#include "stores/storage/wal/wal_format.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

// Group 1 is on all hosts, and group 2 only on host 1.
class HostFiles : public HostsTest {
 protected:
  sim::SimMedia& media(std::uint64_t id = 1) { return server(id).computer.media; }
  void begin(int writes) {
    found(3, [](HostOptions& options) { options.log_bytes = 64u << 20; });
    ASSERT_TRUE(create({1, {1, 2, 3}}));
    ASSERT_TRUE(create({2, {1}}));
    while (count_ < writes && !HasFailure())
      write();
  }
  void write() {
    const std::string expected = std::to_string(++count_);
    for (const std::uint64_t group : {1u, 2u})
      ASSERT_EQ(add(1, group, std::string(700, 'k'), 30s), expected) << "group " << group;
  }
  void expect_refusal(const std::string& why) {
    const MediaFiles before = files_of(media());
    const Result<void> started = try_start(1);
    ASSERT_FALSE(started);
    EXPECT_THAT(started.error().message, testing::AllOf(HasSubstr(why), HasSubstr("keelctl log salvage")));
    EXPECT_TRUE(files_of(media()) == before) << "a refused start has written";
  }
  // Host 1 is stopped before and afterwards.
  void start_without(const std::string& name) {
    SCOPED_TRACE(name);
    MediaFiles files = files_of(media());
    const auto taken = files.extract(name);
    if (!taken) return;
    media().erase(name);
    if (try_start(1)) {
      write();
      run_for(5s);
      kill(1);
    } else {
      EXPECT_TRUE(files_of(media()) == files) << "a refused start has written";
    }
    if (!files_of(media()).contains(name) || !name.contains("log-")) media().put(name, taken.mapped());
    ASSERT_NO_FATAL_FAILURE(start(1));
    write();
    run_for(5s);
    kill(1);
  }

  int count_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Threads, HostFiles, testing::Values(std::size_t{1}));

TEST_P(HostFiles, ADamagedBlockInEachSegmentOfEachHostCostsNothing) {
  begin(40);
  for (std::size_t block = 0; block < 16 && !HasFailure(); block += 3) {
    run_for(100ms);
    kill_all();
    for (std::uint64_t id = 1; id <= 3; ++id) {
      for (const auto& [name, bytes] : files_of(media(id), "groups."))
        wipe(media(id), name, block * 4096, 4096, id == 2);
      ASSERT_NO_FATAL_FAILURE(start(id));
    }
    write();
  }
  EXPECT_THAT(log, HasSubstr("restored from parity"));
}

TEST_P(HostFiles, ADamagedBlockIsRestoredAlthoughTheParityAtTheEndIsTorn) {
  begin(5);
  run_for(3s);
  kill(1);
  const MediaFiles mark = files_of(media(), "shared-log");
  drop_parity(media());
  replace_files(media(), mark, "shared-log");
  wipe(media(), "groups.log-00000001", 4096, 4096);
  ASSERT_NO_FATAL_FAILURE(start(1));
  write();
}

TEST_P(HostFiles, AStartWithoutAnyOneFileIsRefusedUnchangedOrLosesNothing) {
  begin(70);
  kill(1);
  ASSERT_GE(files_of(media(), "groups.log-").size(), 4u);
  for (const std::string& name : media().files())
    ASSERT_NO_FATAL_FAILURE(start_without(name));
}

TEST(HostFirstStart, MayEndAtOnce) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    VirtualHosts hosts(seed);
    hosts.add_server().options.start = Start::new_cluster;
    hosts.start(1);
    seed % 2 == 0 ? hosts.kill(1) : hosts.cut_power(1);
    hosts.server(1).options.start = Start::join_or_found;
    const Result<void> started = hosts.try_start(1);
    ASSERT_TRUE(started) << "seed " << seed << ": " << started.error().message;
    ASSERT_TRUE(hosts.create({1, {1}})) << "seed " << seed;
  }
}

TEST_P(HostFiles, AnOlderCopyOfTheSharedLogIsRefused) {
  begin(3);
  for (const bool was_running : {false, true}) {
    run_for(2s);
    const MediaFiles older = files_of(media(), "groups.");
    if (!was_running) start(1);
    write();
    if (was_running) run_for(2s);
    kill(1);
    const MediaFiles current = files_of(media(), "groups.");
    replace_files(media(), older, "groups.");
    ASSERT_NO_FATAL_FAILURE(expect_refusal("older copy"));
    replace_files(media(), current, "groups.");
    start(1);
    write();
  }
}

TEST_P(HostFiles, TheLongerSharedLogOfAnEarlierDiskIsRefused) {
  begin(100);
  kill(1);
  const MediaFiles earlier = files_of(media(), "groups.");
  join(1);
  run_for(10s);
  kill(1);
  replace_files(media(), earlier, "groups.");
  EXPECT_EQ(code_of(try_start(1)), ErrorCode::corrupt);
}

TEST_P(HostFiles, TheSharedLogOfAnEarlierDiskStaysWholeWithOrWithoutItsMark) {
  begin(1);
  kill(1);
  const MediaFiles earlier = files_of(media(), "groups.");
  const MediaFiles mark = files_of(media(), "shared-log");
  ASSERT_TRUE(remove(2, 2));
  join(1);
  run_for(10s);
  kill(1);
  replace_files(media(), earlier, "groups.");
  replace_files(media(), mark, "shared-log");
  ASSERT_EQ(code_of(try_start(1)), ErrorCode::corrupt);
  EXPECT_TRUE(files_of(media(), "groups.") == earlier);

  media().erase("shared-log");
  start(1);
  run_for(10s);
  EXPECT_FALSE(runs(1));
  EXPECT_THAT(log, HasSubstr("from another directory"));
  kill_all();
  start(1);
  EXPECT_EQ(get(1, 2, std::string(700, 'k')), "1");
}

TEST_P(HostFiles, ASegmentOfTheCatalogueCanBePutBackOnAMajority) {
  begin(1);
  run_for(3s);
  kill_all();
  for (std::uint64_t id = 1; id <= 2; ++id) {
    const std::vector<std::byte> segment = media(id).contents("log-00000001");
    media(id).erase("log-00000001");
    EXPECT_EQ(code_of(try_start(id)), ErrorCode::corrupt);
    kill(id);
    media(id).put("log-00000001", segment);
    start(id);
  }
  EXPECT_TRUE(create({3, {1, 2}}));
}

// Many programs create their groups at each start.
TEST_P(HostFiles, CreatingAGroupAgainKeepsTheReplicaThatTheCatalogueHasLost) {
  found(1);
  create_many(1, {1});
  const MediaFiles older = files_of(media());
  ASSERT_TRUE(create({2, {1}}));
  ASSERT_EQ(add(1, 2, "a"), "1");
  kill(1);
  for (const auto& [name, bytes] : older) {
    if (!name.starts_with("groups.") && name != "shared-log") media().put(name, bytes);
  }
  start(1);
  ASSERT_TRUE(create({2, {1}}));
  EXPECT_EQ(add(1, 2, "a"), "2");
}

// Release 0.3 has left no mark.
TEST_P(HostFiles, ALogOfWhichOnlyTheNotesAreLeftIsNotTakenForANewOne) {
  begin(1);
  kill(1);
  replace_files(media(), files_of(media(), "groups.notes"), "groups.");
  expect_refusal("missing");
  replace_files(media(), {}, "shared-log");
  expect_refusal("missing");
}

// Two of five founders have met with the wrong list. The length of its addresses decides where their logs end.
TEST_P(HostFiles, AnAddressIsCorrectedAlsoIfTheLogEndsAtASectorsBoundary) {
  found(5);
  kill_all();
  const auto right = server(1).options.hosts;
  const auto end_of_log = [&] {
    const std::vector<std::byte> slots = media().contents("vote");
    return std::max(decode_vote_slot(slots)->offset,
                    decode_vote_slot(ByteView(slots).subspan(vote_slot_distance))->offset);
  };
  for (std::size_t step = 0; step == 0 || end_of_log() % sector_bytes != 0; ++step) {
    ASSERT_LT(step, 65u);
    server(1).options.hosts[3 + (step % 3)].insert(0, "mistake.");
    kill(1);
    replace_files(media(), {});
    ASSERT_NO_FATAL_FAILURE(start(1));
    run_for(500ms);
  }
  server(2).options.hosts = server(1).options.hosts;
  for (std::uint64_t id = 2; id <= 4; ++id) {
    replace_files(media(id), {});
    start(id);
  }
  run_for(3s);
  kill(1);
  media().erase("vote");  // so nothing confirms the end
  server(1).options.hosts = right;
  start(1);
  kill(2);
  server(2).options.hosts = right;
  start(2);
  replace_files(media(5), {});
  start(5);
  run_for(5s);
  EXPECT_TRUE(create({1, {1, 2, 3}}));
}

// As after release 0.3 has founded a lost catalogue again.
TEST_P(HostFiles, ACorrectedAddressRemovesNoGroups) {
  begin(1);
  kill_all();
  const MediaFiles groups = files_of(media(), "groups.");
  replace_files(media(), {});
  start(1);
  run_for(1s);
  kill(1);
  replace_files(media(), groups, "groups.");
  replace_files(media(), {}, "shared-log");
  server(1).options.hosts[2] = "10.0.0.9:7101";
  start(1);
  EXPECT_EQ(get(1, 2, std::string(700, 'k')), "1");

  kill(1);
  media().erase("identity");
  media().put("correcting", {});
  const MediaFiles before = files_of(media(), "groups.");
  EXPECT_FALSE(try_start(1));
  EXPECT_TRUE(files_of(media(), "groups.") == before);
}

}  // namespace
}  // namespace keel::test
