// Consumers of whole replicas and of clients, on virtual time.
#include "../../server/access/virtual_cluster.hpp"
#include "client/consumer_core.hpp"
#include "client/frame_connection.hpp"
#include "client/remote_source.hpp"

namespace keel::test {
namespace {

class Following : public VirtualCluster {
 protected:
  // A keel::Client without its thread.
  struct Remote {
    Remote(sim::Computer& computer, std::vector<std::string> servers)
        : platform(computer), connector(platform.network(), {.servers = std::move(servers)}, {.cluster = "shop"}) {}
    ~Remote() { hub->stop(); }
    sim::SimPlatform platform;
    client::Connector connector;
    std::shared_ptr<client::ConsumerHub> hub = std::make_shared<client::ConsumerHub>(
        platform.executor(), [this] { return std::make_unique<client::RemoteSource>(connector); });
  };
  // Without `servers`, it knows all.
  client::ConsumerHub& remote(const Who& who = with_token, std::vector<std::string> servers = {}) {
    for (std::size_t i = servers.empty() ? 0 : servers_.size(); i < servers_.size(); ++i)
      servers.push_back(servers_[i].computer.host + ":7201");
    Remote& made = remotes_.emplace_back(operator_, std::move(servers));
    const std::string token = who.password.empty() ? who.token : client::token_of({who.user, who.password});
    made.connector.use(
        [fixed = client::Credentials{token, context_of(who)}](WallTime, const client::Credentials&) { return fixed; },
        {}, net::Worker::Kind::at_once);
    return *made.hub;
  }
  static client::ConsumerHub& local(Server& server) { return server.process->host.consumers(); }

  Index submit(Server& server, const std::string& text) {
    const auto applied = await<Applied>([&](auto done) { server.calls().submit(text, 20s, std::move(done)); });
    EXPECT_TRUE(applied) << applied.error().message;
    return applied.value_or(Applied()).position.index;
  }
  Result<FollowedBatch> next(Consumer& consumer) {
    return await<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); });
  }
  // The texts of one batch, a line each; or the error's code.
  std::string next_text(Consumer& consumer) {
    const auto batch = next(consumer);
    if (!batch) return std::string(to_string(batch.error().code));
    std::string text;
    for (const FollowedCommand& command : *batch)
      text.append(command.text()).append("\n");
    return text;
  }
  Result<SnapshotPiece> next_piece(Consumer& consumer) {
    return await<SnapshotPiece>([&](auto done) { consumer.read_snapshot(std::move(done)); });
  }
  // Reads the rest of a snapshot, and then all commands after it.
  std::string rebuild(Consumer& consumer, std::string state = {}) {
    for (bool is_last = false; !is_last;) {
      const auto piece = next_piece(consumer);
      if (!piece) return piece.error().message;
      EXPECT_TRUE(piece->offset == 0 || piece->offset == state.size());
      state = state.substr(0, piece->offset) + piece->bytes;
      is_last = piece->is_last;
    }
    for (std::string more; (more = next_text(consumer)).ends_with('\n');)
      state += more;
    return state;
  }
  void compact(Server& server) {
    for (int round = 0; round < 2; ++round) {
      submit(server, "between");
      ASSERT_TRUE(await<Index>([&](auto done) { server.node().take_snapshot(std::move(done)); }));
    }
  }
  void add_user(const std::string& name, UserRole role) {
    ASSERT_TRUE(await<bool>([&](auto done) {
      servers_[0].process->host.editor().change_user({.name = name, .role = role}, 10s, std::move(done));
    }));
    authority_.user(tools_, name, role, for_a_year());
  }

  std::deque<Remote> remotes_;
};

