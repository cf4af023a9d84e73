// How keelkv starts, refuses to start, and ends.
#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

// Starts a program that must end by itself, with no standard output and one line on standard error. Returns that line.
std::string refusal(std::vector<std::string> command, int status = 1, void (*before_exec)() = [] {}) {
  ChildProcess process(std::move(command), before_exec);
  const auto ended = process.wait(in(patience));
  EXPECT_EQ(ended, std::optional(status));
  EXPECT_EQ(all_said(process.out()), "");
  const std::string said = all_said(process.err());
  EXPECT_EQ(std::ranges::count(said, '\n'), 1) << said;
  EXPECT_THAT(said, StartsWith("keelkv: "));
  return said;
}

// `command` with another value for `flag`.
std::vector<std::string> with(std::vector<std::string> command, const std::string& flag, const std::string& value) {
  const auto at = std::ranges::find(command, flag);
  if (at == command.end()) {
    command.insert(command.end(), {flag, value});
  } else {
    *(at + 1) = value;
  }
  return command;
}

TEST(KeelkvStart, SaysOneLineWhenReadyAndEndsWithStatusZero) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  const std::string line = cluster.process(0).out().text();
  EXPECT_EQ(line, "keelkv 1 ready: clients 127.0.0.1:" + std::to_string(cluster.port(0)) + ", peers " +
                      cluster.command(0)[4].substr(2) + ", data " + cluster.data(0) + "\n");
  EXPECT_EQ(cluster.stop(0), std::optional(0));
}

TEST(KeelkvStart, AFreePortIsTakenAndPrinted) {
  const KeelkvCluster cluster(1);
  ChildProcess process(with(cluster.command(0), "--listen", "127.0.0.1:0"));
  ASSERT_TRUE(process.out().wait_for([](std::string_view said) { return said.ends_with("\n"); }, in(patience)));
  const std::string line = process.out().text();
  const std::string mark = "clients 127.0.0.1:";
  const std::size_t at = line.find(mark);
  ASSERT_NE(at, std::string::npos);
  RedisClient client(static_cast<std::uint16_t>(std::stoi(line.substr(at + mark.size()))));
  const auto reply = client.call({"PING"});
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->text, "PONG");
}

TEST(KeelkvStart, DataSurvivesStopAndStart) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_EQ(cluster.client(0)->call({"SET", "k", "v"}).value_or(RedisReply{}).text, "OK");
  ASSERT_EQ(cluster.stop(0), std::optional(0));
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  EXPECT_EQ(cluster.client(0)->call({"GET", "k"}).value_or(RedisReply{}).text, "v");
}

TEST(KeelkvStart, RefusesAPortThatIsTaken) {
  KeelkvCluster cluster(1);
  KeelkvCluster other(1);
  ASSERT_TRUE(cluster.start(0));
  const std::string taken = "127.0.0.1:" + std::to_string(cluster.port(0));
  EXPECT_THAT(refusal(with(other.command(0), "--listen", taken)), HasSubstr("clients on " + taken));
  const std::string peer = cluster.command(0)[4];
  EXPECT_THAT(refusal(with(other.command(0), "--bind", peer.substr(2))), HasSubstr(peer.substr(2)));
}

TEST(KeelkvStart, RefusesADirectoryThatIsInUse) {
  KeelkvCluster cluster(1);
  const KeelkvCluster other(1);
  ASSERT_TRUE(cluster.start(0));
  EXPECT_THAT(refusal(with(other.command(0), "--data", cluster.data(0))), HasSubstr(cluster.data(0)));
}

TEST(KeelkvStart, RefusesADirectoryOfAnotherNodeOrCluster) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());  // until the founding, the name and the members may be corrected
  ASSERT_EQ(cluster.stop(0), std::optional(0));
  const auto command = cluster.command(0);
  EXPECT_THAT(refusal(with(command, "--name", "other")), HasSubstr(cluster.data(0)));
  const ReservedPort unused;
  const std::string members = command[4] + ",2=127.0.0.1:" + std::to_string(unused.number());
  EXPECT_THAT(refusal(with(command, "--cluster", members)), HasSubstr(cluster.data(0)));
  ASSERT_TRUE(cluster.start(0));  // its data is intact
}

