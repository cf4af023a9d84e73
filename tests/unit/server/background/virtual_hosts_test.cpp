// Whole replicas on virtual time, with slow machines and with work on the leader.
#include "virtual_hosts.hpp"

#include <gmock/gmock.h>

namespace keel::test {
namespace {

using testing::HasSubstr;

TEST_F(Hosts, ABusyMachineCausesNoElectionAndAReadBehindItTimesOut) {
  max_machine_stall_ = 20s;
  found(3);
  Server& first = leader();
  const Term term = first.node().raft().status().term;
  first.worker().pause();
  ASSERT_TRUE(submit(after(first), "a"));
  bool asked = false;
  const auto read = await<void>([&](auto done) {
    first.calls().query({.level = ReadLevel::local, .timeout = 3s}, [&](ReadPoint) { asked = true; }, std::move(done));
  });
  EXPECT_EQ(read.error().code, ErrorCode::timed_out);
  run_for(10s);
  first.worker().resume();
  EXPECT_EQ(submit(first, "b").value().reply, "ab");
  EXPECT_FALSE(asked);
  EXPECT_EQ(first.node().raft().status().term, term);
  EXPECT_THAT(log(), testing::Not(HasSubstr("blocked")));
}

TEST_F(Hosts, CloseWaitsForTheMachineWhileTheLoopRuns) {
  found(1);
  Server& only = leader();
  only.task->end();
  only.worker().pause();
  only.calls().submit("a", 10s, [](const Result<Applied>&) {});
  run_for(1s);
  std::optional<Result<void>> read;
  only.calls().query({}, [](ReadPoint) {}, [&](Result<void> result) { read = std::move(result); });
  run_for(1s);
  bool closed = false;
  only.process->host.close([&](const Result<void>&) { closed = true; });
  run_for(5s);
  EXPECT_FALSE(closed);
  only.worker().resume();
  EXPECT_TRUE(run_until([&] { return closed; }, 1s));
  EXPECT_EQ(only.scroll.text, "a");
  EXPECT_EQ(read.value().error().code, ErrorCode::stopping);
}

TEST_F(Hosts, AMachineWithoutSnapshotsSaysSo) {
  model_.has_snapshots = false;
  found(1);
  ASSERT_TRUE(submit(leader(), "a"));
  for (int i = 0; i < 2; ++i) {
    const auto taken = await<Index>([&](auto done) { leader().node().take_snapshot(std::move(done)); });
    EXPECT_EQ(taken.error().code, ErrorCode::unsupported);
  }
}

TEST_F(Hosts, TimersFireOnTheMachinesThread) {
  struct Ringing final : Scroll {
    Reply execute(const Command& command) override {
      if (command.is_timer()) text.append(command.timer_id);
      if (!command.is_timer() && !command.schedule("bell", command.time() + 1s, " rings")) return "refused";
      return Scroll::execute(command);
    }
  } ringing;
  inner_ = &ringing;
  found(1);
  EXPECT_EQ(submit(leader(), "the ").value().reply, "the ");
  run_for(3s);
  EXPECT_EQ(ringing.text, "the bell rings");
  kill_all();
}

class HostsWithSessions : public Hosts {
 protected:
  // The first command of that session.
  std::string submit_in(std::uint64_t session) {
    const auto applied = await<Applied>([&](auto done) {
      leader().node().submit(std::as_bytes(std::span("a", 1)), {.session = session, .sequence = session_sequence(1, 1)},
                             std::move(done));
    });
    return session_reply(applied.value().reply).value();
  }
  std::uint64_t open_session() {
    const auto opened =
        await<Applied>([&](auto done) { leader().node().submit({}, {.kind = EntryKind::session}, std::move(done)); });
    return std::stoull(session_reply(opened.value().reply).value());
  }
};

TEST_F(HostsWithSessions, SnapshotsKeepThemAndChecksAgreeWithoutADigest) {
  model_.has_digest = false;
  found(3);
  const std::uint64_t session = open_session();
  EXPECT_EQ(submit_in(session), "a");
  run_for(1s);
  for (Server& server : servers_) {
    ASSERT_TRUE(await<Index>([&](auto done) { server.node().take_snapshot(std::move(done)); }));
    start(server);
  }
  EXPECT_EQ(submit_in(session), "a");
  const auto check = await<StateCheck>([&](auto done) { leader().calls().verify(30s, std::move(done)); });
  ASSERT_EQ(check.value().members.size(), 3u);
  for (const auto& member : check->members)
    EXPECT_EQ(member.verdict, CheckVerdict::agrees);
}

TEST_F(HostsWithSessions, ADurableMachineKeepsThem) {
  inner_ = &counter_;
  found(1);
  const std::uint64_t session = open_session();
  EXPECT_EQ(submit_in(session), "1");
  start(servers_.front());
  EXPECT_EQ(submit_in(session), "1");
  EXPECT_EQ(counter_.count, 1);
}

using LeaderTasks = Hosts;

TEST_F(LeaderTasks, FollowTheLeaderAndNeverRunTwiceOnOneReplica) {
  found(3);
  Server& first = leader();
  Server& second = after(first);
  EXPECT_TRUE(first.task->runs());
  EXPECT_EQ(tokens_.size(), 1u);
  ASSERT_TRUE(hand_over(first, second));
  EXPECT_TRUE(first.task->must_stop);
  run_for(1s);
  EXPECT_TRUE(second.task->runs());
  ASSERT_TRUE(hand_over(second, first));
  run_for(1s);
  EXPECT_EQ(tokens_.size(), 2u);
  first.task->end();
  EXPECT_TRUE(first.task->runs());
  EXPECT_FALSE(first.task->must_stop);
}

TEST_F(LeaderTasks, StartOnlyWhenTheMachineHasAppliedAllEarlierEntries) {
  found(3);
  Server& first = leader();
  Server& second = after(first);
  second.worker().pause();
  ASSERT_TRUE(submit(first, "a"));
  ASSERT_TRUE(hand_over(first, second));
  run_for(200ms);
  ASSERT_EQ(second.node().raft().role(), RoleName::leader);
  EXPECT_FALSE(second.task->runs());
  second.worker().resume();
  EXPECT_TRUE(run_until([&] { return second.task->runs(); }));
  EXPECT_EQ(second.scroll.text, "a");
}

TEST_F(LeaderTasks, StopWithoutAQuorum) {
  found(3);
  Server& first = leader();
  after(first).process->platform.executor().pause();
  after(after(first)).process->platform.executor().pause();
  EXPECT_TRUE(run_until([&] { return first.task->must_stop; }, 3 * first.options.election_timeout));
}

TEST_F(LeaderTasks, StopWhenTheMachineFails) {
  found(1);
  Server& only = leader();
  only.scroll.on_call = [](const std::string&) { throw std::runtime_error("broken"); };
  EXPECT_FALSE(submit(only, "a"));
  EXPECT_TRUE(only.task->must_stop);
  only.task->end();
  run_for(5s);
  EXPECT_FALSE(only.task->runs());
}

TEST_F(LeaderTasks, GetAHigherTokenAfterAHandOverThatFails) {
  found(3);
  Server& first = leader();
  after(first).process->platform.executor().pause();
  first.node().transfer_leadership(NodeId(after(first).options.id), [](const Result<void>&) {});
  ASSERT_TRUE(run_until([&] { return first.task->must_stop; }, 10ms));
  first.task->end();
  ASSERT_TRUE(run_until([&] { return first.task->runs(); }));
  EXPECT_EQ(tokens_, (std::vector{tokens_[0], tokens_[0] + 1}));
}

TEST_F(LeaderTasks, OneThatReturnsWaitsForTheNextLeadershipAndTokensRiseOverARestart) {
  found(1);
  leader().task->end();
  run_for(1min);
  EXPECT_EQ(tokens_.size(), 1u);
  start(servers_.front());
  EXPECT_TRUE(run_until([&] { return tokens_.size() == 2; }));
}

TEST_F(LeaderTasks, OneThatFailsIsLoggedAndRunsAgainAfterGrowingPauses) {
  found(1);
  Puppet& task = *leader().task;
  for (const Duration pause : {1s, 2s, 4s}) {
    task.end(fail(ErrorCode::failed, "no route"));
    run_for(pause - 10ms);
    EXPECT_FALSE(task.runs());
    run_for(20ms);
    ASSERT_TRUE(task.runs());
  }
  EXPECT_THAT(log(), HasSubstr("no route; it runs again in 4 s"));
}

TEST_F(LeaderTasks, CloseAsksAtOnceAndCompletesWhenTheyHaveEnded) {
  found(3);
  Server& first = leader();
  bool closed = false;
  first.process->host.close([&](const Result<void>&) { closed = true; });
  EXPECT_TRUE(first.task->must_stop);
  run_for(5s);
  EXPECT_EQ(tokens_.size(), 2u);
  EXPECT_FALSE(closed);
  first.task->end();
  EXPECT_TRUE(closed);
}

}  // namespace
}  // namespace keel::test
