// Clients and operators of hosts.
#include "client/remote_source.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

class GroupClients : public HostsTest {};

TEST_P(GroupClients, FindEachLeaderAndThenAskNoOtherHost) {
  found(5);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  ASSERT_TRUE(create({2, {5}}));
  Remote& client = add_client(false);
  for (int count = 1; count <= 3; ++count) {
    EXPECT_EQ(add(client, 1, "a"), std::to_string(count));
    EXPECT_EQ(add(client, 2, "a"), std::to_string(count));
    run_for(100ms);
  }
  std::vector<std::uint64_t> asked;
  for (std::uint64_t id = 1; id <= 5; ++id) {
    server(id).options.authorize = [&asked, id](const AccessRequest& request) {
      if (request.group == 1) asked.push_back(id);
      return request.group != 2 || request.kind == AccessRequest::Kind::query;
    };
    start(id);
    run_for(3s);
  }
  for (int count = 0; count < 3; ++count) {
    EXPECT_EQ(get(client, 1, "a"), "3");
    run_for(500ms);
  }
  asked.clear();
  EXPECT_EQ(add(client, 1, "a"), "4");
  EXPECT_EQ(asked, std::vector{leader_of(1)});
  EXPECT_THAT(add(client, 2, "a"), StartsWith("denied"));
  EXPECT_EQ(get(client, 2, "a"), "3");
}

TEST_P(GroupClients, FollowAGroupThroughMovesAndFailuresAndApplyEachCommandOnce) {
  found(5, [](HostOptions& options) { options.sessions.emplace(); });
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  Remote& client = add_client(true);
  int count = 0;
  bool goes_on = true;
  std::function<void()> next = [&] {
    client.call(client::RequestKind::command, 1, "a", 30s, [&](const Result<std::string>& reply) {
      EXPECT_EQ(reply.value_or("no reply"), std::to_string(++count));
      if (goes_on) later(5ms, next);
    });
  };
  next();
  ASSERT_TRUE(move(1, {1, 4}));
  ASSERT_TRUE(move(1, {2, 5}));
  for (const bool is_killed : {true, false}) {
    run_for(1s);
    const std::uint64_t leader = leader_of(1);
    is_killed ? kill(leader) : server(leader).process->on_each_thread(&sim::SimExecutor::pause);
    run_for(20ms);
    const int before = count;
    EXPECT_TRUE(run_until([&] { return count > before + 10; }, is_killed ? 1s : 4s));
    is_killed ? start(leader) : server(leader).process->on_each_thread(&sim::SimExecutor::resume);
  }
  run_for(1s);
  goes_on = false;
  run_for(1s);
  EXPECT_EQ(get(client, 1, "a"), std::to_string(count));
}

TEST_P(GroupClients, GetANamedErrorAtOnceAndAGroupWithoutQuorumDelaysNoOther) {
  found(4);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  ASSERT_TRUE(create({2, {1}}));
  ASSERT_TRUE(create({3, {4}}));
  ASSERT_TRUE(remove(2));
  Remote& client = add_client(false);
  sim::SimTime began = now();
  EXPECT_THAT(add(client, 2, "a"), AllOf(StartsWith("not_found"), HasSubstr("removed")));
  EXPECT_THAT(get(client, 9, "a"), AllOf(StartsWith("not_found"), HasSubstr("no group 9")));
  EXPECT_THAT(add(client, 1, std::string(2u << 20, 'x')), StartsWith("too_large"));
  EXPECT_THAT(add(client, 0, "a"), HasSubstr("Client::group"));
  EXPECT_LT(now() - began, 500ms);

  kill(4);
  run_for(2s);
  std::optional<Result<std::string>> lost;
  client.call(client::RequestKind::command, 3, "a", 2s, [&](auto reply) { lost = reply; });
  run_for(1s);
  began = now();
  EXPECT_EQ(add(client, 1, "a"), "1");
  EXPECT_LT(now() - began, 50ms);
  run_for(1s);
  const Result<std::string> reply = lost.value_or("no answer");
  ASSERT_FALSE(reply);
  EXPECT_EQ(reply.error().code, ErrorCode::no_leader);
}

TEST_P(GroupClients, GetPastAHostThatNamesOneWhichCannotServe) {
  found(5);
  ASSERT_TRUE(create({1, {1, 3, 4}}));
  for (const std::uint64_t few : {1, 2}) {  // so that host 2 always names host 1, which has no majority
    for (const std::uint64_t many : {3, 4, 5}) {
      set_cut(few, many, true);
      set_cut(many, few, true);
    }
  }
  run_for(10s);
  for (int count = 1; count <= 8; ++count)  // each client begins at a random host
    ASSERT_EQ(add(add_client(false), 1, "a"), std::to_string(count));
}

