// Rights that were taken away stay away: on a node whose list is old, and whichever tool edits the users.
#include "keelkv/server/user_edit.hpp"
#include "users_fixture.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class LostRights : public UsersTest {
 protected:
  Client signed_in() {
    change_access([](AccessList& access) { put_user(access, {.name = "app", .rules = "nopass ~* +@all"}); });
    auto app = plain();
    EXPECT_EQ(app("AUTH app x"), "+OK\r\n");
    return app;
  }
  // As `keelctl user` does.
  bool change_user(const UserChange& change) {
    const AccessList before = replica_->guard().access();
    AccessList after = before;
    if (!keel::apply(after, change, change.password.value_or(""), false, {}) ||
        !complete_user_change(change, before, after))
      return false;
    replica_->set_access(after);
    return true;
  }
};

TEST_F(LostRights, WhatWaitsForTheLeaderIsJudgedByTheListThatComesWithItsAnswer) {
  start();
  replica_->list = ListState::follows;
  for (const char* commands : {"SET k v", "MULTI\r\nSET k v\r\nEXEC", "GET k", "ACL LIST", "KEEL BACKUP",
                               "ACL SETUSER app on nopass", "ACL DELUSER other"}) {
    auto app = signed_in();
    is_stalled_ = true;
    app(commands);
    replica_->set_access({});
    while (!replica_->reads.empty())
      replica_->confirm();
    is_stalled_ = false;
    EXPECT_THAT(app.receive(), testing::AnyOf(HasSubstr("was removed"), HasSubstr("any more"))) << commands;
    EXPECT_EQ(machine_.applied_index(), Index()) << commands;
  }
}

TEST_F(LostRights, AConfirmationCoversOnlyTheWritesThatHadArrivedWhole) {
  start();
  replica_->list = ListState::follows;
  auto app = signed_in();
  is_stalled_ = true;
  app("SET a 1\r\nSET b 2\r\n*2\r\n$3\r\nDEL\r\n$1");
  ASSERT_EQ(replica_->reads.size(), 1u);
  replica_->confirm();
  app("a");
  EXPECT_EQ(replica_->writes.size(), 2u);
  ASSERT_EQ(replica_->reads.size(), 1u);
  replica_->end_read(fail(ErrorCode::no_leader, "none"));
  is_stalled_ = false;
  EXPECT_THAT(app.receive(), StartsWith("+OK\r\n+OK\r\n-CLUSTERDOWN no leader known; nothing was written"));
}

TEST_F(LostRights, WithoutUsersAWriteWaitsOnlyUntilThisLeaderHasConfirmedOnce) {
  start();
  is_stalled_ = true;
  using enum ListState;
  for (const ListState state : {incomplete, leaderless, unconfirmed, follows, leads}) {
    replica_->list = state;
    plain()("SET k v");
    EXPECT_EQ(std::exchange(replica_->writes, {}).size(), state >= follows ? 1u : 0u);
    EXPECT_EQ(std::exchange(replica_->reads, {}).size(), state >= follows ? 0u : 1u);
  }
}

TEST_F(LostRights, ANewNodeShowsNoDataAndTakesNoSettingsBeforeItHasTheList) {
  start();
  replica_->list = ListState::incomplete;
  is_stalled_ = true;
  EXPECT_EQ(plain()("PING"), "+PONG\r\n");
  for (const char* command : {"KEEL GET k", "CONFIG SET protected-mode no"})
    EXPECT_EQ(plain()(command), "") << command;
}

TEST_F(LostRights, NoRemovalOpensTheDefaultUser) {
  start();
  for (const UserChange& change :
       std::vector<UserChange>{{.name = "default", .role = UserRole::write, .password = "hash"},
                               {.name = "default", .password = ""},
                               {.name = "default", .role = UserRole::read, .force = true}}) {
    ASSERT_TRUE(change_user(change));
    EXPECT_THAT(plain()("GET k"), StartsWith("-NOAUTH"));
  }
  EXPECT_FALSE(change_user({.name = "default", .remove = true, .force = true}));
  replica_->set_access({});
  ASSERT_TRUE(change_user({.name = "default", .role = UserRole::none}));
  EXPECT_THAT(plain()("GET k"), StartsWith("-NOPERM"));
}

TEST_F(LostRights, RemovingAPasswordDoesNotBringNopassBack) {
  start();
  signed_in();
  ASSERT_TRUE(change_user({.name = "app", .password = "hash"}));
  ASSERT_TRUE(change_user({.name = "app", .password = ""}));
  EXPECT_THAT(plain()("AUTH app x"), StartsWith("-WRONGPASS"));
}

TEST_F(LostRights, TheRoleFallsWithTheRules) {
  start();
  ASSERT_TRUE(change_user({.name = "boss", .role = UserRole::admin}));
  for (const auto& [rules, role] : {std::pair{"reset on ~app:* +get", UserRole::none},
                                    {"-keel|backup", UserRole::read},
                                    {"resetkeys ~app:*", UserRole::read},
                                    {"off", UserRole::admin}}) {
    ASSERT_TRUE(change_user({.name = "bob", .role = UserRole::admin, .force = true}));
    ASSERT_EQ(plain()(std::string("ACL SETUSER bob ") + rules), "+OK\r\n");
    EXPECT_EQ(user("bob").role, role) << rules;
  }
  EXPECT_EQ(user("bob").rules, "") << "turning a user off takes no space";
}

