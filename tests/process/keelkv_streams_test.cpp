// A consumer group on real keelkv processes.
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

// Repeats a command that is safe to repeat until it gets a reply that is not an error.
RedisReply settled_reply(RedisClient& client, const std::vector<std::string>& command) {
  const SteadyTime late = in(patience);
  std::optional<RedisReply> reply;
  do {
    reply = client.call(command);
  } while ((!reply || reply->is_error()) && std::chrono::steady_clock::now() < late);
  return reply.value_or(RedisReply());
}

TEST(KeelkvStreams, AnotherWorkerTakesOverAfterAFailoverAndASnapshot) {
  KeelkvCluster cluster(3);
  ASSERT_TRUE(cluster.start_all());
  const auto leader = cluster.await_leader();
  ASSERT_TRUE(leader);
  const auto first = cluster.client(*leader);
  const std::string id = settled_reply(*first, {"XADD", "jobs", "MAXLEN", "1", "*", "job", "a"}).text;
  ASSERT_EQ(settled_reply(*first, {"XGROUP", "CREATE", "jobs", "workers", "0"}).text, "OK");
  settled_reply(*first, {"XREADGROUP", "GROUP", "workers", "ann", "STREAMS", "jobs", ">"});
  EXPECT_EQ(settled_reply(*first, {"WAIT", "2", "0"}).integer, 1);
  ASSERT_EQ(settled_reply(*first, {"SAVE"}).text, "OK");

  // Nobody writes, so only the node's clock can make the entry idle.
  const auto second = cluster.client((*leader + 1) % 3);
  const SteadyTime late = in(patience);
  while (settled_reply(*second, {"XPENDING", "jobs", "workers", "IDLE", "200", "-", "+", "1"}).items.empty())
    ASSERT_LT(std::chrono::steady_clock::now(), late);

  cluster.kill(*leader);
  const RedisReply claimed = settled_reply(*second, {"XAUTOCLAIM", "jobs", "workers", "bob", "0", "0", "JUSTID"});
  ASSERT_EQ(claimed.items.size(), 3u) << claimed.text;
  ASSERT_EQ(claimed.items[1].items.size(), 1u);
  EXPECT_EQ(claimed.items[1].items[0].text, id);
  ASSERT_TRUE(cluster.start(*leader));
  EXPECT_TRUE(cluster.await_same_state());
}

}  // namespace
}  // namespace keel::test
