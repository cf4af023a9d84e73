// Nodes that take snapshots, drop what these cover from their logs, restart from them, and send them to each other.
#include "cluster.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "keel/storage/memory_snapshot_store.hpp"
#include "node/identity/peers.hpp"
#include "runtime/machine/session_machine.hpp"

namespace keel::test {
namespace {

// Its state is the text of all commands.
class TextMachine final : public SimpleMachine {
 public:
  std::string text;
  int loads = 0;
  std::function<bool()> can_load;  // empty: yes
  bool fails = false;
  bool hangs = false;
  Task resume;  // the batch that hangs
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (fails) throw std::bad_alloc();
    if (!std::exchange(hangs, false)) return SimpleMachine::apply(commands, up_to, std::move(done));
    resume = [this, commands, up_to, done = std::move(done)]() mutable { apply(commands, up_to, std::move(done)); };
  }
  Reply execute(const Command& command) override {
    text += command.text();
    return std::to_string(text.size());
  }
  std::optional<std::string> save() const override { return text; }
  bool load(std::string_view state) override {
    text = state;
    ++loads;
    return !can_load || can_load();
  }
};

class Snapshotting : public testing::Test {
 protected:
  struct Server {
    std::shared_ptr<LogImage> log_image = std::make_shared<LogImage>();
    std::shared_ptr<SnapshotImage> snapshot_image = std::make_shared<SnapshotImage>();
    std::unique_ptr<MemoryLogStore> log;
    std::unique_ptr<MemorySnapshotStore> snapshots;
    std::unique_ptr<TextMachine> machine;
    std::unique_ptr<SessionMachine> sessions;
    std::unique_ptr<FakeTransport> transport;
    std::unique_ptr<Recorder> observer;
    std::unique_ptr<Node> node;
  };

  void SetUp() override {
    for (std::uint64_t id = 1; id <= 3; ++id)
      start(id);
    lead(1);
  }

  Result<void> try_start(std::uint64_t id) {
    Server& server = servers_[id];
    executor_.advance(1ms);  // each start sees another time
    server.log = std::make_unique<MemoryLogStore>(executor_, server.log_image);
    server.snapshots = std::make_unique<MemorySnapshotStore>(executor_, server.snapshot_image);
    server.snapshots->fail_with(store_failure);
    server.machine = std::make_unique<TextMachine>();
    server.machine->can_load = can_load;
    server.sessions = has_sessions ? std::make_unique<SessionMachine>(*server.machine) : nullptr;
    if (server.transport == nullptr) server.transport = std::make_unique<FakeTransport>(network_, NodeId(id));
    server.observer = std::make_unique<Recorder>();
    const Pilot pilot{.transport = *server.transport,
                      .log = *server.log,
                      .machine = has_sessions ? static_cast<StateMachine&>(*server.sessions) : *server.machine,
                      .snapshots = server.snapshots.get(),
                      .observer = server.observer.get()};
    NodeOptions options{.raft = {.id = NodeId(id), .seed = 5}};
    options.snapshot_log_bytes = 10'000;
    if (change_options) change_options(options);
    auto node = server.log_image->last() == Index() ? Node::bootstrap(genesis_, options, pilot, executor_)
                                                    : Node::start(options, pilot, executor_);
    if (!node) return std::unexpected(node.error());
    server.node = std::move(*node);
    return {};
  }
  void start(std::uint64_t id) {
    const auto started = try_start(id);
    ASSERT_TRUE(started) << started.error().message;
  }
  void crash(std::uint64_t id) { servers_.at(id).node.reset(); }