TEST_F(Following, LocalAndRemoteConsumersGetTheSameFieldsAndThenAnEmptyBatch) {
  found(2);
  const Index index = submit(servers_[0], "hello");
  for (client::ConsumerHub* hub : {&local(servers_[0]), &local(servers_[1]), &remote()}) {
    Consumer consumer = hub->follow(Index(0), {.wait = 3500ms});
    const auto batch = next(consumer);
    ASSERT_EQ(batch.value().size(), 1u);
    const FollowedCommand& command = batch->front();
    EXPECT_EQ(command.text(), "hello");
    EXPECT_EQ(command.index, index);
    EXPECT_EQ(command.term, status_of(servers_[0]).raft.term);
    EXPECT_EQ(command.time, servers_[0].node().log_time());
    EXPECT_EQ(consumer.position(), index.next());
    const sim::SimTime began = timeline_.now();
    EXPECT_EQ(next_text(consumer), "");
    EXPECT_THAT(timeline_.now() - began, AllOf(testing::Ge(3500ms), testing::Lt(3600ms)));
  }
}

TEST_F(Following, ConsumersOfOneReplicaShareTheBytes) {
  found(1);
  submit(servers_[0], "hello");
  Consumer one = local(servers_[0]).follow(Index(1));
  Consumer other = local(servers_[0]).follow(Index(1));
  const auto batch = next(one);
  EXPECT_EQ(batch->front().bytes.data(), next(other)->front().bytes.data());
}

TEST_F(Following, AClientGoesOnWhicheverServerDiesIsSilentOrIsCutOff) {
  found(3);
  std::deque<Consumer> consumers;
  for (Server& server : servers_) {  // a consumer for each server
    for (Server& other : servers_) {
      if (&other != &server) fabric_.cut(operator_.host, other.computer.host);
    }
    EXPECT_EQ(next_text(consumers.emplace_back(remote().follow(Index(1), {.wait = 0s}))), "");
    for (Server& other : servers_)
      fabric_.heal(operator_.host, other.computer.host);
  }
  const auto expect_all_get = [&](Server& through, const std::string& text) {
    submit(through, text);
    run_for(3s);
    for (Consumer& consumer : consumers)
      EXPECT_EQ(next_text(consumer), text + "\n");
  };
  Server& leader = with_role(RoleName::leader);
  leader.stop();
  expect_all_get(with_role(RoleName::follower), "after a crash");
  start(leader);
  settle();
  for (std::size_t i = 0; i < 3; ++i) {
    fabric_.cut(servers_[i].computer.host, operator_.host);
    expect_all_get(servers_[i], "after silence");
    fabric_.heal(servers_[i].computer.host, operator_.host);
  }
  for (std::size_t i = 0; i < 3; ++i) {
    set_isolated(servers_[i], true);
    run_for(4s);
    expect_all_get(servers_[(i + 1) % 3], "after a partition");
    set_isolated(servers_[i], false);
    settle();
  }
}

TEST_F(Following, AClientAsksEveryServerBeforeItSaysCompacted) {
  found(3);
  submit(servers_[0], "early");
  compact(servers_[1]);
  const Index first = servers_[1].node().raft().log().first();
  compact(servers_[0]);
  for (int each = 0; each < 4; ++each) {  // they begin with different servers
    Consumer consumer = (each == 0 ? remote() : *remotes_.back().hub).follow(Index(1));
    EXPECT_THAT(next_text(consumer), testing::StartsWith("early\n"));
  }
  compact(servers_[2]);
  Consumer late = remote().follow(Index(1));
  EXPECT_EQ(next(late).error().first_available, first.value());
  servers_[1].stop();
  EXPECT_GT(next(late).error().first_available, first.value());
}

TEST_F(Following, ALateConsumerGetsTheMachinesOwnSnapshotAndGoesOnWithoutAGap) {
  have_sessions_ = true;
  found(1);
  submit(servers_[0], std::string(250, 'x'));
  compact(servers_[0]);
  submit(servers_[0], "after the snapshot");
  for (client::ConsumerHub* hub : {&local(servers_[0]), &remote()}) {
    Consumer consumer = hub->follow(Index(1), {.wait = 0s, .max_bytes = 100});
    EXPECT_EQ(next_text(consumer), "compacted");
    const auto first = next_piece(consumer);
    EXPECT_EQ(first.value().bytes.size(), 100u);
    EXPECT_EQ(rebuild(consumer, first->bytes), servers_[0].process->machine.save());
  }
}