TEST(KeelkvStart, RefusesADirectoryOfAnotherNode) {
  KeelkvCluster cluster(2);
  ASSERT_TRUE(cluster.start_all());
  ASSERT_EQ(cluster.stop(0), std::optional(0));
  EXPECT_THAT(refusal(with(cluster.command(1), "--data", cluster.data(0))),
              AllOf(HasSubstr(cluster.data(0)), HasSubstr("belongs to node 1, not to node 2")));
}

// hazard: H30 (a node that lost its disk must not vote under its old id before it has joined again); scenario: D-07
TEST(KeelkvStart, ANodeThatLostItsDiskTakesItsOwnPlaceAgain) {
  KeelkvCluster cluster(3);
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_TRUE(cluster.await_acquaintance());
  ASSERT_EQ(cluster.client(0)->call({"SET", "k", "v"}).value_or(RedisReply{}).text, "OK");
  ASSERT_EQ(cluster.stop(2), std::optional(0));
  std::filesystem::remove_all(cluster.data(2));
  ASSERT_TRUE(cluster.start(2));
  ASSERT_TRUE(says(cluster.process(2), "node 3 has joined the cluster and has a vote"));
  ASSERT_TRUE(cluster.await_same_state());
  ASSERT_EQ(cluster.stop(0), std::optional(0));
  ASSERT_TRUE(cluster.await_same_state()) << "nodes 2 and 3 are a majority";
  EXPECT_EQ(cluster.client(2)->call({"GET", "k"}).value_or(RedisReply{}).text, "v");
}

TEST(KeelkvStart, ASecondProcessWithTheSameIdIsToldSo) {
  KeelkvCluster cluster(3);
  const KeelkvCluster elsewhere(1);
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_TRUE(cluster.await_acquaintance());
  auto command = with(cluster.command(2), "--data", elsewhere.data(0));
  command = with(with(command, "--listen", "127.0.0.1:0"), "--bind", elsewhere.command(0)[4].substr(2));
  ChildProcess second(command);
  EXPECT_TRUE(says(second, "node 3 is already connected"));
  EXPECT_TRUE(cluster.client(2)->call({"PING"})) << "the first process keeps running";
}

// hazard: H30 (the empty node and one member are no majority). The node keeps running until it can join.
TEST(KeelkvStart, ANodeThatLostItsDiskWaitsForAMajorityOfTheOthers) {
  KeelkvCluster cluster(3);
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_TRUE(cluster.await_acquaintance());
  ASSERT_TRUE(cluster.await_same_state());
  ASSERT_EQ(cluster.stop(1), std::optional(0));
  ASSERT_EQ(cluster.stop(2), std::optional(0));
  std::filesystem::remove_all(cluster.data(2));
  ASSERT_TRUE(cluster.start(2));
  ASSERT_TRUE(says(cluster.process(2), "waits for its cluster to elect a leader"));
  EXPECT_NE(cluster.client(0)->call({"SET", "k", "v"}).value_or(RedisReply{}).text, "OK");
  ASSERT_TRUE(cluster.client(2)->call({"PING"}));
  ASSERT_TRUE(cluster.start(1));
  EXPECT_TRUE(says(cluster.process(2), "node 3 has joined the cluster and has a vote"));
  EXPECT_TRUE(cluster.await_same_state());
}

// scenario: D-07 (an operator who knows that nothing is lost can readmit such a node)
TEST(KeelkvStart, PeersThatForgetANodeLetItInWithANewDirectory) {
  KeelkvCluster cluster(3);
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_EQ(cluster.client(0)->call({"SET", "k", "v"}).value_or(RedisReply{}).text, "OK");
  ASSERT_TRUE(cluster.await_same_state());
  for (std::size_t node = 0; node < 3; ++node)
    ASSERT_EQ(cluster.stop(node), std::optional(0));
  std::filesystem::remove_all(cluster.data(2));
  ASSERT_TRUE(cluster.start(0, [] {}, {"--forget", "3"}));
  ASSERT_TRUE(cluster.start(1, [] {}, {"--forget", "3"}));
  EXPECT_TRUE(says(cluster.process(0), "node 3 is forgotten"));
  ASSERT_TRUE(cluster.start(2));
  ASSERT_TRUE(cluster.await_same_state());
  const auto value = cluster.client(2)->call({"KEEL", "GET", "k"});
  ASSERT_TRUE(value && value->items.size() == 2);
  EXPECT_EQ(value->items[1].text, "v");
}

