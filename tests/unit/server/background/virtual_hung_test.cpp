// What waits for a machine that hangs: snapshots, backups and checks.
#include <gmock/gmock.h>

#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class HungMember : public Hosts {
 protected:
  // The member is cut off until the leader has compacted entries that it lacks.
  void leave_behind(const Server& member, const Server& leader) {
    set_isolated(member, true);
    run_for(30s);
    for (int i = 0; i < 3; ++i) {
      ASSERT_TRUE(submit(leader, "x"));
      ASSERT_TRUE(await<Index>([&](auto done) { leader.node().take_snapshot(std::move(done)); }));
      run_for(5s);
    }
    ASSERT_GT(leader.node().raft().log().base().index, member.node().raft().log().last().index);
    set_isolated(member, false);
    run_for(30s);
  }
  // The leader and the hung member are a majority.
  void expect_commit_with(Server& hung, Server& leader) {
    set_isolated(after(hung), true);
    EXPECT_TRUE(submit(leader, "y"));
    hung.worker().resume();
    run_for(2s);
    EXPECT_FALSE(hung.node().status().not_ready);
    EXPECT_EQ(hung.scroll.text, leader.scroll.text);
  }
};

TEST_F(HungMember, InItsOwnSnapshotStillTakesTheLeaders) {
  found(3);
  Server& first = leader();
  Server& hung = after(first);
  ASSERT_TRUE(submit(hung, "a"));
  hung.worker().pause();
  hung.node().take_snapshot({});
  leave_behind(hung, first);
  expect_commit_with(hung, first);
}

TEST_F(HungMember, InACommandTakesOneSnapshotAfterAnother) {
  found(3);
  Server& first = leader();
  Server& hung = after(first);
  hung.worker().pause();
  ASSERT_TRUE(submit(first, "a"));
  run_for(1s);
  for (int i = 0; i < 5; ++i)
    leave_behind(hung, first);
  const auto is_snapshot = [](const std::string& name) { return name.contains("snapshot"); };
  EXPECT_LE(std::ranges::count_if(hung.computer.media.files(), is_snapshot), 4) << "two snapshots of two files each";
  expect_commit_with(hung, first);
}

// With no batch outstanding, the restore of the first snapshot begins, and waits for the thread.
TEST_F(HungMember, InARestoreEndsWithTheNewestSnapshot) {
  found(3);
  Server& first = leader();
  Server& hung = after(first);
  ASSERT_TRUE(submit(hung, "a"));
  hung.worker().pause();
  for (int i = 0; i < 2; ++i)
    leave_behind(hung, first);
  expect_commit_with(hung, first);
}

TEST_F(HungMember, RestartsFromTheNewestSnapshot) {
  found(3);
  Server& first = leader();
  Server& hung = after(first);
  hung.worker().pause();
  for (int i = 0; i < 3; ++i)
    leave_behind(hung, first);
  const Index base = hung.node().raft().log().base().index;
  EXPECT_EQ(base, first.node().status().snapshot);
  start(hung);
  run_for(2s);
  expect_commit_with(hung, first);
}

TEST_F(HungMember, EndsABackupThatWaitsForItsSnapshot) {
  found(1);
  Server& sole = leader();
  ASSERT_TRUE(submit(sole, "a"));
  sole.worker().pause();
  const auto backup = std::make_shared<std::optional<Result<BackupInfo>>>();
  const auto back_up = [&] {
    backup->reset();
    sole.process->host.group().save_for_backup({}, [backup](auto saved) { *backup = std::move(saved); });
    run_for(55s);
    return backup->has_value();
  };
  ASSERT_FALSE(back_up()) << "a save may only be slow";
  run_for(10s);
  ASSERT_TRUE(*backup);
  EXPECT_EQ((*backup)->error().code, ErrorCode::no_leader);
  EXPECT_THAT((*backup)->error().message, testing::HasSubstr("max_machine_stall"));
  sole.worker().resume();
  ASSERT_TRUE(back_up());
  EXPECT_TRUE(**backup);
}

TEST_F(HungMember, RefusesASnapshotThatWouldWaitForItsBatch) {
  found(3);
  Server& hung = after(leader());
  ASSERT_TRUE(submit(hung, "a"));
  hung.worker().pause();
  ASSERT_TRUE(submit(leader(), "b"));
  run_for(12s);
  const auto taken = std::make_shared<std::optional<Result<Index>>>();
  hung.node().take_snapshot([taken](auto result) { *taken = std::move(result); });
  run_for(1s);
  ASSERT_TRUE(*taken);
  EXPECT_EQ((*taken)->error().code, ErrorCode::no_leader);
  hung.worker().resume();
}

