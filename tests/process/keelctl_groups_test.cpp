// keelctl with hosts of many groups, which run in this process.
#include "keelctl_groups.hpp"

#include <fstream>

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

TEST_F(KeelctlGroups, CreatesMovesBacksUpImportsShowsAndRemovesThem) {
  const std::string file = folder_.path() / "backup";
  ASSERT_EQ(tool({"groups", "create", "7", "--voters", "1, 2", "--data", "a\x1b[2J"}), "0 done: created group 7\n");
  ASSERT_TRUE(hosts_[0].group(7)->submit("a", patient_).get());
  EXPECT_THAT(tool({"groups", "move", "7", "--from", "1", "--to", "3", "--timeout", "2 min"}), StartsWith("0 done"));
  EXPECT_THAT(tool({"groups", "move", "8", "--from", "1", "--to", "3"}),
              AllOf(StartsWith("2"), HasSubstr("no group 8")));
  EXPECT_THAT(tool({"backup", file, "--local"}), AllOf(StartsWith("2"), HasSubstr("--group")));
  EXPECT_THAT(tool({"backup", file, "--group", "6"}), AllOf(StartsWith("2"), HasSubstr("has group 6")));
  EXPECT_THAT(tool({"backup", file, "--group", "7"}), AllOf(StartsWith("0"), HasSubstr("backup of group 7")));
  EXPECT_THAT(tool({"groups", "import", "8", file, "--host", "1", "--voters", "1,2,3"}), StartsWith("0 done"));
  EXPECT_EQ(hosts_[0].group(8)->submit("a", patient_).get().value().reply, "2");
  EXPECT_THAT(tool({"groups", "--all"}), AllOf(testing::ContainsRegex("7  2,3 .*8  1,2,3"), Not(HasSubstr("\x1b"))));
  EXPECT_THAT(tool({"verify", "--group", "8"}), AllOf(StartsWith("0"), Not(HasSubstr("catalogue"))));
  EXPECT_THAT(tool({"snapshot", "save"}), AllOf(StartsWith("2"), HasSubstr("--group")));
  EXPECT_THAT(tool({"snapshot", "save", "--group", "7"}),
              AllOf(StartsWith("0 node 2 has a snapshot"), HasSubstr("node 3 has"), Not(HasSubstr("node 1"))));
  EXPECT_THAT(tool({"verify"}), HasSubstr("their catalogue"));
  EXPECT_THAT(tool({"status", "--can-stop", "3"}), StartsWith("1 node 3 must not"));
  EXPECT_THAT(tool({"groups", "--json"}), HasSubstr(R"({"host":3,"in_cluster":2,"here":2)"));
  EXPECT_THAT(tool({"remove", "3"}), AllOf(StartsWith("2"), HasSubstr("move them away")));
  EXPECT_THAT(tool({"groups", "drain", "3"}), StartsWith("0 done"));
  hosts_[2].close();
  EXPECT_THAT(await({"groups"}, "group 8"), AllOf(StartsWith("1 2 groups"), HasSubstr("worst groups:")));
  EXPECT_THAT(tool({"groups", "remove", "7"}), StartsWith("0 done"));
}

TEST_F(KeelctlGroups, BacksUpTheWholeLogOfTheMostCompleteReplicaAfterARestartWithoutAMajority) {
  const std::string file = folder_.path() / "backup";
  ASSERT_TRUE(hosts_[0].create_group({7, {1, 2, 3}}).get());
  ASSERT_TRUE(hosts_[0].group(7)->submit("a", patient_).get());
  hosts_[0].close();
  ASSERT_TRUE(hosts_[1].group(7)->read<Counters>([](const Counters&) {}, {.timeout = patience}).get());
  ASSERT_EQ(hosts_[1].group(7)->submit("a", patient_).get().value().reply, "2");
  hosts_.clear();
  admin_.clear();
  options_.election_timeout = std::chrono::seconds(50);  // so the two do not bring each other up to date
  open(1);
  EXPECT_THAT(tool({"groups", "--all"}), AllOf(StartsWith("1"), HasSubstr("7  1,2,3"), HasSubstr("may be old")));
  open(2);
  EXPECT_THAT(tool({"backup", file, "--whole-log", "--last-index", "9"}), AllOf(StartsWith("2"), HasSubstr("--group")));
  ASSERT_THAT(tool({"backup", file, "--group", "7", "--whole-log"}), StartsWith("0"));

  hosts_.clear();
  options_.hosts.erase(std::next(options_.hosts.begin()), options_.hosts.end());
  options_.election_timeout = std::chrono::seconds(1);
  std::filesystem::remove_all(folder_.path() / "1");
  open(1);
  ASSERT_TRUE(hosts_[0].import_group({7, {1}}, file).get());
  EXPECT_EQ(hosts_[0].group(7)->submit("a", patient_).get().value().reply, "3");
}

