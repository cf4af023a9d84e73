// Which clients are refused or closed, and why.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server_fixture.hpp"

namespace keelkv {
namespace {

using testing::StartsWith;

using Protection = KvServerTest;

// The descriptor of this process whose other end has that address, or -1.
int socket_connected_to(const std::string& address) {
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    const int descriptor = std::stoi(entry.path().filename().string());
    boost::asio::ip::tcp::endpoint peer;
    auto size = static_cast<socklen_t>(peer.capacity());
    if (::getpeername(descriptor, peer.data(), &size) != 0 || peer.data()->sa_family != AF_INET) continue;
    if (peer.address().to_string() + ":" + std::to_string(peer.port()) == address) return descriptor;
  }
  return -1;
}

int option_of(int socket, int level, int option) {
  int value = 0;
  socklen_t size = sizeof value;
  EXPECT_EQ(::getsockopt(socket, level, option, &value, &size), 0) << "descriptor " << socket;
  return value;
}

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

TEST_F(Protection, ASilentClientIsAskedAfterFiveMinutes) {
  const auto client = connect();
  ASSERT_TRUE(run_until([&] { return !server_->connections().empty(); }));
  const int accepted = socket_connected_to(client->address());
  EXPECT_EQ(option_of(accepted, SOL_SOCKET, SO_KEEPALIVE), 1);
  EXPECT_EQ(option_of(accepted, IPPROTO_TCP, TCP_KEEPIDLE), 300);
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
