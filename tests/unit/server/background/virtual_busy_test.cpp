// Replicas whose machines are never idle, or hang.
#include <gmock/gmock.h>

#include "client/service.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

// Each batch takes a while. So does each of its commands, which are counted.
struct PacedMachine final : ForwardingMachine {
  using ForwardingMachine::ForwardingMachine;
  void use_node_executor(Executor* given) override { executor = given; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    begun = executor->now();
    executor->at(
        begun + 5ms + per_command * static_cast<int>(commands.size()),
        [this, commands, up_to, done = std::move(done)]() mutable { inner().apply(commands, up_to, std::move(done)); });
  }
  [[nodiscard]] std::uint64_t steps_finished() const override {
    return per_command == Duration() ? 0 : static_cast<std::uint64_t>((executor->now() - begun) / per_command);
  }

  Executor* executor = nullptr;
  Duration per_command{};
  Instant begun;
};

class LoadedHosts : public Hosts {
 protected:
  LoadedHosts() { inner_ = &paced_; }
  ~LoadedHosts() override { kill_all(); }

  // A command arrives each millisecond, so some are always waiting when a batch ends.
  void begin_load() {
    servers_.front().node().submit({}, {}, {});
    wires_.at(wires_.now() + 1ms, [this] { begin_load(); });
  }

  Scroll scroll_;
  PacedMachine paced_{scroll_};
};

TEST_F(LoadedHosts, TheLogStaysBounded) {
  snapshot_log_bytes_ = 16u << 10;
  found(1);
  begin_load();
  run_for(3s);
  const RaftStatus status = leader().node().raft().status();
  EXPECT_GT(status.last.value(), 2900u);
  EXPECT_LT(status.last - leader().node().raft().log().base().index, 1000u);
}

TEST_F(LoadedHosts, ABackupGetsItsSnapshotAndKeepsIt) {
  snapshot_log_bytes_ = 1;
  found(1);
  begin_load();
  run_for(50ms);
  GroupCore& group = leader().process->host.group();
  const auto backup = await<BackupInfo>([&](auto done) { group.save_for_backup({}, std::move(done)); });
  const Index index = backup.value().snapshot.base.position.index;
  run_for(500ms);
  EXPECT_GT(leader().node().status().snapshot, index + 300);
  EXPECT_TRUE(await<std::vector<std::byte>>([&](auto done) { group.read_backup(index, 0, std::move(done)); }));
}

TEST_F(LoadedHosts, AMachineWithoutADigestIsCheckedBetweenItsSnapshots) {
  snapshot_log_bytes_ = 1;
  scroll_.has_digest = false;
  found(1);
  begin_load();
  for (int round = 0; round < 5; ++round) {
    run_for(47ms);
    const auto check = await<StateCheck>([&](auto done) { leader().calls().verify(10s, std::move(done)); });
    EXPECT_NE(check.value().members.at(0).verdict, CheckVerdict::unknown);
  }
}

TEST_F(LoadedHosts, ALongBatchThatMakesProgressIsNotHung) {
  paced_.per_command = 1s;
  found(1);
  std::optional<Result<CallQueue::Results>> results;
  leader().calls().submit_all(std::vector<std::string>(30, "a"), 1min, [&](auto all) { results = std::move(all); });
  const Node& node = leader().node();
  run_until([&] { return results || node.status().not_ready; });
  EXPECT_TRUE(results);
}

class HungHosts : public Hosts {
 protected:
  static bool is_ready(const Server& server) { return !server.node().status().not_ready; }
  static Term term_of(const Server& server) { return server.node().raft().term(); }
  void expect_recovery(Server& server) {
    server.worker().resume();
    run_for(1s);
    EXPECT_TRUE(is_ready(server));
    EXPECT_TRUE(submit(server, "z"));
  }
  // Another member leads afterwards.
  void expect_hand_over_from(Server& first) {
    run_for(9s);
    EXPECT_TRUE(is_ready(first));
    run_for(4s);
    EXPECT_FALSE(is_ready(first));
    EXPECT_NE(&leader(), &first);
    EXPECT_TRUE(submit(leader(), "b"));
    EXPECT_THAT(log(), testing::HasSubstr("has made no progress for 10000 ms"));
    expect_recovery(first);
  }
};

TEST_F(HungHosts, ALeaderThatHangsInACommandHandsOverAndRecovers) {
  found(3);
  Server& first = leader();
  first.worker().pause();
  ASSERT_TRUE(submit(after(first), "a"));
  expect_hand_over_from(first);
  EXPECT_EQ(first.scroll.text, "abz");
}