TEST_F(Following, ASnapshotIsTakenIfThereIsNoneAndBeginsAgainIfItIsReplaced) {
  found(1);
  submit(servers_[0], std::string(250, 'x'));
  Consumer consumer = remote().follow(Index(1), {.wait = 0s, .max_bytes = 100});
  const auto first = next_piece(consumer);
  run_for(10s);
  compact(servers_[0]);
  const auto again = next_piece(consumer);
  EXPECT_EQ(again.value().offset, 0u);
  EXPECT_GT(again->index, first.value().index);
  EXPECT_EQ(rebuild(consumer, again->bytes), servers_[0].process->machine.save());
}

TEST_F(Following, ANameFollowsWhatWasAcknowledgedAndAnIdleConsumerWritesNothing) {
  found(2);
  Server& follower = with_role(RoleName::follower);
  for (client::ConsumerHub* hub : {&local(follower), &remote()}) {
    const Index index = submit(follower, "hello");
    Consumer consumer = hub->follow(index, {.name = "export"});
    EXPECT_EQ(next_text(consumer), "hello\n");
    run_for(5s);
    EXPECT_EQ(status_of(follower).consumers.at("export"), index);
    EXPECT_EQ(next_text(consumer), "");
    EXPECT_EQ(status_of(follower).consumers.at("export"), index.next());
    const Index last = status_of(follower).raft.last;
    EXPECT_EQ(next_text(consumer), "");
    EXPECT_EQ(status_of(follower).raft.last, last);
    EXPECT_TRUE(await<void>([&](auto done) { consumer.release(std::move(done)); }));
    run_for(1s);
    EXPECT_THAT(status_of(follower).consumers, testing::IsEmpty());
  }
}

TEST_F(Following, AConsumerThatKeepsUpGetsFewBatches) {
  found(1);
  Consumer consumer = local(servers_[0]).follow(Index(1), {.linger = 100ms});
  for (int i = 0; i < 100; ++i) {
    timeline_.post(0, timeline_.now() + i * 2ms,
                   [this] { servers_[0].calls().submit("x", 1s, [](const Result<Applied>&) {}); });
  }
  std::size_t batches = 0;
  for (std::size_t got = 0; got < 100; ++batches)
    got += next(consumer).value().size();
  EXPECT_LE(batches, 4u);
}

TEST_F(Following, RolesAndAuthorizeApplyAndARemovedUserGetsNothingMore) {
  found(1, [](ReplicaOptions& options) {
    options.authorize = [](const AccessRequest& request) {
      return request.kind != AccessRequest::Kind::snapshot && request.text != "theirs";
    };
  });
  add_user("reader", UserRole::read);
  add_user("writer", UserRole::write);
  submit(servers_[0], "hello");
  const auto first_batch = [&](const Who& who, const std::string& name) {
    Consumer consumer = remote(who).follow(Index(1), {.name = name});
    return next_text(consumer);
  };
  EXPECT_EQ(first_batch({}, ""), "invalid");
  EXPECT_EQ(first_batch({.certificate = "reader"}, "mine"), "denied");
  EXPECT_EQ(first_batch({.certificate = "writer"}, "theirs"), "denied");
  EXPECT_EQ(first_batch({.certificate = "writer"}, "mine"), "hello\n");

  Consumer consumer = remote({.certificate = "reader"}).follow(Index(1));
  EXPECT_EQ(next_piece(consumer).error().code, ErrorCode::denied);
  EXPECT_EQ(next_text(consumer), "hello\n");
  // The command is applied together with the removal, while the consumer waits.
  timeline_.post(0, timeline_.now() + 500ms, [this] {
    ServerCore& host = servers_[0].process->host;
    host.editor().change_user({.name = "reader", .remove = true}, 10s, [](const Result<bool>&) {});
    host.group().calls().submit("secret", 10s, [](const Result<Applied>&) {});
  });
  EXPECT_EQ(next_text(consumer), "denied");
  EXPECT_EQ(next_text(consumer), "invalid");
}

