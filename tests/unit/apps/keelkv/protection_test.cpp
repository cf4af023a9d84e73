// Which clients are refused or closed, and why.
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server_fixture.hpp"

namespace keelkv {
namespace {

using testing::StartsWith;

using Protection = KvServerTest;

TEST_F(Protection, AWebPageCannotWrite) {
  const auto post = connect();
  post->send("POST / HTTP/1.1\r\nHost: 127.0.0.1:6401\r\n\r\nSET k v\r\n");
  EXPECT_TRUE(post->is_closed());
  const auto put = connect();
  put->send("PUT / HTTP/1.1\r\nHost: 127.0.0.1:6401\r\n\r\nSET k v\r\n");
  while (!put->is_closed()) {
  }
  EXPECT_TRUE(replica_.writes.empty());
  EXPECT_EQ(server_->counters().protocol_errors, 2u);
}

TEST_F(Protection, WithoutAPasswordOnlyThisMachineIsServed) {
  const auto refusal = [&](const char* address) { return std::string(server_->refusal_of({address})); };
  for (const char* const here : {"127.0.0.1", "127.1.2.3", "::1", "::ffff:127.0.0.1"})
    EXPECT_EQ(refusal(here), "") << here;
  for (const char* const outside : {"10.0.0.1", "2001:db8::1", "::ffff:10.0.0.1"})
    EXPECT_THAT(refusal(outside), StartsWith("-DENIED Redis is running in protected mode")) << outside;
  settings_.password = "secret";
  EXPECT_EQ(refusal("10.0.0.1"), "");
  settings_.password.clear();
  const auto client = connect();
  client->send("CONFIG SET protected-mode no\r\nCONFIG GET protected-mode\r\n");
  ASSERT_TRUE(run_until([&] { return !replica_.reads.empty(); }));
  replica_.confirm();
  client->expect("+OK\r\n*2\r\n$14\r\nprotected-mode\r\n$2\r\nno\r\n");
  EXPECT_EQ(refusal("10.0.0.1"), "");
}

// /proc/net/tcp shows each socket's active timer (02: keepalive) and when it expires, in hundredths of a second.
TEST_F(Protection, ASilentClientIsAskedAfterFiveMinutes) {
  const auto client = connect();
  ASSERT_TRUE(run_until([&] { return !server_->connections().empty(); }));
  char local[8];
  std::snprintf(local, sizeof(local), ":%04X", server_->address().port);
  std::ifstream sockets("/proc/net/tcp");
  int found = 0;
  for (std::string line; std::getline(sockets, line);) {
    std::istringstream words(line);
    std::string number, from, to, state, queues, timer;
    words >> number >> from >> to >> state >> queues >> timer;
    if (!from.ends_with(local) || state != "01") continue;
    ++found;
    const unsigned long left = std::stoul(timer.substr(3), nullptr, 16);
    EXPECT_TRUE(timer.starts_with("02:")) << timer;
    EXPECT_LE(left, 30'000u);
    EXPECT_GT(left, 20'000u);
  }
  EXPECT_EQ(found, 1);
}

// Redis's own tests set these before almost every test.
TEST_F(Protection, SettingsOfRedisThatChangeNoAnswerAreTaken) {
  const auto client = connect();
  client->send(
      "CONFIG SET hash-max-listpack-entries 5 list-max-ziplist-size 10 maxclients 50\r\n"
      "CONFIG GET hash-max-listpack-entries\r\nCONFIG SET appendonly yes\r\nCONFIG SET maxmemory-policy "
      "allkeys-lru\r\n");
  client->expect(
      "+OK\r\n*2\r\n$25\r\nhash-max-listpack-entries\r\n$3\r\n128\r\n+OK\r\n"
      "-ERR CONFIG SET failed (possibly related to argument 'maxmemory-policy') - can't set immutable config\r\n");
  EXPECT_EQ(settings_.max_clients, 50u);
}

}  // namespace
}  // namespace keelkv