  void lead(std::uint64_t id) {
    for (int tries = 0; tries < 100 && !node(id).status().raft.ready; ++tries) {
      executor_.advance(100ms);
      for (const auto& [other, server] : servers_) {
        if (server.node != nullptr && server.node->status().raft.ready && other != id)
          server.node->transfer_leadership(NodeId(id), {});
      }
    }
    ASSERT_TRUE(node(id).status().raft.ready);
  }
  void submit(int count, std::uint64_t to = 1) {
    for (int i = 0; i < count; ++i) {
      auto ended = std::make_shared<Ended<Applied>>();
      node(to).submit(bytes_of("command " + std::to_string(next_++) + ";"), {}, record(ended));
      executor_.advance(1ms);
      ASSERT_TRUE(ended->ok()) << ended->text();
    }
  }
  std::shared_ptr<Ended<Index>> take(std::uint64_t id) {
    auto ended = std::make_shared<Ended<Index>>();
    node(id).take_snapshot(record(ended));
    executor_.advance(1ms);
    return ended;
  }

  Node& node(std::uint64_t id) { return *servers_.at(id).node; }
  const std::string& text(std::uint64_t id) { return servers_.at(id).machine->text; }
  TextMachine& machine(std::uint64_t id) { return *servers_.at(id).machine; }
  std::uint64_t log_entries(std::uint64_t id) {
    return node(id).raft().log().last().index - node(id).raft().log().base().index;
  }
  Recorder& observer(std::uint64_t id) { return *servers_.at(id).observer; }

  std::vector<Index> on_disk(std::uint64_t id) {
    std::vector<Index> indexes;
    for (const auto& [index, snapshot] : servers_.at(id).snapshot_image->snapshots)
      indexes.push_back(index);
    return indexes;
  }
  void restart_all() {
    for (const std::uint64_t id : {1, 2, 3})
      crash(id);
    for (const std::uint64_t id : {1, 2, 3})
      start(id);
  }
  // Starts all nodes with a release that cannot load their snapshots, and then goes back to the one before.
  void expect_rollback_to_work(const std::function<void()>& start_release, std::string_view cause) {
    submit(500);
    executor_.advance(1s);
    const std::string before = text(1);
    const std::array stored{on_disk(1), on_disk(2), on_disk(3)};
    ASSERT_EQ(stored[0].size(), 2u);
    const bool had_sessions = has_sessions;
    start_release();
    executor_.advance(30s);
    for (const std::uint64_t id : {1, 2, 3}) {
      EXPECT_EQ(on_disk(id), stored[id - 1]);
      EXPECT_EQ(observer(id).count("MachineFailed"), 1u);
      EXPECT_THAT(node(id).status().failure.value_or(Error{}).message,
                  testing::AllOf(testing::HasSubstr(std::string(cause)), testing::HasSubstr("was kept")));
    }
    can_load = nullptr;
    has_sessions = had_sessions;
    store_failure.reset();
    restart_all();
    lead(1);
    executor_.advance(1s);
    for (const std::uint64_t id : {1, 2, 3})
      EXPECT_EQ(text(id), before);
    submit(1);
  }

  // For later starts.
  std::function<void(NodeOptions&)> change_options;
  std::function<bool()> can_load;
  bool has_sessions = false;
  std::optional<Error> store_failure;