TEST_F(KeelctlGroups, SalvagesTheGroupsOfALastSurvivorThatCannotStart) {
  const std::string old = folder_.path() / "old";
  const std::string file = folder_.path() / "backup";
  ASSERT_TRUE(hosts_[0].create_group({7, {1, 2, 3}, "a-m"}).get());
  ASSERT_TRUE(hosts_[0].group(7)->submit("a", patient_).get());
  ASSERT_TRUE(hosts_[0].create_group({8, {1}}).get());  // the first host has written both
  EXPECT_THAT(offline({"log", "groups", folder_.path() / "1"}), AllOf(StartsWith("2"), HasSubstr("is running")));
  hosts_.clear();
  admin_.clear();
  std::filesystem::rename(folder_.path() / "1", old);
  EXPECT_THAT(offline({"log", "verify", old}), AllOf(StartsWith("0"), HasSubstr("2 groups found: no damage")));
  std::fstream(old + "/groups.log-00000001") << std::string(4096, '\0');
  std::filesystem::remove(old + "/groups.notes");
  EXPECT_THAT(offline({"log", "verify", old}),
              AllOf(StartsWith("1"), HasSubstr("is missing"), HasSubstr("group 7: "), Not(HasSubstr("no damage"))));
  EXPECT_THAT(offline({"log", "groups", old}), AllOf(StartsWith("1"), HasSubstr("a-m"), HasSubstr("cannot start")));
  EXPECT_THAT(offline({"recover", old}), AllOf(HasSubstr("log salvage"), Not(HasSubstr("start it"))));
  for (const std::string& taken : {old, old + "/new", (folder_.path() / "2").string()})
    EXPECT_THAT(offline({"log", "salvage", old, taken}), StartsWith("2"));

  ASSERT_THAT(offline({"log", "salvage", old, folder_.path() / "1"}), StartsWith("0"));
  open(1);
  ASSERT_THAT(tool({"backup", file, "--group", "7", "--whole-log"}), StartsWith("0"));
  ASSERT_TRUE(hosts_[0].import_group({9, {1}}, file).get());
  EXPECT_EQ(hosts_[0].group(9)->submit("a", patient_).get().value().reply, "2");
}

