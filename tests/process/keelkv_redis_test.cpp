// Redis's own tools, connected to a leader and to a follower.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;
using testing::Not;

class KeelkvRedis : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.start_all());
    const auto leader = cluster_.await_leader();
    ASSERT_TRUE(leader);
    leader_ = *leader;
    follower_ = (*leader + 1) % 3;
  }
  std::string cli(std::size_t node, std::vector<std::string> words) {
    words.insert(words.begin(), {"redis-cli", "-p", std::to_string(cluster_.port(node))});
    const Ended ended = run(std::move(words));
    EXPECT_EQ(ended.status, std::optional(0)) << ended.err;
    return ended.out;
  }

  KeelkvCluster cluster_{3};
  std::size_t leader_ = 0;
  std::size_t follower_ = 0;
};

TEST_F(KeelkvRedis, CliOnLeaderAndFollower) {
  EXPECT_EQ(cli(follower_, {"SET", "k", "from the follower"}), "OK\n");
  EXPECT_EQ(cli(leader_, {"GET", "k"}), "from the follower\n");
  EXPECT_EQ(cli(leader_, {"APPEND", "k", "!"}), "18\n");
  EXPECT_EQ(cli(follower_, {"GET", "k"}), "from the follower!\n");
  EXPECT_EQ(cli(follower_, {"-3", "MGET", "k", "nothing"}), "from the follower!\n\n");
  EXPECT_EQ(cli(leader_, {"-3", "INCR", "n"}), "1\n");
  EXPECT_EQ(cli(leader_, {"DEL", "n", "k"}), "2\n");
  EXPECT_EQ(cli(follower_, {"DBSIZE"}), "0\n");
  EXPECT_THAT(cli(follower_, {"INFO", "raft"}), HasSubstr("raft_role:follower"));
  EXPECT_THAT(cli(leader_, {"INFO", "raft"}), HasSubstr("raft_role:leader"));
  EXPECT_THAT(cli(leader_, {"COMMAND", "DOCS", "set"}), HasSubstr("Sets a key's value"));
}

TEST_F(KeelkvRedis, BenchmarkOnLeaderAndFollower) {
  for (const std::size_t node : {leader_, follower_}) {
    const Ended ended = run({"redis-benchmark", "-p", std::to_string(cluster_.port(node)), "-t", "set,get,incr", "-P",
                             "16", "-n", "20000", "-q", "--csv"});
    EXPECT_EQ(ended.status, std::optional(0));
    EXPECT_EQ(ended.err, "");
    for (const char* test : {"\"SET\"", "\"GET\"", "\"INCR\""})
      EXPECT_THAT(ended.out, HasSubstr(test));
    EXPECT_THAT(ended.out, Not(HasSubstr("WARNING")));
    EXPECT_THAT(ended.out, Not(HasSubstr("rror")));
  }
  EXPECT_EQ(cli(leader_, {"GET", "counter:__rand_int__"}), "40000\n");
  EXPECT_TRUE(cluster_.await_same_state());
}

// All default tests of redis-benchmark.
TEST_F(KeelkvRedis, BenchmarkOfAllTypes) {
  const Ended ended =
      run({"redis-benchmark", "-p", std::to_string(cluster_.port(leader_)), "-P", "16", "-n", "2000", "-q", "--csv"});
  EXPECT_EQ(ended.status, std::optional(0));
  EXPECT_EQ(ended.err, "");
  for (const char* test :
       {"\"LPUSH\"", "\"RPOP\"", "\"SADD\"", "\"HSET\"", "\"SPOP\"", "\"ZADD\"", "\"ZPOPMIN\"", "LRANGE_600", "MSET"})
    EXPECT_THAT(ended.out, HasSubstr(test));
  EXPECT_THAT(ended.out, Not(HasSubstr("rror")));
  EXPECT_TRUE(cluster_.await_same_state());
}

// A founding needs all nodes.
void found_and_stop(KeelkvCluster& cluster) {
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_TRUE(cluster.await_same_state());
  for (std::size_t node = 0; node < cluster.size(); ++node)
    ASSERT_EQ(cluster.stop(node), std::optional(0));
}

// Plain Redis clients do not repeat commands.
TEST(KeelkvElection, CommandsWaitForALeader) {
  KeelkvCluster cluster(3);
  ASSERT_NO_FATAL_FAILURE(found_and_stop(cluster));
  ASSERT_TRUE(cluster.start(0));
  const auto cli = [&](const char* command) {
    return ChildProcess({"redis-cli", "-p", std::to_string(cluster.port(0)), command, "k", "v"});
  };
  ChildProcess write = cli("SETNX");
  ChildProcess read = cli("EXISTS");
  ASSERT_TRUE(cluster.start(1));
  EXPECT_EQ(write.wait(in(patience)), std::optional(0));
  EXPECT_EQ(all_said(write.out()), "1\n");
  EXPECT_EQ(read.wait(in(patience)), std::optional(0));
  EXPECT_THAT(all_said(read.out()), testing::AnyOf("0\n", "1\n"));
}

TEST(KeelkvElection, WithoutAMajorityTheyFailAfterCommandTimeout) {
  KeelkvCluster cluster(3, {"--command-timeout", "300ms"});
  ASSERT_NO_FATAL_FAILURE(found_and_stop(cluster));
  ASSERT_TRUE(cluster.start(0));
  const Ended ended = run({"redis-cli", "-p", std::to_string(cluster.port(0)), "SET", "k", "v"});
  EXPECT_THAT(ended.out,
              HasSubstr("CLUSTERDOWN no leader known; nothing was written, try again (cannot reach node 2 at"));
}

// A key that is set through one node can be read through the other, and expires on both.
TEST_F(KeelkvRedis, TypesExpiryAndTransactions) {
  EXPECT_EQ(cli(follower_, {"HSET", "h", "a", "1", "b", "2"}), "2\n");
  EXPECT_EQ(cli(leader_, {"HGETALL", "h"}), "a\n1\nb\n2\n");
  EXPECT_EQ(cli(follower_, {"ZADD", "z", "1.5", "m"}), "1\n");
  EXPECT_EQ(cli(leader_, {"-3", "ZRANGE", "z", "0", "-1", "WITHSCORES"}), "m\n1.5\n");
  EXPECT_EQ(cli(leader_, {"SET", "k", "v", "PX", "50"}), "OK\n");
  const SteadyTime late = in(patience);
  while (cli(follower_, {"GET", "k"}) != "\n")
    ASSERT_LT(std::chrono::steady_clock::now(), late);
  EXPECT_EQ(cli(leader_, {"EXISTS", "k"}), "0\n");
  EXPECT_EQ(cli(leader_, {"SET", "k", "v", "NX", "GET"}), "\n");
  const Ended ended = run({"sh", "-c",
                           "printf 'WATCH k\\nMULTI\\nGET k\\nINCR n\\nEXEC\\n' | redis-cli -p " +
                               std::to_string(cluster_.port(follower_))});
  EXPECT_EQ(ended.status, std::optional(0));
  EXPECT_EQ(ended.out, "OK\nOK\nQUEUED\nQUEUED\nv\n1\n");
  EXPECT_TRUE(cluster_.await_same_state());
}

}  // namespace
}  // namespace keel::test