// The directory exists and has been used before, but the log is missing. scenario: D-07
TEST(KeelkvStart, RefusesADirectoryWhoseLogIsGone) {
  KeelkvCluster cluster(2);
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_EQ(cluster.stop(0), std::optional(0));
  for (const auto& file : std::filesystem::directory_iterator(cluster.data(0))) {
    const std::string name = file.path().filename().string();
    if (name != "identity" && name != "notes") std::filesystem::remove(file.path());
  }
  EXPECT_THAT(refusal(cluster.command(0), 74), AllOf(HasSubstr(cluster.data(0)), HasSubstr("the log is missing")));
}

TEST(KeelkvStart, RefusesADirectoryThatCannotBeMade) {
  const KeelkvCluster cluster(1);
  EXPECT_THAT(refusal(with(cluster.command(0), "--data", "/proc/keelkv/data")), HasSubstr("/proc/keelkv"));
}

// A new volume has this directory at its root.
TEST(KeelkvStart, TakesTheRootOfANewVolume) {
  KeelkvCluster cluster(1);
  std::filesystem::create_directories(cluster.data(0) + "/lost+found");
  ASSERT_TRUE(cluster.start(0));
  EXPECT_EQ(cluster.stop(0), std::optional(0));
  ASSERT_TRUE(cluster.start(0));
}

// Behind NAT or in a container, the advertised address does not belong to this machine (here: a documentation address).
TEST(KeelkvStart, ListensForPeersWhereItIsTold) {
  const KeelkvCluster cluster(1);
  const std::string here = cluster.command(0)[4].substr(2);
  const auto command = with(cluster.command(0), "--cluster", "1=192.0.2.1:7101");
  EXPECT_THAT(refusal(command), AllOf(HasSubstr("192.0.2.1:7101"), HasSubstr("--bind")));
  ChildProcess process(with(command, "--bind", here));
  ASSERT_TRUE(process.out().wait_for([](std::string_view said) { return said.ends_with("\n"); }, in(patience)));
  EXPECT_THAT(process.out().text(), HasSubstr("peers " + here));
  process.kill(SIGTERM);
  EXPECT_EQ(process.wait(in(patience)), std::optional(0));
}

TEST(KeelkvStart, WaitsForItsNameAndCanBeStoppedMeanwhile) {
  const KeelkvCluster cluster(1);
  ChildProcess process(with(cluster.command(0), "--cluster", "1=keelkv-1.invalid:7101"));
  ASSERT_TRUE(says(process, "'keelkv-1.invalid' has no address"));
  process.kill(SIGTERM);
  EXPECT_EQ(process.wait(in(patience)), std::optional(0));
  EXPECT_FALSE(std::filesystem::exists(cluster.data(0)));
}

TEST(KeelkvStart, AHangUpDoesNotEndIt) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  cluster.process(0).kill(SIGHUP);
  ASSERT_TRUE(cluster.client(0)->call({"PING"}));
  EXPECT_EQ(cluster.stop(0), std::optional(0));
}

template <rlim_t Limit>
void allow_files() {
  const rlimit few{.rlim_cur = Limit, .rlim_max = Limit};
  ::setrlimit(RLIMIT_NOFILE, &few);
}

