// TLS and users through the public calls, with real sockets and threads.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "certificates.hpp"
#include "keel/client.hpp"
#include "keel/replica.hpp"
#include "reserved_port.hpp"
#include "server/admin/admin_client.hpp"
#include "small_files.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;

class Parrot final : public SimpleMachine {
 public:
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Reply execute(const Command& command) override { return std::string(command.text()); }
};

class ReplicaWithTls : public testing::Test {
 protected:
  static constexpr CallOptions patient{.timeout = 60s};

  void SetUp() override {
    authority_.trust_in(certificates_);
    authority_.node(certificates_, 1);
    authority_.user(certificates_, "alice", UserRole::admin);
    auto opened = Replica::open({.cluster = "shop",
                                 .id = 1,
                                 .members = {{1, "127.0.0.1:" + std::to_string(peers_.number())}},
                                 .directory = folder_.path() / "data",
                                 .admin = {.listen = "127.0.0.1:0"},
                                 .clients = {.listen = "127.0.0.1:0"},
                                 .log_levels = LogLevel::off,
                                 .tune = test::use_small_files,
                                 .tls = {.directory = certificates_}},
                                machine_);
    ASSERT_TRUE(opened) << opened.error().message;
    replica_.emplace(std::move(*opened));
  }
  [[nodiscard]] ClientOptions client() const {
    return {.servers = {replica_->client_address()}, .cluster = "shop", .tls = {.directory = certificates_}};
  }
  [[nodiscard]] AdminAddress admin() const {
    const std::string address = replica_->admin_address();
    return {.host = "localhost", .port = address.substr(address.rfind(':') + 1), .tls = {.directory = certificates_}};
  }

  test::TemporaryDirectory folder_;
  const std::filesystem::path certificates_ = folder_.path() / "certs";
  const test::Authority authority_{"shop"};
  test::ReservedPort peers_;
  Parrot machine_;
  std::optional<Replica> replica_;
};

TEST_F(ReplicaWithTls, ServesAUserWithACertificateOrAPassword) {
  const std::string large(900'000, 'x');
  EXPECT_TRUE(Client::open(client()).value().submit(large, patient).get().value().reply == large);
  EXPECT_EQ(ask_admin(admin(), "/access", {}, 60s).value().status, 200u);

  ASSERT_TRUE(replica_->change_user({.name = "bob", .role = UserRole::read, .password = "pass word"}, patient).get());
  test::replace_file(folder_.path() / "password", "pass word\r\n");
  ClientOptions bob = client();
  bob.user = "bob";
  bob.password_file = folder_.path() / "password";
  const Error refused = Client::open(bob).value().submit("x", patient).get().error();
  EXPECT_EQ(refused.code, ErrorCode::denied) << refused.message;
  EXPECT_EQ(outcome_of(refused.code), Outcome::not_appended);

  ClientOptions plain = client();
  plain.tls = {};
  EXPECT_THAT(Client::open(plain).value().submit("x", patient).get().error().message,
              testing::HasSubstr("plain text on a TLS port"));
}

TEST_F(ReplicaWithTls, AClientReadsItsFilesAgainForEachConnection) {
  auto alice = Client::open(client()).value();
  ASSERT_TRUE(replica_->change_user({.name = "alice", .remove = true}, patient).get());
  EXPECT_THAT(alice.submit("x", patient).get().error().message, testing::HasSubstr("revoked"));
  authority_.user(certificates_, "alice", UserRole::write, {test::real_wall_time() + 1min, 24h});
  EXPECT_EQ(alice.submit("x", patient).get().value().reply, "x");
}

TEST_F(ReplicaWithTls, AChangeOfAUserIsAnsweredWhenTheReplicaCloses) {
  auto pending = replica_->change_user({.name = "bob", .role = UserRole::read, .password = "secret"}, patient);
  replica_->close();
  EXPECT_EQ(pending.wait_for(60s), std::future_status::ready);
  EXPECT_EQ(replica_->change_user({.name = "bob", .role = UserRole::read}).get().error().code, ErrorCode::stopping);
}

TEST_F(ReplicaWithTls, UnclearOptionsAreRefused) {
  authority_.user(certificates_, "bob", UserRole::read);
  EXPECT_THAT(Client::open(client()).error().message, testing::HasSubstr("several users (alice, bob)"));
  ClientOptions options = client();
  options.user = "carol";
  EXPECT_THAT(Client::open(options).error().message, testing::HasSubstr("has no user-carol.crt"));
  options.tls = {};
  EXPECT_EQ(Client::open(options).error().code, ErrorCode::invalid);
}

}  // namespace
}  // namespace keel