TEST_F(Following, AConsumerGoesOnWithRenewedCredentialsWhenItsOldOnesEnd) {
  found(3);
  authority_.user(tools_, "reader", UserRole::read, {now(), 5s});
  client::ConsumerHub& hub = remote();
  remotes_.back().connector.use(
      [this](WallTime, const client::Credentials&) {
        return client::Credentials{"", context_of({.certificate = "reader"})};
      },
      {}, net::Worker::Kind::at_once);
  Consumer consumer = hub.follow(Index(1), {.wait = 10s});
  submit(servers_[0], "first");
  ASSERT_EQ(next_text(consumer), "first\n");
  authority_.user(tools_, "reader", UserRole::read, for_a_year());
  EXPECT_EQ(next_text(consumer), "");
  submit(servers_[0], "second");
  EXPECT_EQ(next_text(consumer), "second\n");
}

// Refuses as 0.2.0 does.
class OldServer final : public client::FrameConnection {
 public:
  OldServer(Executor& executor, std::unique_ptr<net::Stream> stream) : FrameConnection(executor, std::move(stream)) {}
  void start() { receive(); }

 private:
  void on_frame(ByteView frame) override {
    EXPECT_NE(client::decode<client::Hello>(frame).value().version, 1u);
    send(client::Welcome{.refusal = ErrorCode::wrong_version, .reason = "upgrade the older one"});
  }
  void on_end(const Error&) override {}
};

TEST_F(Following, AnOldServerIsPassedByOrNamed) {
  found(1, [](ReplicaOptions& options) { options.tls.directory.clear(); });
  submit(servers_[0], "hello");
  sim::SimPlatform old(operator_);
  std::vector<std::shared_ptr<OldServer>> lines;
  const auto listener = old.network().listen(
      net::Address::parse("10.1.0.1:7201").value(), {[&](std::unique_ptr<net::Stream> stream) {
        lines.emplace_back(std::make_shared<OldServer>(old.executor(), std::move(stream)))->start();
      }});
  const Who plain{.token = with_token.token, .is_plain = true};
  Consumer refused = remote(plain, {"10.1.0.1:7201"}).follow(Index(1));
  EXPECT_EQ(next_text(refused), "wrong_version");
  for (const auto& servers :
       {std::vector<std::string>{"10.1.0.1:7201", "10.0.0.1:7201"}, {"10.0.0.1:7201", "10.1.0.1:7201"}}) {
    Consumer served = remote(plain, servers).follow(Index(1));
    EXPECT_EQ(next_text(served), "hello\n");
  }
}

TEST_F(Following, WrongUseAndLostServersAreErrorsThatChangeNothing) {
  found(1);
  for (const FollowOptions& options :
       {FollowOptions{.name = "a b"}, {.wait = -1s}, {.timeout = 0s}, {.max_bytes = 0}, {.linger = -1s}}) {
    Consumer consumer = local(servers_[0]).follow(Index(1), options);
    EXPECT_EQ(next_text(consumer), "invalid");
  }
  Consumer waiting = local(servers_[0]).follow(Index(1), {.wait = Duration::max(), .timeout = Duration::max()});
  EXPECT_EQ(await<void>([&](auto done) { waiting.release(std::move(done)); }).error().code, ErrorCode::invalid);
  auto pending = waiting.next();
  EXPECT_EQ(next_text(waiting), "conflict");
  Consumer far = remote().follow(Index(1), {.wait = 1s, .timeout = 2s});

  close(servers_[0]);
  EXPECT_EQ(pending.get().error().code, ErrorCode::stopping);
  EXPECT_EQ(waiting.next().get().error().code, ErrorCode::stopping);
  EXPECT_EQ(next_text(far), "no_leader");
  start(servers_[0]);
  submit(servers_[0], "back");
  EXPECT_EQ(next_text(far), "back\n");
}

}  // namespace
}  // namespace keel::test
