// Who gets in at the Redis port, and who must leave.
#include <functional>
#include <string>
#include <vector>

#include "users_fixture.hpp"

namespace keelkv {
namespace {

using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

using RedisPort = UsersTest;

// '+': done. 'P': NOPERM. 'A': NOAUTH. 'x': closed.
char letter_for(const std::string& reply) {
  if (reply.ends_with("(closed)")) return 'x';
  if (reply.contains("-NOAUTH")) return 'A';
  if (reply.contains("-NOPERM")) return 'P';
  return reply.empty() || reply.starts_with('-') ? '?' : '+';
}

TEST_F(RedisPort, EachCredentialOpensItsOperations) {
  settings_.password = "shared";
  start(TlsMode::required);
  auto root = with_certificate("root", UserRole::admin);
  ASSERT_EQ(root("ACL SETUSER app on >secret ~app:* +@read +@write +ping\r\nACL SETUSER banned off +@all nopass"),
            "+OK\r\n+OK\r\n");
  change_access([&](AccessList& access) {
    remove_user(access, "revoked", executor_.wall_now() + std::chrono::hours(1));
    put_user(access, {.name = "demoted", .role = UserRole::read});
  });
  const auto after = [&](std::string_view auth) {
    auto client = without_certificate();
    client(auth);
    return client;
  };
  const std::vector<std::string> operations = {"PING",          "GET app:1", "SET app:1 v", "GET other",
                                               "FLUSHALL",      "INFO",      "CLIENT LIST", "CONFIG GET requirepass",
                                               "ACL SETUSER x", "ACL LIST"};
  struct Row {
    std::string_view name;
    std::function<Client()> connect;
    std::string_view expected;
    std::string_view said = {};
  };
  // clang-format off
  const Row rows[] = {
      {"none",           [&] { return without_certificate(); },                         "AAAAAAAAAA"},
      {"requirepass",    [&] { return after("AUTH shared"); },                          "++++++++++"},
      {"wrong password", [&] { return after("AUTH app shared"); },                      "AAAAAAAAAA"},
      {"password",       [&] { return after("AUTH app secret"); },                      "+++P+PPPPP"},
      {"HELLO",          [&] { return after("HELLO 3 AUTH app secret"); },              "+++P+PPPPP"},
      {"RESET",          [&] { return after("AUTH app secret\r\nRESET"); },             "AAAAAAAAAA"},
      {"off, nopass",    [&] { return after("AUTH banned x"); },                        "AAAAAAAAAA"},
      {"role none",      [&] { return with_certificate("n", UserRole::none); },         "PPPPPPPPPP"},
      {"role read",      [&] { return with_certificate("r", UserRole::read); },         "++P+P+PPPP"},
      {"role write",     [&] { return with_certificate("w", UserRole::write); },        "++++++PPPP"},
      {"role admin",     [&] { return with_certificate("a", UserRole::admin); },        "++++++++++"},
      {"listed role",    [&] { return with_certificate("demoted", UserRole::admin); },  "++P+P+PPPP"},
      {"listed rules",   [&] { return with_certificate("app", UserRole::admin); },      "+++P+PPPPP"},
      {"revoked",        [&] { return with_certificate("revoked", UserRole::admin); },  "xxxxxxxxxx", "is revoked"},
      {"disabled",       [&] { return with_certificate("banned", UserRole::admin); },   "xxxxxxxxxx", "is disabled"},
      {"node",           [&] { return with_tls({.directory = {}, .node = NodeId(1)}); }, "xxxxxxxxxx", "a node's certificate"},
      {"plain",          [&] { return plain(); },                                       "xxxxxxxxxx", "-ERR plain text on a TLS port"},
  };
  // clang-format on
  for (const Row& row : rows) {
    auto client = row.connect();
    std::string letters;
    std::string said;
    for (const std::string& operation : operations) {
      const std::string reply = client(operation);
      said += reply;
      letters += letter_for(reply);
    }
    EXPECT_EQ(letters, row.expected) << row.name;
    EXPECT_THAT(said, HasSubstr(std::string(row.said))) << row.name;
    EXPECT_THAT(replica_->audit, HasSubstr(std::string(row.said.substr(std::min<std::size_t>(row.said.size(), 5)))));
    executor_.advance(AuditLog::window);
  }
}

TEST_F(RedisPort, RequiredTlsLetsNobodyInWithoutCredentialsUnlessDefaultSaysNopass) {
  start(TlsMode::required);
  auto stranger = without_certificate();
  EXPECT_THAT(stranger("PING\r\nAUTH default x\r\nPING"), testing::MatchesRegex("-NOAUTH.*-WRONGPASS.*-NOAUTH.*"));
  auto root = with_certificate("root", UserRole::admin);
  EXPECT_EQ(root("ACL SETUSER default -flushall"), "+OK\r\n");
  EXPECT_THAT(stranger("PING"), StartsWith("-NOAUTH"));
  EXPECT_EQ(root("ACL SETUSER default nopass"), "+OK\r\n");
  EXPECT_THAT(stranger("PING\r\nFLUSHALL"), StartsWith("+PONG\r\n-NOPERM"));
}

TEST_F(RedisPort, PlainClientsLeaveWhenTheClusterRequiresTls) {
  start(TlsMode::optional);
  auto old = plain();
  auto anonymous = without_certificate();
  auto alice = with_certificate("alice", UserRole::read);
  EXPECT_EQ(old("PING") + anonymous("PING"), "+PONG\r\n+PONG\r\n");
  change_access([](AccessList& access) { access.requires_tls = true; });
  EXPECT_EQ(old.receive(), closed);
  EXPECT_THAT(anonymous("PING"), StartsWith("-NOAUTH"));
  EXPECT_EQ(alice("ACL WHOAMI"), "$5\r\nalice\r\n");
}

TEST_F(RedisPort, TlsOnAPlainPortIsClosedAtOnce) {
  start();
  EXPECT_EQ(without_certificate().receive(), closed);
  EXPECT_THAT(replica_->audit, HasSubstr("TLS on a port without it"));
}

TEST_F(RedisPort, ARevokedUserGetsItsAcceptedWritesAnsweredAndNothingElse) {
  start(TlsMode::required);
  auto bob = with_certificate("bob", UserRole::write);
  is_stalled_ = true;
  EXPECT_EQ(bob("INCR n\r\nGET n\r\nINCR n"), "");
  change_access([&](AccessList& access) { remove_user(access, "bob", executor_.wall_now()); });
  EXPECT_EQ(bob.receive(), "");
  is_stalled_ = false;
  EXPECT_THAT(bob.receive(),
              AllOf(StartsWith(":1\r\n-NOAUTH this certificate of user bob is revoked"), EndsWith("(closed)")));
  EXPECT_EQ(machine_.applied_index(), Index(1));
}

TEST_F(RedisPort, AConnectionEndsWithItsCertificate) {
  start(TlsMode::required);
  auto bob = with_certificate("bob", UserRole::read, std::chrono::seconds(5));
  EXPECT_EQ(bob("PING"), "+PONG\r\n");
  executor_.advance(std::chrono::seconds(7));
  EXPECT_EQ(bob.receive(), closed);
}

TEST_F(RedisPort, ConnectionsEndWithTheirUserOrPassword) {
  start();
  auto root = plain();
  ASSERT_EQ(root("ACL SETUSER keeper on >pw +ping"), "+OK\r\n");
  const User keeper = user("keeper");
  for (const std::string way : {"", "nopass"}) {
    for (const std::string change : {"SETUSER bob off", "DELUSER bob", "SETUSER bob resetpass"}) {
      change_access([&](AccessList& access) {
        put_user(access, {"bob", keeper.role, true, keeper.password_hashes, keeper.rules});
      });
      root("ACL SETUSER bob " + way);
      auto bob = plain();
      ASSERT_EQ(bob("AUTH bob pw\r\nPING"), "+OK\r\n+PONG\r\n");
      root("ACL " + change);
      EXPECT_EQ(bob.receive(), closed) << way << change;
    }
  }
}

TEST_F(RedisPort, DefaultOffShutsOutRequirepassToo) {
  settings_.password = "shared";
  start();
  auto old = plain();
  ASSERT_EQ(old("AUTH shared\r\nACL SETUSER root on nopass +@all"), "+OK\r\n+OK\r\n");
  EXPECT_THAT(old("ACL SETUSER default off\r\nPING"), AllOf(StartsWith("+OK\r\n-NOAUTH"), EndsWith("(closed)")));
  auto client = plain();
  EXPECT_THAT(client("AUTH shared\r\nPING"), AllOf(StartsWith("-WRONGPASS"), HasSubstr("-NOAUTH")));
  EXPECT_EQ(client("AUTH root x\r\nCONFIG SET requirepass ''"), "+OK\r\n+OK\r\n");
  EXPECT_THAT(plain()("AUTH default x\r\nPING"), AllOf(StartsWith("-WRONGPASS"), HasSubstr("-NOAUTH")));
}

TEST_F(RedisPort, TheOpenDefaultUserIsAskedForAPasswordOnceItHasOne) {
  start();
  auto root = plain();
  auto other = plain();
  EXPECT_EQ(root("ACL SETUSER default >pw\r\nPING"), "+OK\r\n+PONG\r\n");
  EXPECT_THAT(other("PING"), StartsWith("-NOAUTH"));
  EXPECT_EQ(other("AUTH pw\r\nPING"), "+OK\r\n+PONG\r\n");
  EXPECT_EQ(root("ACL SETUSER root on nopass +@all\r\nAUTH root x\r\nACL SETUSER default <pw"),
            "+OK\r\n+OK\r\n+OK\r\n");
  EXPECT_THAT(plain()("PING"), StartsWith("-NOAUTH"));
}

TEST_F(RedisPort, RequirepassCountsUntilThePasswordsOfDefaultAreReset) {
  settings_.password = "shared";
  start();
  auto root = plain();
  ASSERT_EQ(root("AUTH shared\r\nACL SETUSER root on nopass +@all\r\nAUTH root x"), "+OK\r\n+OK\r\n+OK\r\n");
  for (const std::string rule : {"-flushall", "nopass"}) {
    ASSERT_EQ(root("ACL SETUSER default " + rule), "+OK\r\n");
    EXPECT_THAT(plain()("PING\r\nAUTH shared"), AllOf(StartsWith("-NOAUTH"), EndsWith("+OK\r\n"))) << rule;
  }
  for (const std::string rule : {"resetpass", "nopass <shared"}) {
    ASSERT_EQ(root("ACL SETUSER default " + rule), "+OK\r\n");
    EXPECT_THAT(plain()("AUTH shared\r\nPING"), AllOf(StartsWith("-WRONGPASS"), HasSubstr("-NOAUTH"))) << rule;
  }
}

TEST_F(RedisPort, ProtectedModeLetsOtherMachinesInOnlyWithAPassword) {
  start();
  EXPECT_THAT(remote().receive(), StartsWith("-DENIED"));
  ASSERT_EQ(plain()("ACL SETUSER app on >pw +ping\r\nACL SETUSER open on nopass +ping"), "+OK\r\n+OK\r\n");
  auto client = remote();
  EXPECT_THAT(client("PING"), StartsWith("-NOAUTH"));
  EXPECT_THAT(client("AUTH default x"), StartsWith("-WRONGPASS"));
  EXPECT_THAT(client("AUTH open x"), StartsWith("-WRONGPASS"));
  EXPECT_EQ(client("AUTH app pw\r\nPING"), "+OK\r\n+PONG\r\n");
}

TEST_F(RedisPort, RequestsAfterAuthWaitForIt) {
  start();
  auto client = plain();
  ASSERT_EQ(client("ACL SETUSER app on >pw +ping"), "+OK\r\n");
  EXPECT_THAT(client("AUTH app pw\r\nSET k v"),
              StartsWith("+OK\r\n-NOPERM User app has no permissions to run the 'set'"));
  EXPECT_EQ(machine_.applied_index(), Index(0));
}

TEST_F(RedisPort, NoSecretIsShown) {
  start();
  auto root = plain();
  ASSERT_EQ(root("ACL SETUSER app on >s3cret +ping"), "+OK\r\n");
  const std::string hash = user("app").password_hashes.at(0);
  std::string said;
  for (const char* command : {"ACL LIST", "ACL GETUSER app", "INFO everything", "CLIENT LIST", "AUTH s3cret app",
                              "ACL SETUSER new <s3cret", "ACL SETUSER app #s3cret", "ACL SETUSER app (>s3cret)",
                              "ACL SETUSER app 'on >s3cret'", "CONFIG SET requirepass s3cret"}) {
    said += root(command);
  }
  EXPECT_THAT(said + replica_->audit, AllOf(Not(HasSubstr("s3cret")), Not(HasSubstr(hash.substr(hash.size() - 16)))));
  EXPECT_THAT(replica_->audit, AllOf(HasSubstr("has run ACL SETUSER app"), HasSubstr("has run CONFIG SET requirepass"),
                                     HasSubstr("AUTH for an unknown user")));
}

}  // namespace
}  // namespace keelkv
