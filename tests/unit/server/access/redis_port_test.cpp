// keelkv's port on whole replicas. Their journals keep its commands, and nothing executes them.
#include <spdlog/sinks/null_sink.h>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "random_removals.hpp"
#include "runtime/tls/tls_stream.hpp"

namespace keel::test {
namespace {

class RedisPort : public RandomRemovals {
 protected:
  struct Port {
    explicit Port(Process& process)
        : host(process.host),
          replica(process.host.group().node(), process.host.guard(), process.host.editor(),
                  process.platform.executor()),
          server(process.platform.executor(), settings, replica, machine, log) {
      settings.listen = {"0.0.0.0", 6401};
      settings.command_timeout = 20s;
      server.turns().set_length(1h);
      EXPECT_TRUE(server.listen(process.platform.network()));
    }
    ~Port() { host.kill(); }

    sim::SimServerCore& host;
    keelkv::KvSettings settings;
    keelkv::KvMachine machine;
    spdlog::logger log{"test", std::make_shared<spdlog::sinks::null_sink_st>()};
    keelkv::NodeReplica replica;
    keelkv::KvServer server;
  };

  static Port& port_of(const Server& server) {
    if (!server.process->own_port) server.process->own_port = std::make_shared<Port>(*server.process);
    return *static_cast<Port*>(server.process->own_port.get());
  }
  void send(const Server& server, const Who& who, const std::string& line) {
    port_of(server);
    auto plain = tool_.network().connect({{server.computer.host, 6401}});
    streams_.push_back(tls::dial(tool_.executor(), std::move(plain), {who.context, worker_, "", "shop"}));
    run_for(20ms);
    const std::string request = line + "\r\n";
    const ByteView bytes = std::as_bytes(std::span(request));
    (void)streams_.back()->write(std::span(&bytes, 1));
  }
  void send_everywhere(const Who& who, const std::string& text) override {
    for (const Server* server : running()) {
      EXPECT_NE(port_of(*server).settings.password, "late");
      send(*server, who, "SET key " + text);
      send(*server, who, "MULTI\r\nSET key " + text + "\r\nEXEC");
      send(*server, who, "CONFIG SET requirepass " + text);
      if (text == "late") send(*server, who, "ACL SETUSER late on");
    }
  }
  bool was_written(std::string_view text) {
    return with_role(RoleName::leader).process->machine.save()->contains(text);
  }

  sim::SimPlatform tool_{operator_};
  std::shared_ptr<net::Worker> worker_ = std::make_shared<net::Worker>(tool_.executor(), net::Worker::Kind::at_once);
  std::vector<std::unique_ptr<net::Stream>> streams_;
};

TEST_P(RedisPort, NothingThatIsSentAfterARemovalIsApplied) {
  ASSERT_NO_FATAL_FAILURE(run_rounds());
  EXPECT_TRUE(was_written("concurrent"));
  EXPECT_FALSE(was_written("late"));
}

TEST_P(RedisPort, AWriteThatALeaderHasJudgedDoesNotReachItsSuccessor) {
  send_to_deposed_leader([this](Server& leader, const Who& who) { send(leader, who, "SET key late"); });
  EXPECT_FALSE(was_written("late"));
}

// A request can be read after an append and before the node's turn. Its forward would then claim to know the user.
TEST_P(RedisPort, AFollowerConfirmsAWriteAsSoonAsItsLogHasTheFirstUser) {
  found(3);
  Server& follower = with_role(RoleName::follower);
  keelkv::NodeReplica& replica = port_of(follower).replica;
  const Instant deadline = follower.process->platform.executor().now() + 5s;
  ASSERT_TRUE(await<Index>([&](auto done) { replica.confirm_list(deadline, std::move(done)); }));
  ASSERT_EQ(replica.list_state(), keelkv::ListState::follows);
  with_role(RoleName::leader).process->host.editor().change_user({.name = "ann", .role = UserRole::read}, 5s, [](auto) {
  });
  ASSERT_TRUE(run_until([&] { return !access_of(follower).users.empty(); }));
  ASSERT_TRUE(follower.process->host.guard().access().users.empty());
  EXPECT_EQ(replica.list_state(), keelkv::ListState::unconfirmed);
  run_for(1s);
}

TEST_P(RedisPort, TheDefaultUserIsEnabledWithoutARole) {
  found(1);
  port_of(servers_[0]);
  command(servers_[0], "/users", R"({"name":"default","enabled":false})");
  command(servers_[0], "/users", R"({"name":"default","enabled":true})");
  EXPECT_THAT(access_of(servers_[0]).users, testing::ElementsAre(User{.name = "default"}));
}

TEST_P(RedisPort, ALockedUserIsShownWithoutAPassword) {
  found(1);
  port_of(servers_[0]).settings.password = "shared";
  send(servers_[0], certified("root"), "ACL SETUSER default >own\r\nACL SETUSER default <own");
  run_for(2s);
  ASSERT_THAT(access_of(servers_[0]).users.at(0).password_hashes, testing::ElementsAre("!"));
  EXPECT_THAT(ask(servers_[0], with_token, "/access"), HasSubstr(R"("passwords":0)"));
}

TEST_P(RedisPort, ASaveEndsOnARestartedNodeThatHasNoLeader) {
  found(3);
  Server& server = servers_[0];
  isolate(server);
  start(server);
  const auto saved = std::make_shared<std::optional<Result<Index>>>();
  port_of(server).replica.save([saved](Result<Index> result) { *saved = std::move(result); });
  ASSERT_TRUE(run_until([&] { return saved->has_value(); }, 5s));
  ASSERT_FALSE(**saved);
  EXPECT_EQ((*saved)->error().code, ErrorCode::no_leader);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RedisPort, testing::Range<std::uint64_t>(1, 1 + seed_count(2)));

}  // namespace
}  // namespace keel::test
