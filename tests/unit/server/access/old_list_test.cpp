// A node whose access list is old lets nobody through who has lost the right.
#include "revoking_cluster.hpp"
#include "server/admin/admin_call.hpp"
#include "server/ports/port_access.hpp"

namespace keel::test {
namespace {

class OldList : public RevokingCluster {
 protected:
  static constexpr auto a_command = client::RequestKind::command;
  static constexpr auto a_query = client::RequestKind::read;

  // Whether the leader takes a command from a follower that has not heard of this new user yet.
  bool forwards_without(const std::string& user) {
    Server& follower = with_role(RoleName::follower);
    deafen(follower);
    command(with_role(RoleName::leader), "/users", fmt::format(R"({{"name":"{}","role":"read"}})", user));
    follower.calls().submit(user, 5s, [](auto) {});
    run_for(300ms);
    const bool was_taken = is_applied(user);
    heal_after(0s);
    run_for(500ms);
    EXPECT_TRUE(is_applied(user));
    return was_taken;
  }
};

TEST_F(OldList, AFollowerAsksTheLeaderBeforeItForwardsForAUserAndNotForAToken) {
  found(3);
  Server& follower = with_role(RoleName::follower);
  const auto user = connect(follower, certified("ann"));
  const auto program = connect(follower, with_token);
  deafen(follower);
  user->connector.call({.kind = a_command, .body = "user"}, 5s, [](auto) {});
  program->connector.call({.kind = a_command, .body = "token"}, 5s, [](auto) {});
  run_for(300ms);
  EXPECT_TRUE(is_applied("token"));
  EXPECT_FALSE(is_applied("user"));
  heal_after(0s);
  run_for(300ms);
  EXPECT_TRUE(is_applied("user"));
}

TEST_F(OldList, ALeaderRefusesAFollowerThatLacksTheFirstUser) {
  found(3);
  EXPECT_FALSE(forwards_without("first"));
  EXPECT_TRUE(forwards_without("second")) << "a follower that knows of users confirms its list itself";
}

TEST_F(OldList, ACommandOrQueryThatHasWaitedIsJudgedAgain) {
  found(3);
  Server& follower = with_role(RoleName::follower);
  for (const auto& [name, kind] : {std::pair{"ann", a_command}, {"bob", a_query}}) {
    const auto user = connect(follower, certified(name));
    ASSERT_EQ(call(*user, a_query), "answer");
    deafen(follower);
    remove(with_role(RoleName::leader), name);
    heal_after(200ms);
    EXPECT_THAT(call(*user, kind, "late"), AllOf(testing::Ne("answer"), testing::Ne("done")));
    EXPECT_THAT(call(*user, a_query), HasSubstr("is revoked"));
  }
  EXPECT_FALSE(is_applied("late"));
}

TEST_F(OldList, AListThatArrivesInTheSameTurnAsTheAnswerCounts) {
  const auto without_ann = std::make_shared<Configuration>();
  without_ann->access.users = {{.name = "ann", .is_enabled = false}};
  found(1, [&](ReplicaOptions& options) {
    options.clients.answer = [this, without_ann](std::string_view) {
      servers_[0].process->host.guard().on_event(
          {.at = {}, .what = RaftEvent(ConfigurationInForce{Index(9), without_ann})});
      return "answer";
    };
  });
  EXPECT_THAT(call(*connect(servers_[0], certified("ann")), a_query), HasSubstr("ann is disabled"));
}

TEST_F(OldList, ARemovedAdministratorChangesNothingThroughAFollowerOrADeposedLeader) {
  found(3);
  for (const RoleName role : {RoleName::follower, RoleName::leader}) {
    const Who ann = certified("ann");
    Server& stale = with_role(role);
    Server& other = servers_[stale.options.id % 3];
    // Frozen, so that it does not notice the election.
    isolate(stale);
    stale.process->platform.executor().pause();
    run_for(4s);
    remove(other, "ann");
    stale.process->platform.executor().resume();
    heal_after(500ms);
    EXPECT_THAT(ask(stale, ann, "/members", R"({"changes":"9 learner 10.0.0.9:7101"})"), HasSubstr("is revoked"));
    settle();
    EXPECT_EQ(status_of(other).members->members.size(), 3u);
  }
}

TEST_F(OldList, ANodeThatHasMissedRequiredTlsChangesNothingForAPlainCaller) {
  found(3, [](ReplicaOptions& options) { options.tls.mode = TlsMode::optional; });
  Server& leader = with_role(RoleName::leader);
  command(leader, "/tls", R"({"require":false})");
  run_for(1s);
  Server& stale = with_role(RoleName::follower);
  deafen(stale);
  command(leader, "/tls", R"({"require":true})");
  heal_after(500ms);
  const Who in_plain{.token = with_token.token, .is_plain = true};
  EXPECT_THAT(ask(stale, in_plain, "/members", R"({"changes":"9 learner 10.0.0.9:7101"})"),
              HasSubstr("plain text on a TLS port"));
  EXPECT_EQ(status_of(leader).members->members.size(), 3u);
}

TEST_F(OldList, WhileTlsIsOptionalAFollowerAsksTheLeaderForAPlainCallerOnly) {
  found(3, [](ReplicaOptions& options) { options.tls.mode = TlsMode::optional; });
  Server& follower = with_role(RoleName::follower);
  const auto in_plain = connect(follower, {.token = with_token.token, .is_plain = true});
  const auto over_tls = connect(follower, with_token);
  deafen(follower);
  in_plain->connector.call({.kind = a_command, .body = "plain"}, 5s, [](auto) {});
  over_tls->connector.call({.kind = a_command, .body = "encrypted"}, 5s, [](auto) {});
  run_for(300ms);
  EXPECT_TRUE(is_applied("encrypted"));
  EXPECT_FALSE(is_applied("plain"));
  heal_after(0s);
  run_for(300ms);
  EXPECT_TRUE(is_applied("plain"));
}

TEST_F(OldList, ATokenSparesNoConfirmationOnAPortWithoutTokens) {
  found(1, [](ReplicaOptions& options) { options.tls.mode = TlsMode::optional; });
  const Guard& guard = servers_[0].process->host.guard();
  const Login login{.proof = {true, nullptr}, .token = "any"};
  EXPECT_TRUE(may_be_shut_out(login, {.is_local = true}, guard));
  EXPECT_FALSE(may_be_shut_out(login, {.tokens = {"any"}}, guard));
}

TEST_F(OldList, ALeaderThatIsCutOffConfirmsNothingButGivesALocalBackup) {
  found(3);
  const Who ann = certified("ann");
  Server& leader = with_role(RoleName::leader);
  isolate(leader);
  EXPECT_THAT(ask(leader, ann, "/transfer", "{}"), HasSubstr("cannot confirm the list of users"));
  EXPECT_THAT(ask(leader, ann, "/backup", R"({"local":true})"), testing::StartsWith("200 "));
}

TEST_F(OldList, AnEditThatWaitsBehindTheRemovalOfItsAuthorIsRefused) {
  found(3);
  const Who ann = certified("ann");
  Server& leader = with_role(RoleName::leader);
  AccessEditor& editor = leader.process->host.editor();
  for (int count = 0; count < 50; ++count)
    editor.change_user({.name = std::to_string(count), .role = UserRole::read}, 30s, [](auto) {});
  editor.change_user({.name = "ann", .remove = true}, 30s, [](auto) {});
  EXPECT_THAT(ask(leader, ann, "/users", R"({"name":"ann","role":"admin"})"), testing::StartsWith("403 "));
  EXPECT_EQ(access_of(leader).find("ann"), nullptr);
}

TEST_F(OldList, ANewNodeShowsAUserOnlyItsStatusUntilItHasTheList) {
  found(3);
  const Who ann = certified("ann");
  remove(servers_[0], "ann");
  Server& added = add_server(4, 0);
  start(added);
  isolate(added);
  EXPECT_THAT(ask(added, ann, "/status"), testing::StartsWith("200 "));
  EXPECT_THAT(ask(added, ann, "/access"), HasSubstr("cannot confirm"));
  const auto user = connect(added, ann);
  const auto read = await<client::Answer>(
      [&](auto done) { user->connector.call({.kind = a_query, .level = ReadLevel::local}, 1s, std::move(done)); });
  ASSERT_FALSE(read);
  EXPECT_THAT(read.error().message, HasSubstr("cannot confirm"));
}

TEST_F(OldList, AUserIsRemovedWhileTheLeaderTakesNoMoreReads) {
  found(3, [](ReplicaOptions& options) {
    add_tuning(options, [](ReplicaSettings& settings) { settings.node.max_waiting_reads = 1; });
  });
  Server& leader = with_role(RoleName::leader);
  bool goes_on = true;
  std::function<void()> read = [&] {
    leader.node().read({}, [&](auto) {
      if (goes_on) read();
    });
  };
  read();
  EXPECT_THAT(ask(leader, certified("root"), "/users", R"({"name":"ann","remove":true})"), testing::StartsWith("200 "));
  goes_on = false;
  run_for(1s);
}

TEST_F(OldList, ACommandThatALeaderHasJudgedDoesNotReachItsSuccessor) {
  std::unique_ptr<Caller> user;
  send_to_deposed_leader([&](Server& leader, const Who& who) {
    user = connect(leader, who);
    user->connector.call({.kind = a_command, .body = "late"}, 30s, [](auto) {});
  });
  EXPECT_FALSE(is_applied("late"));
}

TEST_F(OldList, ALostCommandIsRefusedIfItIsSentAgainAfterTheFirstUser) {
  found(3);
  Server& follower = with_role(RoleName::follower);
  for (const std::string user : {"first", "second"}) {
    isolate(follower);
    command(with_role(RoleName::leader), "/users", fmt::format(R"({{"name":"{}","role":"read"}})", user));
    follower.node().submit(std::as_bytes(std::span(user)), {.timeout = 40s}, [](auto) {});
    heal_after(9s);
    run_for(40s);
    EXPECT_EQ(is_applied(user), user == "second") << user;
  }
}

TEST_F(OldList, AUserWhoLeavesAFollowerClosesItsSessionUnlessItWasRemoved) {
  have_sessions_ = true;
  found(3);
  Server& leader = with_role(RoleName::leader);
  Server& follower = with_role(RoleName::follower);
  for (const bool is_removed : {false, true}) {
    const auto user = connect(follower, certified("ann"));
    const std::uint64_t session = std::stoull(call(*user, client::RequestKind::session, ""));
    deafen(follower);
    if (is_removed) remove(leader, "ann");
    const Index before = status_of(leader).raft.last;
    user->connector.call({.kind = client::RequestKind::session, .session = session}, 3s, [](auto) {});
    user->connector.close();
    heal_after(100ms);
    run_for(1s);
    EXPECT_EQ(status_of(leader).raft.last, is_removed ? before : before.next());
  }
}

TEST_F(OldList, RequestsThatWaitForALeaderKeepNoOthersOut) {
  found(3);
  const Who ann = certified("ann");
  Server& server = with_role(RoleName::follower);
  isolate(server);
  sim::SimPlatform tool(operator_);
  const std::string& host = server.computer.host;
  const AdminTarget port{{.host = host, .port = "9101"}, protect_blocking(tool.executor(), ann.context, host)};
  std::deque<AdminCall> calls;
  for (std::size_t count = 0; count < HttpServer::max_connections; ++count) {
    calls.emplace_back(tool.network(), port, "/verify", "{}", 1min, [](auto) {});
    run_for(10ms);
  }
  EXPECT_THAT(ask(server, ann, "/verify", "{}"), testing::StartsWith("503 "));
  EXPECT_THAT(ask(server, {}, "/health"), testing::StartsWith("200 "));
  EXPECT_THAT(ask(server, ann, "/status"), testing::StartsWith("200 "));
  heal_after(200ms);
  remove(server, "ann");
}

}  // namespace
}  // namespace keel::test
