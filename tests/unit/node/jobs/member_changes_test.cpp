#include "job_test.hpp"

namespace keel::test {
namespace {

class MemberChangesTest : public JobTest {
 protected:
  MemberChanges& changes() { return jobs().member_changes; }
  void begin() {
    start();
    lead();
  }
  void change(MemberChange one, const ChangeOptions& how = {}) {
    changes().change({std::move(one)}, how, caller.take());
    settle();
  }
  static MemberChange addition(std::uint64_t id, MemberRole role = MemberRole::voter) {
    return {.id = NodeId(id), .role = role, .address = "host:" + std::to_string(id)};
  }
  void begin_at_level_two() {
    start();
    raise_level();
    lead();
  }
  // Node 3 is a learner that has caught up, but has not answered in the last moment.
  void begin_with_learner() {
    start();
    configure([](Configuration& next) { next.members[2].role = MemberRole::learner; });
    lead();
    catch_up(3);
    pass(1ms);
  }
  void catch_up(std::uint64_t peer) {
    acknowledge(peer);
    raft().expire(Timer::heartbeat);
    settle();
  }
  const Member* member(std::uint64_t id) { return raft().configurations().current()->find(NodeId(id)); }
  void commit_all() {
    for (int step = 0; step < 3; ++step) {
      acknowledge(2);
      apply();
      run(changes());
    }
  }