TEST_F(HungMember, WhoseBatchThenFailsEndsTheCallForASnapshot) {
  found(1);
  Server& sole = leader();
  ASSERT_TRUE(submit(sole, "a"));
  sole.worker().pause();
  sole.scroll.on_call = [](const std::string&) { throw std::runtime_error("broken"); };
  sole.node().submit({}, {}, {});
  run_for(1s);
  const auto taken = std::make_shared<std::optional<Result<Index>>>();
  sole.node().take_snapshot([taken](auto result) { *taken = std::move(result); });
  run_for(1s);
  sole.worker().resume();
  run_for(1s);
  ASSERT_TRUE(*taken);
  EXPECT_EQ((*taken)->error().code, ErrorCode::failed);
}

// One follower takes half a minute for a command, while the others go on and take snapshots.
class SlowFollower : public Hosts {
 protected:
  Server& slow_down_follower() {
    snapshot_log_bytes_ = 4096;
    found(3);
    Server& first = leader();
    Server& slow = after(first);
    slow.worker().pause();
    for (Duration time = 1s; time < 25s; time += 1s)
      wires_.at(wires_.now() + time,
                [&first] { first.calls().submit(std::string(20'000, 'x'), 10s, [](const auto&) {}); });
    wires_.at(wires_.now() + 30s, [&slow] { slow.worker().resume(); });
    return slow;
  }
};

TEST_F(SlowFollower, AnswersItsCaller) {
  const Server& slow = slow_down_follower();
  EXPECT_TRUE(await<Applied>([&](auto done) { slow.calls().submit("a", 90s, std::move(done)); }));
}

TEST_F(SlowFollower, KeepsTheEntriesThatItsConsumerWaitsFor) {
  const Server& slow = slow_down_follower();
  run_for(15500ms);
  const Index base = slow.node().raft().log().base().index;
  EXPECT_GT(base, Index(1)) << "nobody has waited so far";
  Consumer consumer = slow.process->host.consumers().follow(base.next(), {.timeout = 90s});
  consumer.next([](const auto&) {});
  run_for(12s);
  EXPECT_EQ(slow.node().raft().log().base().index, base);
}

// Each member takes 14 seconds or a little more for a command, and so seems to hang.
class SlowCommand : public Hosts {
 protected:
  void SetUp() override {
    found(3);
    next_ = submit(leader(), "a").value().position.index.next();
    run_for(1s);
    for (Server& server : servers_) {
      server.worker().pause();
      wires_.at(wires_.now() + (&server == &leader() ? 14s : 15s), [&server] { server.worker().resume(); });
    }
    leader().node().submit({}, {}, {});
    run_for(1s);
  }
  Result<FollowedBatch> follow(Duration timeout) {
    Consumer consumer = leader().process->host.consumers().follow(next_, {.timeout = timeout});
    return await<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); });
  }

  Index next_;
};

TEST_F(SlowCommand, ReachesAConsumerWithinItsTimeout) { EXPECT_EQ(follow(90s).value().size(), 1u); }

TEST_F(SlowCommand, FailsAConsumerAfterItsTimeout) { EXPECT_EQ(follow(1s).error().code, ErrorCode::no_leader); }

TEST_F(SlowCommand, DelaysABackupWithinItsTimeout) {
  GroupCore& group = leader().process->host.group();
  EXPECT_TRUE(
      await<BackupInfo>([&](auto done) { group.save_for_backup({.local = true, .timeout = 90s}, std::move(done)); }));
}

TEST_F(SlowCommand, LeavesNoMemberOutOfACheck) {
  const auto check = await<StateCheck>([&](auto done) { leader().calls().verify(50s, std::move(done)); });
  EXPECT_EQ(check.value().outcome, CheckOutcome::equal);
}

// Stopping the node would wait for the command, on a loop that other replicas may share.
TEST_F(HungMember, IsNotStoppedByCloseUntilItsCommandReturns) {
  found(1);
  Server& sole = leader();
  sole.task->end();
  bool closed = false;
  sole.scroll.on_call = [&](const std::string& call) {
    if (call != "slow") return;
    sole.process->host.close([&](const Result<void>&) { closed = true; });
    run_for(MachineRunner::longest_drain + 5s);
    EXPECT_FALSE(closed);
  };
  (void)submit(sole, "slow");
  EXPECT_TRUE(run_until([&] { return closed; }));
}

TEST_F(HungMember, DoesNotHoldUpACheck) {
  found(3);
  Server& first = leader();
  after(first).worker().pause();
  ASSERT_TRUE(submit(first, "a"));
  run_for(12s);
  const auto verify = [&] { return await<StateCheck>([&](auto done) { first.node().verify(50s, std::move(done)); }); };
  const auto begun = timeline_.now();
  EXPECT_EQ(verify().value().outcome, CheckOutcome::incomplete);
  EXPECT_LT(timeline_.now() - begun, 2s);
  after(first).worker().resume();
  run_for(2s);
  EXPECT_EQ(verify().value().outcome, CheckOutcome::equal);
}

}  // namespace
}  // namespace keel::test
