// ACL SETUSER and the other commands about users.
#include <string>

#include "runtime/tls/password.hpp"
#include "users_fixture.hpp"

namespace keelkv {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

using AclCommands = UsersTest;

TEST_F(AclCommands, ANewUserIsOffAndHasNoRole) {
  start();
  auto root = plain();
  EXPECT_EQ(root("ACL SETUSER app\r\nACL LIST"),
            "+OK\r\n*2\r\n$32\r\nuser app off resetchannels -@all\r\n$34\r\nuser default on nopass ~* &* +@all\r\n");
  EXPECT_EQ(root("ACL SETUSER app on nopass allkeys allcommands"), "+OK\r\n");
  EXPECT_EQ(user("app"), (User{.name = "app", .rules = "nopass ~* resetchannels +@all"}));
  EXPECT_EQ(root("ACL DELUSER app app nobody\r\nACL GETUSER app"), ":1\r\n$-1\r\n");
}

TEST_F(AclCommands, TheFirstChangeStartsFromTheRole) {
  start(TlsMode::required);
  change_access([](AccessList& access) { put_user(access, {.name = "app", .role = UserRole::write}); });
  auto root = with_certificate("root", UserRole::admin);
  EXPECT_EQ(root("ACL SETUSER app -flushall\r\nACL SETUSER root -keys\r\nPING"), "+OK\r\n+OK\r\n+PONG\r\n");
  EXPECT_EQ(user("app"), (User{.name = "app", .role = UserRole::write, .rules = "~* &* +@all -@admin -flushall"}));
  EXPECT_EQ(user("root"), (User{.name = "root", .role = UserRole::admin, .rules = "~* &* +@all -keys"}));
}

TEST_F(AclCommands, APasswordHasOneHash) {
  start();
  auto root = plain();
  ASSERT_EQ(root("ACL SETUSER app on >one >one"), "+OK\r\n");
  const User first = user("app");
  ASSERT_EQ(first.password_hashes.size(), 1u);
  EXPECT_EQ(root("ACL SETUSER app >one\r\nACL SETUSER app resetpass #" + tls::digest_of("one")), "+OK\r\n+OK\r\n");
  EXPECT_EQ(user("app"), first);
  EXPECT_EQ(root("ACL SETUSER app !" + tls::digest_of("one")), "+OK\r\n");
  EXPECT_TRUE(user("app").password_hashes.empty());
  EXPECT_THAT(root("ACL SETUSER app off <one"), HasSubstr("'<***': The password you are trying to remove"));
  EXPECT_TRUE(user("app").is_enabled);
}

TEST_F(AclCommands, APasswordThatTwoClientsAddAtOnceHasOneHash) {
  start();
  auto one = plain();
  auto other = plain();
  is_stalled_ = true;
  EXPECT_EQ(one("ACL SETUSER app >pw") + other("ACL SETUSER app >pw"), "");
  is_stalled_ = false;
  EXPECT_EQ(one.receive() + other.receive(), "+OK\r\n+OK\r\n");
  EXPECT_EQ(user("app").password_hashes.size(), 1u);
}

TEST_F(AclCommands, NobodyCanLockAllOut) {
  start();
  auto root = plain();
  for (const std::string rule : {"off", "-acl", "-@admin", "resetpass", "reset"})
    EXPECT_THAT(root("ACL SETUSER default " + rule), StartsWith("-ERR After this change nobody")) << rule;
  EXPECT_EQ(root("ACL DELUSER default"), "-ERR The 'default' user cannot be removed\r\n");
  ASSERT_EQ(root("ACL SETUSER root on +@all"), "+OK\r\n");
  EXPECT_THAT(root("ACL SETUSER default off"), StartsWith("-ERR After this change nobody"));  // root cannot sign in
  EXPECT_EQ(root("ACL SETUSER root nopass\r\nACL SETUSER default off\r\nAUTH root x"), "+OK\r\n+OK\r\n+OK\r\n");
  EXPECT_THAT(root("ACL DELUSER root"), StartsWith("-ERR After this change nobody"));
}

TEST_F(AclCommands, TheLastUserWithTheRoleAdminStays) {
  start();
  change_access([](AccessList& access) { put_user(access, {.name = "boss", .role = UserRole::admin}); });
  auto root = plain();
  EXPECT_THAT(root("ACL SETUSER boss off"), StartsWith("-ERR This is the last user with the role admin"));
  EXPECT_THAT(root("ACL DELUSER boss"), StartsWith("-ERR This is the last user with the role admin"));
}

TEST_F(AclCommands, DeletingAUserRevokesItsCertificates) {
  start(TlsMode::required);
  auto root = with_certificate("root", UserRole::admin);
  auto bob = with_certificate("bob", UserRole::admin);
  EXPECT_THAT(root("ACL DELUSER root"), StartsWith("-ERR After this change nobody"));
  EXPECT_EQ(root("ACL SETUSER bob on +ping\r\nACL DELUSER bob"), "+OK\r\n:1\r\n");
  EXPECT_EQ(bob.receive(), closed);
}

TEST_F(AclCommands, RulesAreCheckedWhenQueuingAndAgainAtExec) {
  start();
  auto root = plain();
  auto app = plain();
  ASSERT_EQ(root("ACL SETUSER app on nopass ~app:* +@all"), "+OK\r\n");
  EXPECT_EQ(app("AUTH app x\r\nMULTI\r\nSET other v\r\nEXEC"),
            "+OK\r\n+OK\r\n-NOPERM No permissions to access a key\r\n"
            "-EXECABORT Transaction discarded because of previous errors.\r\n");
  for (const std::string change : {"-set", "resetkeys", "-exec"}) {
    ASSERT_EQ(root("ACL SETUSER app ~app:* +@all"), "+OK\r\n");
    ASSERT_EQ(app("MULTI\r\nPING\r\nSET app:1 v"), "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    ASSERT_EQ(root("ACL SETUSER app " + change), "+OK\r\n");
    EXPECT_THAT(app("EXEC"), StartsWith("-EXECABORT Transaction discarded because of: NOPERM")) << change;
  }
  EXPECT_EQ(machine_.applied_index(), Index(0));
  EXPECT_THAT(root("INFO stats"), HasSubstr("acl_access_denied_cmd:2\r\nacl_access_denied_key:2\r\n"));
  ASSERT_EQ(root("ACL SETUSER app +exec"), "+OK\r\n");
  EXPECT_THAT(app("MULTI\r\nSET app:1 v\r\nEXEC"), EndsWith("*1\r\n+OK\r\n"));
}

TEST_F(AclCommands, ClientsAreListedAndKilledByUser) {
  start(TlsMode::required);
  auto root = with_certificate("root", UserRole::admin);
  auto bob = with_certificate("bob", UserRole::read);
  EXPECT_THAT(root("CLIENT LIST"), HasSubstr(" user=bob "));
  EXPECT_EQ(root("CLIENT KILL USER eve\r\nCLIENT KILL USER default\r\nCLIENT KILL USER bob"),
            "-ERR No such user 'eve'\r\n:0\r\n:1\r\n");
  EXPECT_EQ(bob.receive(), closed);
}

TEST_F(AclCommands, InputIsBounded) {
  start();
  auto root = plain();
  EXPECT_THAT(root("ACL SETUSER " + std::string(65, 'n')), StartsWith("-ERR invalid user name"));
  EXPECT_THAT(root("ACL SETUSER app >" + std::string(513, 'p')), HasSubstr("at most 512 bytes"));
  EXPECT_THAT(root("ACL SETUSER app >1 >2 >3 >4 >5 >6 >7 >8 >9"), HasSubstr("at most 8 passwords"));
  EXPECT_THAT(root("ACL SETUSER app ~" + std::string(5000, 'a') + " ~" + std::string(5000, 'b')),
              HasSubstr("at most 8192 bytes"));
  EXPECT_THAT(root("ACL SETUSER app (+get ~k)"), HasSubstr("Selectors are not supported"));
  change_access([](AccessList& access) { put_user(access, {.name = "app", .password_hashes = {"a", "b", "c", "d"}}); });
  EXPECT_EQ(root("ACL SETUSER app >e"), "-ERR user app has more than 4 passwords\r\n");
}

}  // namespace
}  // namespace keelkv