TEST_F(HungHosts, ALeaderThatHangsInAQueryHandsOver) {
  found(3);
  Server& first = leader();
  first.worker().pause();
  first.calls().query({}, [](ReadPoint) {}, [](const Result<void>&) {});
  expect_hand_over_from(first);
}

TEST_F(HungHosts, ALeaderThatHangsInASnapshotHandsOver) {
  found(3);
  Server& first = leader();
  ASSERT_TRUE(submit(first, "a"));
  first.worker().pause();
  first.node().take_snapshot({});
  expect_hand_over_from(first);
}

TEST_F(HungHosts, ALeaderThatHangsInADigestHandsOver) {
  found(3);
  Server& first = leader();
  first.worker().pause();
  first.node().verify(1s, {});
  expect_hand_over_from(first);
}

TEST_F(HungHosts, AFollowerSendsItsConsumersAndClientsAway) {
  found(3);
  Server& hung = after(leader());
  client::Service service(hung.node(), hung.process->machine.outermost(), hung.process->platform.executor(),
                          [](std::string_view) { return "answer"; });
  hung.worker().pause();
  std::optional<client::Answer> answer;
  service.handle({.kind = client::RequestKind::read, .timeout = 1min}, [&](auto given) { answer = std::move(given); });
  run_for(100ms);
  const Index next = submit(leader(), "a").value().position.index;
  const auto follow = [&] {
    return await<AppliedEntries>([&](auto done) { hung.node().read_applied(next, 100, 50s, std::move(done)); });
  };
  EXPECT_EQ(follow().error().code, ErrorCode::no_leader);
  run_for(1s);
  EXPECT_EQ(answer.value().error, ErrorCode::no_leader);
  EXPECT_EQ(await<Applied>([&](auto done) { hung.node().submit({}, {}, std::move(done)); }).error().code,
            ErrorCode::not_leader);
  EXPECT_EQ(hand_over(leader(), hung).error().code, ErrorCode::invalid);
  expect_recovery(hung);
  EXPECT_EQ(follow().value().entries.size(), 1u);
}

TEST_F(HungHosts, AMemberThatHangsInARestoreRefusesItsConsumers) {
  found(1);
  Server& sole = leader();
  ASSERT_TRUE(submit(sole, "a"));
  ASSERT_TRUE(await<Index>([&](auto done) { sole.node().take_snapshot(std::move(done)); }));
  start(sole);
  sole.worker().pause();
  const auto read =
      await<AppliedEntries>([&](auto done) { sole.node().read_applied(Index(9), 100, 50s, std::move(done)); });
  EXPECT_EQ(read.error().code, ErrorCode::no_leader);
  expect_recovery(sole);
}

// The leader begins each command first and ends it last, which is the worst case.
TEST_F(HungHosts, MembersThatAreEquallySlowKeepTheirLeaderAndAnswer) {
  max_machine_stall_ = 2s;
  found(3);
  Server& first = leader();
  const Term term = term_of(first);
  for (const Duration slow : {3s, 6s, 4s}) {
    for (Server& server : servers_)
      server.worker().pause();
    int answered = 0;
    const auto count = [&](const auto& result) { answered += result ? 1 : 0; };
    first.calls().submit("a", 1min, count);
    run_for(slow);
    EXPECT_FALSE(is_ready(first));
    first.calls().submit("b", 1min, count);
    after(first).calls().query({.timeout = 1min}, [](ReadPoint) {}, count);
    after(first).worker().resume();
    after(after(first)).worker().resume();
    run_for(700ms);
    first.worker().resume();
    run_for(300ms);
    EXPECT_EQ(answered, 3);
  }
  EXPECT_EQ(term_of(first), term);
}

TEST_F(HungHosts, WithoutALimitNothingChanges) {
  max_machine_stall_ = {};
  found(3);
  Server& first = leader();
  first.worker().pause();
  ASSERT_TRUE(submit(after(first), "a"));
  run_for(30s);
  EXPECT_TRUE(is_ready(first));
  EXPECT_EQ(&leader(), &first);
  expect_recovery(first);
}

TEST_F(HungHosts, ALeaderThatClosesPassesOverAHungMember) {
  found(3);
  Server& first = leader();
  after(first).worker().pause();
  ASSERT_TRUE(submit(first, "a"));
  run_for(12s);
  first.process->host.close({});
  run_for(100ms);
  EXPECT_EQ(after(after(first)).node().raft().role(), RoleName::leader);
  after(first).worker().resume();
}

}  // namespace
}  // namespace keel::test