TEST_P(GroupClients, ThatNoHostAcceptsAreToldSo) {
  found(3);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  for (std::uint64_t id = 1; id <= 3; ++id) {
    server(id).computer.tokens = {"another-token-of-the-hosts"};
    start(id);
  }
  const sim::SimTime began = now();
  EXPECT_THAT(add(add_client(false), 1, "a"), AllOf(StartsWith("invalid"), HasSubstr("token")));
  EXPECT_LT(now() - began, 1s);
}

TEST_P(GroupClients, ConsumeTheLogOfAGroupThatFewHostsHave) {
  found(4);
  ASSERT_TRUE(create({1, {3}}));
  EXPECT_EQ(add(3, 1, "key"), "1");
  for (int count = 0; count < 4; ++count) {
    client::RemoteSource source(add_client(false).connector, GroupId(1));
    const auto part = wait<client::LogPart>([&](auto done) { source.read(Index(1), 1000, 1s, 5s, std::move(done)); });
    ASSERT_TRUE(part) << part.error().message;
    ASSERT_EQ(part->commands.size(), 1u);
    EXPECT_EQ(part->commands[0].text(), "key");
  }
}

TEST_P(GroupClients, TheAdminPortShowsTotalsAndTheWorstGroupsFirst) {
  found(4);
  ASSERT_TRUE(create({1, {1, 2, 3}, "<b>"}));
  ASSERT_TRUE(create({2, {1, 2, 4}}));
  ASSERT_TRUE(create({3, {1, 4}}));
  run_for(1s);
  EXPECT_THAT(ask(1, "/groups"), AllOf(HasSubstr(R"("in_cluster":3,"here":3)"), HasSubstr(R"("groups":[])")));
  kill(4);
  run_for(5s);
  EXPECT_THAT(ask(1, "/groups"), AllOf(HasSubstr(R"("unavailable":1,"degraded":1)"),
                                       testing::ContainsRegex(R"("id":"3".*no_leader.*"id":"2".*host 4 is down)")));
  EXPECT_THAT(ask(1, "/groups?only=all&after=1&limit=1"),
              AllOf(HasSubstr(R"("id":"2")"), Not(HasSubstr(R"("id":"3")"))));
  EXPECT_THAT(ask(1, "/groups?only=sick"), AllOf(StartsWith("400"), HasSubstr("expected all")));
  EXPECT_THAT(ask(1, "/metrics"),
              AllOf(HasSubstr("keel_groups 3\n"), HasSubstr("keel_group_replicas{state=\"unavailable\"} 1\n")));
  EXPECT_THAT(ask(1, "/status"), HasSubstr(R"("groups":3)"));
  EXPECT_THAT(ask(1, "/status"), HasSubstr(R"({"use":"vote","floor_bytes":)"));
}

TEST_P(GroupClients, NoHostCanStopThatAGroupNeedsAndAGroupWithoutHostsIsReported) {
  found(5);
  ASSERT_TRUE(create({1, {3, 4, 5}}));
  const auto metrics = [&] { return ask(host(1).core().group().node().raft().leader().value(), "/metrics"); };
  const auto can_stop = [](int id, int yes) {
    return testing::ContainsRegex(fmt::format("keel_member_can_stop[^ ]*\"{}\"[^ ]* {}", id, yes));
  };
  run_for(2s);
  EXPECT_THAT(metrics(), AllOf(can_stop(1, 1), can_stop(4, 1)));
  ASSERT_TRUE(create({2, {5}}));
  EXPECT_THAT(metrics(), AllOf(can_stop(4, 1), can_stop(5, 0)));
  kill(2);
  EXPECT_EQ(code_of(move(1, {3, 2}, 3s)), ErrorCode::timed_out);
  EXPECT_THAT(metrics(), AllOf(can_stop(1, 1), can_stop(3, 0), can_stop(4, 0)));
  start(2);
  ASSERT_TRUE(move(1, {2, 3}));
  kill(5);
  run_for(8s);
  EXPECT_THAT(metrics(), AllOf(can_stop(1, 1), can_stop(3, 0), can_stop(4, 0)));
  EXPECT_THAT(ask(1, "/groups"), AllOf(HasSubstr(R"("unavailable":1)"), HasSubstr("all of its hosts are down")));
  EXPECT_EQ(list(1, {.only = GroupFilter::unhealthy}).groups.at(0).info.id, 2u);
}