  TestExecutor executor_;
  Genesis genesis_ = make_genesis("test", TestCluster::members(3));
  FakeNetwork network_{executor_, genesis_.cluster_id()};
  std::map<std::uint64_t, Server> servers_;
  int next_ = 0;
};

// scenario: SN-01
TEST_F(Snapshotting, LogStaysWithinBounds) {
  std::uint64_t most = 0;
  for (int i = 0; i < 100; ++i) {
    submit(20);
    most = std::max(most, node(1).status().log.bytes);
  }
  EXPECT_LT(most, 60'000u) << "of about 200,000 that were written";
  for (std::uint64_t id = 1; id <= 3; ++id) {
    EXPECT_GT(node(id).status().raft.first, Index(1000)) << "each node compacts its own log";
    EXPECT_EQ(servers_[id].snapshot_image->snapshots.size(), 2u);
    EXPECT_EQ(observer(id).count("SnapshotFailed"), 0u);
  }
}

TEST_F(Snapshotting, AreTakenAfterSomeTimeIfThereWereCommands) {
  change_options = [](NodeOptions& options) { options.snapshot_interval = 1min; };
  crash(1), start(1), lead(1);
  submit(1);
  ASSERT_TRUE(take(1)->ok());
  const Index first = node(1).status().snapshot;
  executor_.advance(2min);
  EXPECT_EQ(node(1).status().snapshot, first) << "nothing has changed since";
  submit(1);
  executor_.advance(1s);
  EXPECT_GT(node(1).status().snapshot, first);
}

TEST_F(Snapshotting, AreTakenWhenTheUsersPolicySaysSo) {
  std::uint64_t most = 0;
  change_options = [&](NodeOptions& options) {
    options.snapshot_policy = [&](const SnapshotSituation& now) {
      most = std::max(most, now.log_bytes);
      if (now.log_bytes > 20'000) throw std::runtime_error("out of order");
      return now.log_bytes > 500;
    };
  };
  crash(1), start(1), lead(1);
  submit(200);
  EXPECT_GT(most, 500u);
  EXPECT_LT(most, 2000u) << "far below the usual limit";
  EXPECT_GT(node(1).status().snapshot, Index(100));
}

TEST_F(Snapshotting, APolicyThatThrowsIsReported) {
  change_options = [](NodeOptions& options) {
    options.snapshot_policy = [](const SnapshotSituation&) -> bool {
      throw std::runtime_error("the policy's own words");
    };
  };
  crash(1), start(1), lead(1);
  submit(3);
  EXPECT_THAT(observer(1).told(), testing::Contains(testing::HasSubstr("the policy's own words")));
  EXPECT_EQ(node(1).status().state, NodeState::running);
}

TEST_F(Snapshotting, RestartsFromTheNewestAndTheLogAfterIt) {
  submit(300);
  ASSERT_TRUE(take(2)->ok());
  submit(5);
  executor_.advance(1s);
  const std::string before = text(2);
  crash(2);
  start(2);
  executor_.advance(1s);
  EXPECT_EQ(text(2), before);
  EXPECT_EQ(servers_[2].machine->loads, 1);
  submit(1);
  executor_.advance(1s);
  EXPECT_EQ(text(2), text(1));
}

TEST_F(Snapshotting, ADamagedNewestOneIsReplacedByTheOneBefore) {
  submit(300);
  ASSERT_TRUE(take(2)->ok());
  submit(5);
  ASSERT_TRUE(take(2)->ok());
  const Index newest = node(2).status().snapshot;
  submit(5);
  executor_.advance(1s);
  crash(2);
  servers_[2].snapshot_image->snapshots.at(newest).damaged = true;
  start(2);
  executor_.advance(1s);
  EXPECT_EQ(observer(2).count("RepairStarted"), 0u) << "it needs nothing from the others";
  EXPECT_EQ(text(2), text(1));
  EXPECT_GE(observer(2).count("SnapshotFailed"), 1u);
}

// scenario: SN-02
TEST_F(Snapshotting, APeerThatWasAwayForLongGetsOne) {
  crash(3);
  submit(1500);
  ASSERT_GT(node(1).status().raft.first, Index(100));
  start(3);
  executor_.advance(3s);
  EXPECT_EQ(text(3), text(1));
  EXPECT_EQ(observer(3).count("SnapshotRestored"), 1u);
  EXPECT_EQ(observer(3).count("LogReplaced"), 1u);
  submit(10);
  executor_.advance(1s);
  EXPECT_EQ(text(3), text(1));
  crash(3);
  start(3);
  executor_.advance(1s);
  EXPECT_EQ(text(3), text(1)) << "what it received survives a restart";
}

TEST_F(Snapshotting, AreSentNoFasterThanTheLimitAllows) {
  change_options = [](NodeOptions& options) { options.snapshot_bytes_per_second = 8000; };
  crash(1), start(1), lead(1);
  crash(3);
  submit(1500);
  network_.log = true;
  start(3);
  const auto bytes_sent = [&] {
    std::size_t bytes = 0;
    for (const PeerMessage& message : network_.sent) {
      if (const auto* part = std::get_if<SnapshotPart>(&message.body)) bytes += part->bytes.size();
    }
    return bytes;
  };
  executor_.advance(1s);
  EXPECT_GT(bytes_sent(), 0u);
  EXPECT_LE(bytes_sent(), 8000u + 4096u);
  EXPECT_EQ(observer(3).count("SnapshotRestored"), 0u);
  executor_.advance(20s);
  EXPECT_EQ(text(3), text(1));
}

// scenario: SN-03
TEST_F(Snapshotting, ATransferSurvivesLostPartsAndAnotherLeader) {
  crash(3);
  submit(1500);
  start(3);
  int parts = 0;
  network_.lose = [&](const PeerMessage& message) {
    return std::holds_alternative<SnapshotPart>(message.body) && ++parts % 3 != 0;
  };
  executor_.advance(1s);
  lead(2);
  submit(10, 2);
  executor_.advance(60s);
  EXPECT_EQ(text(3), text(2));
}

// hazard: H46
TEST_F(Snapshotting, ACrashDuringTheInstallationLeavesTheOldStateOrTheNewOne) {
  crash(3);
  submit(1500);
  for (int moment = 0; moment < 60; ++moment) {
    start(3);
    for (int i = 0; i < moment; ++i)
      executor_.advance(i < 20 ? 10us : 10ms);
    crash(3);
  }
  start(3);
  executor_.advance(5s);
  EXPECT_EQ(text(3), text(1));
}

TEST_F(Snapshotting, ANewerOfferDoesNotDisturbAStoreThatIsStillWriting) {
  crash(3);
  submit(1500);
  start(3);
  servers_[3].snapshots->set_latency(20s);
  executor_.advance(1s);
  submit(600);
  executor_.advance(15s);
  EXPECT_EQ(observer(3).count("LogReplaced"), 0u);
  EXPECT_EQ(observer(3).count("SnapshotFailed"), 0u);
  servers_[3].snapshots->set_latency(0s);
  executor_.advance(60s);
  EXPECT_EQ(text(3), text(1));
}

// The log begins at the leader's commit index, so nothing else keeps a read waiting.
TEST_F(Snapshotting, ReadsWaitUntilTheStateIsRestored) {
  crash(3);
  submit(1500);
  ASSERT_TRUE(take(1)->ok());
  start(3);
  executor_.advance(3s);
  ASSERT_EQ(node(3).status().raft.first.previous(), node(1).status().raft.commit);
  crash(3);
  start(3);
  servers_[3].snapshots->set_latency(1s);
  executor_.advance(500ms);
  std::string seen = "nothing yet";
  node(3).read({}, [&](const Result<Index>& read) { seen = read ? text(3) : "failed"; });
  executor_.advance(200ms);
  EXPECT_EQ(seen, "nothing yet");
  executor_.advance(5s);
  EXPECT_EQ(seen, text(1));
}

// hazard: H46
TEST_F(Snapshotting, OldSnapshotsStayUntilTheNewLogIsDurable) {
  submit(1500);
  crash(3);
  submit(1500);
  start(3);
  network_.lose = [](const PeerMessage& message) { return std::holds_alternative<SnapshotPart>(message.body); };
  executor_.advance(1s);
  servers_[3].log->hold();
  network_.lose = nullptr;
  executor_.advance(2s);
  ASSERT_EQ(observer(3).count("LogReplaced"), 1u);
  EXPECT_EQ(servers_[3].snapshot_image->snapshots.size(), 3u) << "its own two, and the leader's";
  crash(3);
  start(3);
  executor_.advance(5s);
  EXPECT_EQ(text(3), text(1));
  EXPECT_EQ(servers_[3].snapshot_image->snapshots.size(), 1u);
}

// What was applied while another snapshot was being saved is not in that one.
TEST_F(Snapshotting, ASnapshotOnRequestHasAllThatWasAppliedBefore) {
  submit(3);
  servers_[1].snapshots->set_latency(1s);
  const auto first = take(1);
  submit(3);
  const Index applied = node(1).status().raft.applied;
  const auto second = take(1);
  executor_.advance(1s);
  ASSERT_TRUE(first->ok());
  EXPECT_LT(first->result->value(), applied);
  EXPECT_EQ(second->times, 0);
  executor_.advance(1s);
  ASSERT_TRUE(second->ok());
  EXPECT_EQ(second->result->value(), applied);
}

TEST_F(Snapshotting, CanBeReadWhileNewerOnesReplaceThem) {
  submit(300);
  ASSERT_TRUE(take(1)->ok());
  const SnapshotInfo info = node(1).snapshots().back();
  const std::string state = text(1);
  const auto read = [&](std::uint64_t offset) {
    auto ended = std::make_shared<Ended<std::vector<std::byte>>>();
    node(1).read_snapshot(info.base.position.index, offset, 1000, record(ended));
    executor_.advance(1ms);
    return ended;
  };
  std::string copy;
  while (copy.size() < info.bytes) {
    const auto piece = read(copy.size());
    ASSERT_TRUE(piece->ok()) << piece->text();
    const std::vector<std::byte>& bytes = piece->result->value();
    copy.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    submit(5);
    ASSERT_TRUE(take(1)->ok());
    EXPECT_LE(node(1).snapshots().size(), 3u);  // the newest two and this one
  }
  EXPECT_NE(copy.find(state), std::string::npos);
  executor_.advance(60s);
  for (int i = 0; i < 3; ++i) {
    submit(1);
    ASSERT_TRUE(take(1)->ok());
  }
  EXPECT_EQ(read(0)->code(), ErrorCode::not_found);
}

TEST_F(Snapshotting, AReadEndsWhenTheNodeStops) {
  submit(3);
  ASSERT_TRUE(take(1)->ok());
  servers_[1].snapshots->set_latency(1s);
  auto ended = std::make_shared<Ended<std::vector<std::byte>>>();
  node(1).read_snapshot(node(1).status().snapshot, 0, 100, record(ended));
  executor_.advance(1ms);
  node(1).stop();
  EXPECT_EQ(ended->code(), ErrorCode::stopping);
}

TEST_F(Snapshotting, AFullStoreIsReportedAndTriedAgain) {
  servers_[1].snapshots->fail_with(Error{ErrorCode::overloaded, "no space"});
  submit(300);
  EXPECT_EQ(take(1)->code(), ErrorCode::overloaded);
  EXPECT_GE(observer(1).count("SnapshotFailed"), 1u);
  servers_[1].snapshots->fail_with(std::nullopt);
  executor_.advance(30s);
  submit(300);
  executor_.advance(1s);
  EXPECT_GT(node(1).status().snapshot, Index(1));
}

TEST_F(Snapshotting, ADamagedOneThatCannotBeRemovedAtFirstIsReplacedLater) {
  submit(3);
  ASSERT_TRUE(take(1)->ok());
  const Index index = node(1).status().snapshot;
  servers_[1].snapshots->fail_with(Error{ErrorCode::corrupt, "bad sector"});
  node(1).read_snapshot(index, 0, 100, [](const auto&) {});
  executor_.advance(10s);
  EXPECT_EQ(observer(1).count("SnapshotFailed"), 2u) << "the read, and the first try to remove it";
  const auto refused = take(1);
  executor_.advance(2s);
  EXPECT_EQ(refused->code(), ErrorCode::corrupt) << "the caller learns the cause";

  servers_[1].snapshots->fail_with(std::nullopt);
  executor_.advance(2s);
  EXPECT_TRUE(servers_[1].snapshot_image->snapshots.empty());
  EXPECT_TRUE(take(1)->ok());
  EXPECT_EQ(node(1).status().snapshot, index);
}

TEST_F(Snapshotting, APeerThatBeginsWithOneLearnsTheFounding) {
  for (const std::uint64_t id : {1, 2, 3}) {
    crash(id);
    servers_[id].log_image = std::make_shared<LogImage>();
  }
  start(1), start(2), lead(1);
  submit(500);
  start(3);
  executor_.advance(3s);
  ASSERT_EQ(observer(3).count("LogReplaced"), 1u);
  const auto founding = [this](std::uint64_t id) {
    return decode_notes(servers_[id].log_image->recovered().notes)->founding;
  };
  EXPECT_NE(founding(3), 0u);
  EXPECT_EQ(founding(3), founding(1));
}

TEST_F(Snapshotting, ALeaderThatCanReadNoneHandsOver) {
  crash(3);
  submit(500);
  servers_[1].snapshots->fail_with(Error{ErrorCode::io, "Input/output error"});
  start(3);
  executor_.advance(30s);
  EXPECT_EQ(text(3), text(1));
  EXPECT_GE(observer(1).count("SnapshotFailed"), 1u);
  EXPECT_EQ(node(1).snapshots().size(), 2u) << "the error may pass";
}

TEST_F(Snapshotting, OneThatCannotBeReadIsReplacedByANewOne) {
  const Index older = take(1)->result.value().value();
  submit(3);
  ASSERT_TRUE(take(1)->ok());
  const Index index = node(1).status().snapshot;
  servers_[1].snapshots->fail_with(Error{ErrorCode::io, "Input/output error"});
  node(1).read_snapshot(index, 0, 100, {});
  executor_.advance(1s);
  servers_[1].snapshots->fail_with(std::nullopt);
  submit(1);
  EXPECT_GT(node(1).status().snapshot, index);
  EXPECT_EQ(node(1).snapshots().front().base.position.index, older);
}

TEST_F(Snapshotting, SurviveAReleaseThatCannotLoadThem) {
  expect_rollback_to_work(
      [this] {
        can_load = [] { return false; };
        restart_all();
      },
      "cannot load this snapshot");
}

TEST_F(Snapshotting, SurviveAReleaseWhoseLoadThrows) {
  expect_rollback_to_work(
      [this] {
        can_load = []() -> bool { throw std::runtime_error("unknown field"); };
        restart_all();
      },
      "unknown field");
}

// The machine's own `load` takes any bytes.
TEST_F(Snapshotting, SurviveAReleaseThatRemovesSessions) {
  has_sessions = true;
  restart_all();
  lead(1);
  node(1).submit({}, {.kind = EntryKind::session}, {});
  expect_rollback_to_work(
      [this] {
        has_sessions = false;
        restart_all();
      },
      "saved with sessions");
}

TEST_F(Snapshotting, SurviveADiskThatCannotReadThem) {
  expect_rollback_to_work(
      [this] {
        store_failure = Error{ErrorCode::io, "Input/output error"};
        restart_all();
      },
      "Input/output error");
}

TEST_F(Snapshotting, AReceivedOneThatCannotBeLoadedIsKeptWithTheOlderOnes) {
  submit(500);
  crash(3);
  std::vector<Index> expected = on_disk(3);
  submit(1500);
  expected.push_back(node(1).status().snapshot);
  can_load = [this] { return servers_[3].machine->loads == 1; };  // its own one, at the start
  start(3);
  executor_.advance(30s);
  EXPECT_EQ(observer(3).count("MachineFailed"), 1u);
  EXPECT_EQ(on_disk(3), expected);
  can_load = nullptr;
  crash(3), start(3);
  executor_.advance(3s);
  EXPECT_EQ(text(3), text(1));
  EXPECT_EQ(on_disk(3), std::vector{expected.back()});
}

TEST_F(Snapshotting, TheOneBeforeServesIfOnlyTheNewestCannotBeLoaded) {
  submit(500);
  crash(2);
  const std::vector<Index> stored = on_disk(2);
  can_load = [this] { return servers_[2].machine->loads == 2; };
  start(2);
  executor_.advance(1s);
  EXPECT_EQ(text(2), text(1));
  EXPECT_THAT(on_disk(2), testing::Contains(stored.front()));
  EXPECT_GE(on_disk(2).back(), stored.back());
}

TEST_F(Snapshotting, DamagedOnesStayUntilTheStateIsBack) {
  submit(500);
  crash(3);
  const std::vector<Index> stored = on_disk(3);
  network_.isolate(NodeId(3));
  start(3);
  for (auto& [index, snapshot] : servers_[3].snapshot_image->snapshots)
    snapshot.damaged = true;  // found only when it is read
  executor_.advance(10s);
  EXPECT_EQ(observer(3).count("RepairStarted"), 1u);
  EXPECT_EQ(on_disk(3), stored);
  network_.heal();
  executor_.advance(10s);
  EXPECT_EQ(text(3), text(1));
  for (const auto& [index, snapshot] : servers_[3].snapshot_image->snapshots)
    EXPECT_FALSE(snapshot.damaged);
}

TEST_F(Snapshotting, ALeaderThatHasNoneTakesOneForAPeerWithTheWholeLog) {
  submit(5);
  ASSERT_TRUE(take(3)->ok());
  crash(3);
  start(3);
  servers_[3].snapshot_image->snapshots.begin()->second.damaged = true;
  executor_.advance(10s);
  EXPECT_EQ(observer(3).count("RepairStarted"), 1u);
  EXPECT_EQ(text(3), text(1));
}

TEST_F(Snapshotting, AreTriedAgainWithoutANewCommand) {
  servers_[1].snapshots->fail_with(Error{ErrorCode::io, "Input/output error"});
  submit(300);
  ASSERT_EQ(node(1).status().snapshot, Index());
  servers_[1].snapshots->fail_with(std::nullopt);
  executor_.advance(11s);
  EXPECT_EQ(node(1).status().snapshot, node(1).status().raft.applied);
}

TEST_F(Snapshotting, AnOfferAtAnImpossiblePositionIsIgnored) {
  crash(3);
  submit(500);
  network_.hold = [](const PeerMessage& m) { return std::holds_alternative<SnapshotOffer>(m.body); };
  start(3);
  executor_.advance(1s);
  PeerMessage message = network_.held.at(0);
  LogPosition& position = std::get<SnapshotOffer>(message.body).id.position;
  const LogPosition real = position;
  constexpr auto most = ~std::uint64_t{0};
  for (const LogPosition offered : {{real.term, Index(most)}, {Term(most), real.index}, {Term(), real.index}, real}) {
    position = offered;
    node(3).receive(message, {});
    EXPECT_EQ(node(3).status().snapshot_bytes_wanted > 0, offered == real);
  }
}

TEST_F(Snapshotting, AFailedMachineKeepsAShortLogAndRemainsAWholeCopy) {
  machine(2).fails = true;
  crash(3);
  submit(1500);
  executor_.advance(1s);
  EXPECT_LT(log_entries(2), 500u);
  EXPECT_EQ(on_disk(2).size(), 1u);
  const std::string all = text(1);
  crash(1);
  start(3);
  executor_.advance(20s);
  EXPECT_EQ(text(3), all);
  crash(2);
  start(2);
  executor_.advance(5s);
  EXPECT_EQ(text(2), all);
}

TEST_F(Snapshotting, AFailedMachineAlsoDropsTheEntriesThatArriveDuringASlowFetch) {
  machine(2).fails = true;
  network_.hold = [](const PeerMessage& message) { return std::holds_alternative<SnapshotPart>(message.body); };
  submit(1000);
  network_.hold = nullptr;
  network_.deliver_held();
  executor_.advance(5s);
  EXPECT_LT(log_entries(2), 300u);
}

TEST_F(Snapshotting, AHungMachineKeepsAShortLogAndContinuesFromTheLeadersSnapshot) {
  machine(2).hangs = true;
  submit(1000);
  executor_.advance(12s);
  EXPECT_LT(log_entries(2), 500u);
  submit(10);
  machine(2).resume();
  executor_.advance(1s);
  EXPECT_EQ(text(2), text(1));
  EXPECT_EQ(machine(2).loads, 1);
}

}  // namespace
}  // namespace keel::test