TEST_F(LostRights, ARemovedUserSetsNoPasswordOnANodeWithAnOldList) {
  start();
  for (const ListState state : {ListState::leaderless, ListState::follows, ListState::leads}) {
    for (const char* command : {"CONFIG SET timeout 0 RequirePass mine", "CONFIG SET protected_mode no"}) {
      auto app = signed_in();
      replica_->list = state;
      is_stalled_ = true;
      EXPECT_EQ(app("CONFIG SET timeout 0"), "+OK\r\n") << "other settings need no leader";
      ASSERT_EQ(app(command), "");
      replica_->set_access({});
      is_stalled_ = false;
      EXPECT_THAT(app.receive(), HasSubstr("was removed"));
    }
  }
  EXPECT_EQ(signed_in()("CONFIG SET requirepass ours"), "+OK\r\n");
}

TEST_F(LostRights, AFullListRefusesNoEditThatOnlyTakesAway) {
  start(TlsMode::optional);
  auto root = with_certificate("root", UserRole::admin);
  auto ann = with_certificate("ann-has-only-a-certificate", UserRole::admin);
  auto app = signed_in();
  change_access(
      [](AccessList& access) { put_user(access, {.name = "x", .rules = std::string(max_users_bytes - 120, 'r')}); });
  for (std::string keys = "k"; root("ACL SETUSER filler resetkeys ~" + keys) == "+OK\r\n";)
    keys += 'k';
  const AccessList full = replica_->guard().access();
  EXPECT_THAT(root("ACL SETUSER filler +get"), HasSubstr("128 KiB"));
  EXPECT_EQ(root("ACL SETUSER ann-has-only-a-certificate off"), "+OK\r\n");
  EXPECT_THAT(ann("GET k"), HasSubstr(closed));
  EXPECT_EQ(root("ACL SETUSER app -set"), "+OK\r\n");
  EXPECT_THAT(app("SET k v"), testing::Not(HasSubstr("+OK")));
  for (const std::string rule : {"off", "resetpass", "-get"}) {
    replica_->set_access(full);
    EXPECT_EQ(root("ACL SETUSER default " + rule), "+OK\r\n");
    EXPECT_THAT(plain()("GET k"), StartsWith("-NO")) << rule;
  }
  for (const UserChange& change :
       std::vector<UserChange>{{.name = "default", .is_enabled = false}, {.name = "default", .role = UserRole::none}}) {
    replica_->set_access(full);
    ASSERT_TRUE(change_user(change));
    EXPECT_TRUE(validate(replica_->guard().access()));
    EXPECT_THAT(plain()("GET k"), StartsWith("-NO"));
  }
}

TEST_F(LostRights, TurningOnAUserWhoHasOnlyACertificateNeedsRules) {
  start(TlsMode::optional);
  auto ann = with_certificate("ann", UserRole::write);
  ASSERT_EQ(ann("PING"), "+PONG\r\n");
  EXPECT_THAT(plain()("ACL SETUSER ann off\r\nACL SETUSER ann on"), HasSubstr("needs rules"));
  EXPECT_EQ(plain()("ACL SETUSER ann on ~* +get"), "+OK\r\n");
  EXPECT_EQ(plain()("ACL SETUSER new off\r\nACL SETUSER new on"), "+OK\r\n+OK\r\n");
}

TEST_F(LostRights, NobodySetsAPasswordOnANodeThatMissedTheFirstUser) {
  start();
  replica_->list = ListState::leaderless;
  is_stalled_ = true;
  auto stranger = plain();
  ASSERT_EQ(stranger("CONFIG SET requirepass mine"), "");
  replica_->set_access({.users = {{.name = "default", .password_hashes = {"hash"}}}});
  is_stalled_ = false;
  EXPECT_THAT(stranger.receive(), StartsWith("-NOAUTH"));
  EXPECT_EQ(settings_.password, "");
}

TEST_F(LostRights, ARemovedUserLearnsNoPasswordOnANodeWithAnOldList) {
  settings_.password = "rotated";
  start();
  for (const char* command : {"CONFIG GET port RequirePass", "CONFIG GET *"}) {
    auto app = signed_in();
    is_stalled_ = true;
    EXPECT_THAT(app("CONFIG GET max*"), HasSubstr("maxmemory")) << "other settings need no leader";
    EXPECT_THAT(plain()("AUTH rotated\r\nCONFIG GET *"), HasSubstr("rotated"));
    ASSERT_EQ(app(command), "");
    replica_->set_access({});
    is_stalled_ = false;
    EXPECT_THAT(app.receive(), HasSubstr("was removed"));
  }
  EXPECT_THAT(signed_in()("CONFIG GET requirepass"), HasSubstr("rotated"));
}

TEST_F(LostRights, RemovingTheLastPasswordOfDefaultOpensNoNodeWithoutRequirepass) {
  settings_.password = "shared";
  start();
  auto app = signed_in();
  ASSERT_EQ(app("ACL SETUSER default >old\r\nACL SETUSER default <old"), "+OK\r\n+OK\r\n");
  EXPECT_EQ(plain()("AUTH shared"), "+OK\r\n");
  settings_.password.clear();
  EXPECT_THAT(plain()("GET k"), StartsWith("-NOAUTH"));
  EXPECT_THAT(plain()("AUTH default !"), StartsWith("-WRONGPASS"));
  EXPECT_THAT(app("ACL DELUSER app"), HasSubstr("nobody could"));
  ASSERT_EQ(app("ACL SETUSER default >new"), "+OK\r\n");
  EXPECT_EQ(user("default").password_hashes.size(), 1u);
}

}  // namespace
}  // namespace keelkv