TEST_P(GroupClients, ATimeoutNamesNoCauseThatIsLongPast) {
  found(3);
  ASSERT_TRUE(create({1, {3}}));
  Remote& client = add_client(false);
  kill(3);
  run_for(3s);
  EXPECT_THAT(add(client, 1, "a", 1s), HasSubstr("none of its hosts is up"));
  std::optional<Result<std::string>> reply;
  client.call(client::RequestKind::read, 1, "a", 12s, [&](Result<std::string> each) { reply = std::move(each); });
  run_for(1s);
  server(3).options.clients = {};
  start(3);
  ASSERT_TRUE(run_until([&] { return reply.has_value(); }));
  const Result<std::string> ended = reply.value_or("");
  EXPECT_THAT(ended ? *ended : ended.error().message, HasSubstr("is on other hosts"));
}

TEST_P(GroupClients, AHostThatStartsWithoutAMajorityListsItsReplicas) {
  found(3);
  ASSERT_TRUE(create({1, {1, 2, 3}, "shared"}));
  ASSERT_TRUE(create({2, {1}, "own"}));
  ASSERT_EQ(add(1, 2, "a"), "1");
  EXPECT_FALSE(list(1).catalogue_problem);
  for (std::uint64_t id = 1; id <= 3; ++id)
    kill(id);
  start(1);
  run_for(5s);
  const GroupList listed = list(1);
  EXPECT_TRUE(listed.catalogue_problem);
  ASSERT_EQ(listed.groups.size(), 2u);
  EXPECT_TRUE(listed.groups[0].problem && !listed.groups[1].problem);
  EXPECT_EQ(listed.groups[0].voters, (std::vector<std::uint64_t>{1, 2, 3}));
  EXPECT_EQ(listed.groups[1].info.data, "own");
  EXPECT_THAT(ask(1, "/groups?only=here&after=1"), AllOf(HasSubstr(R"("id":"2")"), HasSubstr("catalogue_problem")));
  EXPECT_THAT(ask(1, "/backup", R"({"group": 2})"), StartsWith("200"));
}

TEST_P(GroupClients, ReplicasThatDifferAreReported) {
  found(3, [](HostOptions& options) {
    if (options.id != 3) return;
    options.make_machine = [](const GroupInfo&) {
      auto odd = std::make_unique<Counters>();
      EXPECT_TRUE(odd->load("~ odd 1"));
      return odd;
    };
  });
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  EXPECT_THAT(ask(1, "/verify", R"({"group": 2})"), HasSubstr("not_found"));
  EXPECT_THAT(ask(1, "/verify", R"({"group": 1})"), HasSubstr(R"("outcome":"differ")"));
  EXPECT_THAT(ask(1, "/groups"), HasSubstr("the states differ"));
}

TEST_P(GroupClients, AHostIsRemovedOnlyAfterItsGroups) {
  found(4);
  EXPECT_THAT(ask(1, "/groups/create", R"({"id": 1, "voters": "2, 3 4"})"), StartsWith("200"));
  EXPECT_THAT(ask(1, "/groups/create", R"({"id": 2, "voters": "two"})"), StartsWith("400"));
  EXPECT_THAT(ask(1, "/groups/move", R"({"id": 1, "from": 4})"), HasSubstr("'to' is required"));
  EXPECT_THAT(ask(1, "/members", R"({"changes": "4 none"})"), AllOf(StartsWith("409"), HasSubstr("move them away")));
  EXPECT_THAT(ask(4, "/groups/drain", "{}"), StartsWith("200"));
  EXPECT_THAT(ask(4, "/ready"), HasSubstr("drained"));
  EXPECT_THAT(ask(1, "/groups/move", R"({"id": "1", "from": 4, "to": 1})"), StartsWith("200"));
  EXPECT_THAT(ask(1, "/members", R"({"changes": "4 none"})"), StartsWith("200"));
  EXPECT_EQ(add(1, 1, "a"), "1");
  EXPECT_THAT(ask(2, "/groups/remove", R"({"id": 1})"), StartsWith("200"));
  EXPECT_EQ(list(1).in_cluster, 0u);
}

INSTANTIATE_TEST_SUITE_P(Threads, GroupClients, one_thread_and_three);

}  // namespace
}  // namespace keel::test