  Answers<Index> caller;
};

TEST_F(MemberChangesTest, RefusesAnEmptyChangeAndAnyAfterTheNodeHasFailed) {
  start();
  commit(1);
  changes().change({}, {}, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::invalid));
  fail_node();
  change(addition(4));
  EXPECT_TRUE(caller.all.at(1).error().code == ErrorCode::failed);
}

TEST_F(MemberChangesTest, ForwardsNoJoinToALeaderThatCouldNotReadIt) {
  start();
  change({.id = NodeId(4), .directory = Incarnation(40)});
  EXPECT_TRUE(caller.failed(ErrorCode::no_leader));
  commit(1);
  change({.id = NodeId(4), .directory = Incarnation(40)});
  EXPECT_TRUE(caller.all.at(1).error().code == ErrorCode::wrong_version);
}

TEST_F(MemberChangesTest, RaisesTheLevelOnlyWhenAllMembersHaveSaidThatTheyReadIt) {
  begin();
  jobs().formats.heard(NodeId(2), newest_format);
  changes().change({}, {.cluster = {.format_level = 2}}, caller.take());
  settle();
  EXPECT_TRUE(caller.failed(ErrorCode::wrong_version));
}

TEST_F(MemberChangesTest, ANewWitnessCatchesUpAsALearnerAndIsRemovedAtTheChangesOwnDeadline) {
  begin();
  change(addition(4, MemberRole::witness), {.timeout = 300ms});
  commit_all();
  EXPECT_TRUE(raft().cluster().is_member(NodeId(4)));
  EXPECT_TRUE(works_after(changes(), 300ms, [&] { return caller.failed(ErrorCode::timed_out); }));
  commit_all();
  EXPECT_FALSE(raft().cluster().is_member(NodeId(4)));
}

TEST_F(MemberChangesTest, OtherChangesGoOnBesideOneThatWaitsForItsLearner) {
  begin();
  change(addition(4));
  commit_all();
  change({.id = NodeId(2), .role = MemberRole::voter, .priority = 5}, {.timeout = 300ms});
  EXPECT_TRUE(changes().next_deadline() == now() + 300ms);
  commit_all();
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(MemberChangesTest, ABoundedNumberOfChangesWait) {
  start();
  win_election();
  for (std::size_t i = 0; i < max_members; ++i)
    change({.id = NodeId(2), .priority = 5});
  EXPECT_TRUE(caller.none());
  change({.id = NodeId(2), .priority = 5});
  EXPECT_TRUE(caller.failed(ErrorCode::conflict));
}

TEST_F(MemberChangesTest, AChangeThatHasNotBegunEndsWithTheLeadership) {
  start();
  win_election();
  change(addition(4));
  follow(2, 4);
  run(changes());
  EXPECT_TRUE(caller.failed(ErrorCode::leadership_lost));
}

TEST_F(MemberChangesTest, AChangeThatWasTruncatedMayStillBeCommittedUntilALaterTermIs) {
  begin();
  change({.id = NodeId(2), .priority = 5});
  follow(2, 4);
  hear(AppendRequest{{Term(3), Index(2)}, {}, {entry(3, EntryKind::term_start, 4)}});
  run(changes());
  EXPECT_TRUE(caller.none());
  commit(3);
  run(changes());
  EXPECT_TRUE(caller.failed(ErrorCode::discarded));
}

TEST_F(MemberChangesTest, AChangeWhoseEntryWasCompactedIsComplete) {
  begin();
  change({.id = NodeId(2), .priority = 5});
  acknowledge(2);
  acknowledge(2);
  ASSERT_TRUE(raft().propose(EntryKind::command, Payload::with_size(0)));
  settle();
  acknowledge(2);
  apply();
  raft().compact(raft().base_at(Index(last())));
  run(changes());
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(MemberChangesTest, AChangeThatLeavesNoLiveMajorityIsRefusedAtOnce) {
  begin();
  pass(5s);
  acknowledge(2);
  change({.id = NodeId(2), .role = MemberRole::none});
  EXPECT_TRUE(caller.failed(ErrorCode::no_quorum));
}

TEST_F(MemberChangesTest, AChangeWhoseLearnerWasRemovedEndsAndRemovesNothing) {
  begin();
  change(addition(4));
  commit_all();
  change({.id = NodeId(4), .role = MemberRole::none});
  commit_all();
  ASSERT_EQ(caller.all.size(), 2u);
  EXPECT_TRUE(caller.all[0].error().code == ErrorCode::conflict);
}

TEST_F(MemberChangesTest, AWaitingChangeEndsWhenAVoterThatItNamesHasLeft) {
  start({.members = 4});
  configure([](Configuration& next) { next.members[2].role = MemberRole::learner; });
  lead();
  acknowledge(4);
  catch_up(3);
  pass(1ms);
  changes().change({{.id = NodeId(3), .role = MemberRole::voter}, {.id = NodeId(4), .role = MemberRole::voter}}, {},
                   caller.take());
  const std::vector<MemberChange> other{{.id = NodeId(3), .role = MemberRole::voter},
                                        {.id = NodeId(4), .role = MemberRole::none}};
  const auto proposed = raft().change_members(other);
  ASSERT_TRUE(proposed) << proposed.error().message;
  settle();
  commit_all();
  EXPECT_TRUE(caller.failed(ErrorCode::conflict));
}

TEST_F(MemberChangesTest, AJoinIsCompleteOnlyWithItsAddressAndUnderAnEstablishedLeader) {
  start();
  configure([](Configuration& next) {
    next.format_level = format_with_directories;
    next.members[2].directory = Incarnation(30);
  });
  commit(2);
  win_election();
  change({.id = NodeId(3), .directory = Incarnation(30)});
  EXPECT_TRUE(caller.none());
  commit_all();
  EXPECT_TRUE(caller.succeeded());
  const std::uint64_t before = last();
  change({.id = NodeId(3), .address = "other:3", .directory = Incarnation(30)});
  EXPECT_GT(last(), before);
}

TEST_F(MemberChangesTest, AChangeOfOtherMembersThanExpectedDoesNotWaitForItsLearner) {
  start();
  configure([](Configuration& next) { next.members[2].role = MemberRole::learner; });
  lead();
  pass(1ms);
  acknowledge(2);
  change({.id = NodeId(3), .role = MemberRole::voter}, {.expected = Index(1)});
  EXPECT_TRUE(caller.failed(ErrorCode::conflict));
}

TEST_F(MemberChangesTest, AnInvalidChangeWithANewVoterIsRefusedAtOnce) {
  begin();
  change({.id = NodeId(4), .role = MemberRole::voter, .address = std::string(max_name_bytes + 1, 'x')});
  EXPECT_TRUE(caller.failed(ErrorCode::invalid));
}

TEST_F(MemberChangesTest, AChangeIsNotCompleteWhileItsCommittedConfigurationIsJoint) {
  begin();
  change({.id = NodeId(2), .priority = 5});
  follow(2, 4);
  commit(last());
  run(changes());
  EXPECT_TRUE(caller.none());
  configure([](Configuration& next) { next = new_half(next); });
  commit(last());
  run(changes());
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(MemberChangesTest, AJoinAsVoterIsCompleteBeforeTheNodeHasCaughtUp) {
  begin_at_level_two();
  change({.id = NodeId(4), .role = MemberRole::voter, .address = "host:4", .directory = Incarnation(40)});
  commit_all();
  ASSERT_TRUE(caller.succeeded());
  EXPECT_TRUE(member(4)->wanted_role == MemberRole::voter);
}

TEST_F(MemberChangesTest, AChangeWithoutNewVotersWaitsForNobodyAndSendsNoHeartbeat) {
  begin();
  pass(1ms);
  const std::uint64_t round = std::get<Leader>(raft().role_state()).round;
  change({.id = NodeId(3), .role = MemberRole::voter, .priority = 5});
  EXPECT_EQ(member(3)->priority, 5);
  EXPECT_EQ(std::get<Leader>(raft().role_state()).round, round);
}

TEST_F(MemberChangesTest, ARepeatedJoinStillChangesTheSettingsThatComeWithIt) {
  begin_at_level_two();
  const MemberChange join{.id = NodeId(4), .address = "host:4", .directory = Incarnation(40)};
  change(join);
  commit_all();
  ClusterSettings settings;
  settings.eager_commit = false;
  change(join, {.cluster = {.settings = settings}});
  EXPECT_TRUE(raft().configurations().current()->settings == settings);
}

TEST_F(MemberChangesTest, AJoinOfADirectoryThatTheLeaderHasMetOnlyRecordsIt) {
  notes.peers[NodeId(3)] = {Incarnation(30), {1, 1}, {}};
  begin_at_level_two();
  change({.id = NodeId(3), .directory = Incarnation(30)});
  commit_all();
  EXPECT_TRUE(caller.succeeded());
  EXPECT_TRUE(member(3)->role == MemberRole::voter && member(3)->directory == Incarnation(30));
}

TEST_F(MemberChangesTest, ALearnerIsPromotedOnlyIfItHasAnsweredSinceTheCall) {
  begin_with_learner();
  change({.id = NodeId(3), .role = MemberRole::voter});
  EXPECT_TRUE(member(3)->role == MemberRole::learner);
  acknowledge(3);
  run(changes());
  EXPECT_TRUE(member(3)->role == MemberRole::voter);
}

TEST_F(MemberChangesTest, ALearnerMustAlsoAnswerIfTheMembersAreAsExpected) {
  begin_with_learner();
  change({.id = NodeId(3), .role = MemberRole::voter}, {.expected = raft().configurations().changed_at()});
  EXPECT_TRUE(member(3)->role == MemberRole::learner);
  acknowledge(3);
  run(changes());
  EXPECT_TRUE(member(3)->role == MemberRole::voter);
}

TEST_F(MemberChangesTest, ATimeoutNamesOnlyTheNewVoters) {
  begin_with_learner();
  change({.id = NodeId(3), .role = MemberRole::voter}, {.timeout = 0s});
  const std::string why = caller.all.at(0).error().message;
  EXPECT_TRUE(why.contains("node 3") && !why.contains("node 2")) << why;
  change({.id = NodeId(3), .priority = 5}, {.timeout = 0s});
  EXPECT_FALSE(caller.all.at(1).error().message.contains("new voters"));
}

TEST_F(MemberChangesTest, AChangeThatFailsLeavesALearnerThatAnotherOneHasPromoted) {
  begin();
  changes().change({addition(4), addition(5)}, {.timeout = 300ms}, caller.take());
  settle();
  commit_all();
  catch_up(4);
  change(addition(4));
  acknowledge(3);
  commit_all();
  acknowledge(3);
  ASSERT_TRUE(member(4)->role == MemberRole::voter);
  pass(300ms);
  run(changes());
  EXPECT_TRUE(member(4)->role == MemberRole::voter);
  EXPECT_TRUE(member(5)->role == MemberRole::none);
}

TEST_F(MemberChangesTest, AChangeThatFailsLeavesALearnerThatHasJoinedMeanwhile) {
  begin_at_level_two();
  change(addition(4), {.timeout = 3s});
  commit_all();
  pass(2500ms);
  acknowledge(2);
  change({.id = NodeId(4), .role = MemberRole::voter, .directory = Incarnation(40)});
  commit_all();
  ASSERT_TRUE(caller.succeeded());
  pass(500ms);
  commit_all();
  EXPECT_EQ(caller.all.size(), 2u);
  EXPECT_TRUE(raft().cluster().is_member(NodeId(4)));
}

}  // namespace
}  // namespace keel::test
