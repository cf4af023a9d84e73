// Hosts whose disks are damaged or have lost files.
#include <map>
#include <set>

#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

class GroupDamage : public HostsTest {
 protected:
  using Files = std::map<std::string, std::vector<std::byte>>;

  static std::string key_of(int write) { return fmt::format("key-{:03}", write); }
  void found_with_long_logs() {
    found(3, [](HostOptions& options) { options.log_bytes = options.segment_bytes = 1u << 20; });
    create_many(1);
  }
  void write_all(bool is_pipelined) {
    int done = 0;
    for (int write = 0; write < 100; ++write) {
      begin_add(1, 1, key_of(write), 10s, [&](const Result<std::string>& reply) { done += reply ? 1 : 0; });
      if (!is_pipelined) run_until([&] { return done > write; });
    }
    ASSERT_TRUE(run_until([&] { return done == 100; }));
    ASSERT_EQ(add(1, 1, "last"), "1");
    run_for(2s);
  }
  void flip(std::uint64_t id, int write) { ASSERT_EQ(flip_first(server(id).computer.media, key_of(write)), 1); }
  void expect_all_writes() {
    for (std::uint64_t id = 1; id <= 3; ++id)
      start(id);
    for (std::uint64_t id = 1; id <= 3; ++id) {
      for (int write = 0; write < 100; ++write)
        ASSERT_EQ(get(id, 1, key_of(write), 30s), "1") << "write " << write << " on host " << id;
    }
  }
  Files take_files(std::uint64_t id, bool of_groups) {
    Files taken;
    sim::SimMedia& media = server(id).computer.media;
    for (const std::string& name : media.files()) {
      if (name.starts_with("groups.") != of_groups || name == "identity") continue;
      taken[name] = media.contents(name);
      media.erase(name);
    }
    return taken;
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, GroupDamage, one_thread_and_three);

TEST_P(GroupDamage, EachHostRepairsAnotherEntryFromThePeers) {
  found_with_long_logs();
  write_all(false);
  kill_all();
  for (std::uint64_t id = 1; id <= 3; ++id)
    flip(id, 10 * static_cast<int>(id));
  expect_all_writes();
  kill_all();
  start(1);
  start(2);
  EXPECT_EQ(get(1, 1, key_of(10)), "1") << "the repair is durable";
}

TEST_P(GroupDamage, AHostStartsWithAnUnreadableSectorInAnyFileButItsIdentity) {
  found_with_long_logs();
  write_all(false);
  sim::SimMedia& media = server(2).computer.media;
  for (const std::string& name : media.files()) {
    SCOPED_TRACE(name);
    kill_all();
    if (name != "identity" && std::ranges::count(media.files(), name) > 0) media.set_unreadable(name, 0);
    ASSERT_NO_FATAL_FAILURE(expect_all_writes());
    run_for(5s);
  }
}

TEST_P(GroupDamage, AFlippedBitCostsOneEntryOfThoseThatWereWrittenTogether) {
  found_with_long_logs();
  write_all(true);
  kill_all();
  for (std::uint64_t id = 1; id <= 3; ++id)
    flip(id, 10 * static_cast<int>(id));
  expect_all_writes();
}

// A frame's header has 56 bytes, and the first entry of a write follows the header of its chunk.
TEST_P(GroupDamage, AFlippedBitInAHeaderCostsNoEntry) {
  found_with_long_logs();
  write_all(true);
  kill_all();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    ASSERT_EQ(flip_first(server(id).computer.media, key_of(10 * static_cast<int>(id)), 20), 1);
    ASSERT_EQ(flip_first(server(id).computer.media, "last", 56 + 20), 1);
  }
  expect_all_writes();
  EXPECT_EQ(get(1, 1, "last"), "1");
}

TEST_P(GroupDamage, TwoHostsRepairEachOtherWhileTheThirdLags) {
  found_with_long_logs();
  kill(3);
  write_all(false);
  kill_all();
  flip(1, 10);
  flip(2, 20);
  expect_all_writes();
}

TEST_P(GroupDamage, AHostWithoutOneOfItsTwoLogsIsRefusedUntilTheFilesAreBack) {
  found(3);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  ASSERT_TRUE(create({2, {1}}));
  for (const bool of_groups : {true, false}) {
    const std::string count = add(1, 2, "a");
    kill(1);
    const Files taken = take_files(1, of_groups);
    for (int starts = 0; starts < 2; ++starts) {
      const Result<void> started = try_start(1);
      ASSERT_EQ(code_of(started), ErrorCode::corrupt);
      EXPECT_THAT(started.error().message, HasSubstr("put the missing files back"));
    }
    for (const auto& [name, bytes] : taken)
      server(1).computer.media.put(name, bytes);
    start(1);
    run_for(5s);
    EXPECT_EQ(get(1, 2, "a"), count);
    EXPECT_EQ(add(1, 1, "a"), count);
  }
}

TEST_P(GroupDamage, AReplicaThatTheCatalogueDoesNotKnowIsKeptAndListed) {
  found(1);
  ASSERT_TRUE(create({1, {1}}));
  EXPECT_EQ(add(1, 1, "a"), "1");
  kill(1);
  const Files groups = take_files(1, true);
  lose_disk(1);
  start(1);
  run_for(5s);
  kill(1);
  take_files(1, true);
  server(1).computer.media.erase("shared-log");  // as under release 0.3
  for (const auto& [name, bytes] : groups)
    server(1).computer.media.put(name, bytes);
  start(1);
  for (std::uint64_t group = 2; group < 8; ++group)
    ASSERT_TRUE(create({group, {1}}));
  EXPECT_EQ(get(1, 1, "a"), "1");
  EXPECT_EQ(list(1).groups.at(0).info.id, 1u);
}

TEST_P(GroupDamage, AMistypedAddressCanBeCorrected) {
  found(3, [](HostOptions& options) {
    if (options.id == 3) options.hosts[1] = "10.0.0.9:7101";
  });
  kill(3);
  server(3).options.hosts = server(1).options.hosts;
  start(3);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  EXPECT_EQ(add(3, 1, "a"), "1");
}

}  // namespace
}  // namespace keel::test