TEST_F(KeelctlGroups, TakesAnotherHostsLogIfTheFirstIsDamaged) {
  ASSERT_TRUE(hosts_[0].create_group({7, {1, 2, 3}}).get());
  ASSERT_TRUE(hosts_[0].group(7)->submit("damaged-key" + std::string(5000, 'x'), patient_).get());
  ASSERT_TRUE(
      hosts_[0].group(7)->submit(std::string(300'000, 'a'), patient_).get());  // so its block is never written again
  ASSERT_TRUE(hosts_[1].group(7)->read<Counters>([](const Counters&) {}, {.timeout = patience}).get());
  ASSERT_TRUE(hosts_[0].create_group({8, {1}}).get());  // the first host has written both
  for (const auto& file : std::filesystem::directory_iterator(folder_.path() / "1")) {
    std::fstream stream(file.path(), std::ios::in | std::ios::out | std::ios::binary);
    const std::size_t place = std::string(std::istreambuf_iterator<char>(stream), {}).find("damaged-key");
    if (place == std::string::npos) continue;
    for (const std::size_t at : {place, place + 4096})  // more than parity can restore
      stream.seekp(static_cast<std::streamoff>(at)).put('D');
  }
  const std::vector<std::string> words{"backup", folder_.path() / "backup", "--group", "7", "--whole-log"};
  const std::string all = std::exchange(admin_, hosts_[0].admin_address());
  EXPECT_THAT(tool(words), AllOf(StartsWith("1"), HasSubstr("--last-index")));
  admin_ = all;
  EXPECT_THAT(await(words, "backup of group 7"), StartsWith("0"));
}

TEST_F(KeelctlGroups, NoHostCanStopWhileGroupsCannotServeOnAnother) {
  ASSERT_TRUE(hosts_[0].create_group({7, {1, 2, 3}}).get());
  EXPECT_THAT(await({"status", "--can-stop", "2"}, "can be"), StartsWith("0"));
  hosts_[0].close();
  options_.make_machine = [](const GroupInfo&) { return nullptr; };
  open(1);
  EXPECT_THAT(await({"status", "--can-stop", "2"}, "cannot serve on host 1"),
              AllOf(StartsWith("1"), HasSubstr("on host 1")));
  EXPECT_THAT(await({"status", "--can-stop", "1"}, "can be"), StartsWith("0"));
  EXPECT_THAT(await({"status"}, "one at a time: 1\n"), HasSubstr("one at a time: 1\n"));
}

TEST_F(KeelctlGroups, TheListOfAllGroupsWarnsOfUnavailableReplicasOnAnotherHost) {
  ASSERT_TRUE(hosts_[0].create_group({7, {1, 2, 3}}).get());
  hosts_[2].close();
  options_.make_machine = [](const GroupInfo&) { return nullptr; };
  open(3);
  const std::string warning = "1 groups are unavailable on host 3";
  EXPECT_THAT(await({"groups", "--all"}, warning), AllOf(HasSubstr("7  1,2,3"), HasSubstr(warning)));
  EXPECT_THAT(tool({"groups", "--all", "--json"}), Not(HasSubstr(warning)));
}

TEST_F(KeelctlGroups, VerifySaysThatWholeGroupsMayBeLostWithAFile) {
  const std::string directory = folder_.path() / "1";
  ASSERT_TRUE(hosts_[0].create_group({7, {1}}).get());
  ASSERT_TRUE(hosts_[0].group(7)->submit("a", patient_).get());
  ASSERT_TRUE(hosts_[0].create_group({8, {1}}).get());
  for (char key = 'a'; key < 'i'; ++key)
    ASSERT_TRUE(hosts_[0].group(8)->submit(std::string(200'000, key), patient_).get());
  hosts_.clear();
  std::filesystem::rename(directory + "/log-00000001", folder_.path() / "aside");
  EXPECT_THAT(offline({"log", "verify", directory}), AllOf(StartsWith("1"), HasSubstr("log salvage")));
  std::filesystem::rename(folder_.path() / "aside", directory + "/log-00000001");
  ASSERT_TRUE(std::filesystem::remove(directory + "/groups.log-00000001"));
  EXPECT_THAT(offline({"log", "verify", directory}),
              AllOf(StartsWith("1"), HasSubstr("lost, with any group that had all its changes there")));
}

TEST_F(KeelctlGroups, ListsTheLeadersOfGroupsOnOtherHosts) {
  ASSERT_TRUE(hosts_[0].create_group({7, {3}}).get());
  EXPECT_THAT(await({"groups", "--all"}, " 3  \n"), testing::ContainsRegex("7  3 +3"));
}

TEST_F(KeelctlGroups, MarksAGroupThatIsBeingChanged) {
  ASSERT_TRUE(hosts_[0].create_group({7, {1, 2}}).get());
  hosts_[2].close();
  (void)hosts_[0].move_group(7, {2, 3});
  EXPECT_THAT(await({"groups", "--all"}, "1,3*"), HasSubstr("7  1,3*"));
}

}  // namespace
}  // namespace keel::test
