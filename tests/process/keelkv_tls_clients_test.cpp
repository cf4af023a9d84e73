// Unmodified Redis clients with TLS and users.
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "certificates.hpp"
#include "keelkv_cluster.hpp"
#include "runtime/tls/context.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

class KeelkvTlsClients : public testing::Test {
 protected:
  void SetUp() override {
    if (!tls::check_available()) GTEST_SKIP() << "this build has no OpenSSL";
    const Authority authority("keelkv");
    authority.trust_in(certificates_.path());
    for (const std::uint64_t id : {1, 2, 3})
      authority.node(certificates_.path(), id);
    authority.user(certificates_.path(), "root", UserRole::admin);
  }

  [[nodiscard]] std::string file(const std::string& name) const { return certificates_.path() / name; }
  [[nodiscard]] std::string port(std::size_t node) const { return std::to_string(cluster_.port(node)); }

  // Repeats redis-cli until it prints `wanted`.
  testing::AssertionResult cli_says(std::size_t node, const std::vector<std::string>& credentials,
                                    const std::vector<std::string>& words, std::string_view wanted) {
    std::vector<std::string> command = {"redis-cli", "--tls", "--cacert", file("ca.crt"), "-p", port(node)};
    command.insert(command.end(), credentials.begin(), credentials.end());
    command.insert(command.end(), words.begin(), words.end());
    const auto deadline = in(patience);
    while (true) {
      const Ended ended = run(command);
      if (ended.out.starts_with(wanted)) return testing::AssertionSuccess();
      if (std::chrono::steady_clock::now() > deadline) return testing::AssertionFailure() << ended.out << ended.err;
    }
  }

  void expect_the_user_on(std::size_t node) {
    EXPECT_TRUE(cli_says(node, app_, {"STRLEN", "app:large"}, "300000\n"));
    EXPECT_TRUE(cli_says(node, app_, {"FLUSHALL"}, "NOPERM User app"));
  }

  TemporaryDirectory certificates_;
  KeelkvCluster cluster_{3, {"--tls-dir", certificates_.path().string(), "--election-timeout", "500ms"}};
  const std::vector<std::string> root_ = {"--cert", file("user-root.crt"), "--key", file("user-root.key")};
  const std::vector<std::string> app_ = {"--user", "app", "--pass", "s3cret", "--no-auth-warning"};
};

TEST_F(KeelkvTlsClients, ConnectAndKeepTheirUsersThroughFailoverAndRestart) {
  ASSERT_TRUE(cluster_.start_all());
  const auto leader = cluster_.await_leader();
  ASSERT_TRUE(leader);
  const std::size_t follower = (*leader + 1) % 3;
  const std::size_t third = (*leader + 2) % 3;

  const Ended python = run({"/usr/bin/python3", KEEL_SOURCE_DIR "/tests/process/clients/redis_py_tls.py",
                            port(follower), certificates_.path().string()});
  ASSERT_EQ(python.out, "ok\n") << python.err;
  const Ended openssl = run(
      {"sh", "-c",
       R"(printf 'ACL WHOAMI\r\nQUIT\r\n' | openssl s_client -quiet -verify_return_error -verify_ip 127.0.0.1 "$@")",
       "sh", "-connect", "127.0.0.1:" + port(third), "-CAfile", file("ca.crt"), "-cert", file("user-root.crt"), "-key",
       file("user-root.key")});
  EXPECT_EQ(openssl.out, "$4\r\nroot\r\n+OK\r\n") << openssl.err;
  EXPECT_THAT(run({"redis-cli", "-p", port(third), "PING"}).out, HasSubstr("ERR plain text on a TLS port"));

  cluster_.kill(*leader);
  for (const std::size_t node : {follower, third}) {
    expect_the_user_on(node);
    EXPECT_TRUE(cli_says(node, root_, {"SAVE"}, "OK\n"));
  }
  for (const std::size_t node : {follower, third}) {
    EXPECT_THAT(cluster_.process(node).err().text(), testing::Not(HasSubstr("s3cret")));
    cluster_.kill(node);
  }
  ASSERT_TRUE(cluster_.start(follower) && cluster_.start(third));
  expect_the_user_on(follower);
}

TEST(KeelkvUsers, AreAsInRedis) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  const Ended ended = run({"/usr/bin/python3", "-B", KEEL_SOURCE_DIR "/tests/process/clients/acl_beside_redis.py",
                           std::to_string(cluster.port(0))});
  EXPECT_EQ(ended.out, "ok\n") << ended.err;
}

}  // namespace
}  // namespace keel::test