// Idle client connections must not use up the descriptor that the log needs for its next segment.
TEST(KeelkvStart, IdleClientsLeaveTheLogItsFiles) {
  KeelkvCluster cluster(1, {"--segment-size", "64kb", "--max-log-bytes", "8mb"});
  ASSERT_TRUE(cluster.start(0, allow_files<596>));
  EXPECT_TRUE(says(cluster.process(0), "max-clients is 422 instead of 10000"));
  ASSERT_TRUE(cluster.await_leader());
  const auto writer = cluster.client(0);
  ASSERT_TRUE(writer->connect());
  std::vector<std::unique_ptr<RedisClient>> idle;
  for (int i = 0; i < 600; ++i) {
    idle.push_back(cluster.client(0));
    ASSERT_TRUE(idle.back()->connect());
  }
  for (int i = 0; i < 100; ++i) {  // thirty segments
    const auto reply = writer->call({"SET", "k", std::string(20'000, 'v')});
    ASSERT_TRUE(reply && reply->text == "OK") << i;
  }
  EXPECT_EQ(cluster.stop(0), std::optional(0));
}

TEST(KeelkvStart, RefusesToStartWithoutFilesForClients) {
  const KeelkvCluster cluster(1);
  EXPECT_THAT(refusal(cluster.command(0), 1, allow_files<100>), HasSubstr("the limit of 100 open files is too low"));
}

TEST(KeelkvStart, StartsFromAFileOfSettings) {
  const KeelkvCluster cluster(1);
  const auto command = cluster.command(0);
  const std::string path = cluster.data(0) + ".toml";
  const auto write = [&](const std::string& more) {
    std::ofstream(path) << "id = 1\ncluster = \"" << command[4] << "\"\nlisten = \"" << command[6] << "\"\ndata = \""
                        << cluster.data(0) << "\"\nsegment-size = \"4kb\"\nmax-log-bytes = \"1mb\"\n"
                        << more;
  };
  write("max-clients = \"many\"\n");
  EXPECT_THAT(refusal({KEEL_APP_KEELKV, "--config", path}, 2),
              HasSubstr(path + ":7: max-clients 'many': expected an integer from 1 to 1000000"));
  EXPECT_FALSE(std::filesystem::exists(cluster.data(0)));
  write("max-clients = 17\n");
  ChildProcess process({KEEL_APP_KEELKV, "--config", path});
  ASSERT_TRUE(process.out().wait_for([](std::string_view said) { return said.ends_with("\n"); }, in(patience)));
  const auto reply = cluster.client(0)->call({"CONFIG", "GET", "max-clients"});
  ASSERT_TRUE(reply && reply->items.size() == 2);
  EXPECT_EQ(reply->items[1].text, "17");
  process.kill(SIGTERM);
  EXPECT_EQ(process.wait(in(patience)), std::optional(0));
}

TEST(KeelkvStart, RefusesBadFlags) {
  const KeelkvCluster cluster(1);
  EXPECT_THAT(refusal({KEEL_APP_KEELKV}, 2), HasSubstr("required"));
  EXPECT_THAT(refusal(with(cluster.command(0), "--colour", "red"), 2), HasSubstr("--colour"));
  EXPECT_THAT(refusal(with(cluster.command(0), "--election-timeout", "1ms"), 2), HasSubstr("--election-timeout '1ms'"));
}

// The names that follow `mark` in `text`.
std::set<std::string> names_after(const std::string& text, const std::string& mark) {
  std::set<std::string> names;
  for (std::size_t at = text.find(mark); at != std::string::npos; at = text.find(mark, at + 1)) {
    const std::size_t begin = at + mark.size();
    names.insert(text.substr(begin, text.find_first_not_of("abcdefghijklmnopqrstuvwxyz-", begin) - begin));
  }
  return names;
}

TEST(KeelkvStart, HelpListsTheFlagsThatAreDocumented) {
  const Ended ended = run({KEEL_APP_KEELKV, "--help"});
  EXPECT_EQ(ended.status, std::optional(0));
  std::ifstream file(KEEL_SOURCE_DIR "/docs/reference/keelkv.md");
  auto documented = names_after({std::istreambuf_iterator<char>(file), {}}, "\n| `--");
  documented.insert({"help", "version"});
  EXPECT_EQ(names_after(ended.out, "--"), documented);
}

}  // namespace
}  // namespace keel::test
