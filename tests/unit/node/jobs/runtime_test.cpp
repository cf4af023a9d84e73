#include "job_test.hpp"

namespace keel::test {
namespace {

using RuntimeTest = JobTest;

TEST_F(RuntimeTest, KeepsTheFirstFailure) {
  start();
  fail_node();
  node->store_failed(error_of(ErrorCode::io));
  EXPECT_TRUE(node->failure()->code == ErrorCode::failed);
  EXPECT_EQ(told<NodeFailed>(), 1);
}

TEST_F(RuntimeTest, ANonMemberThatKnowsALeaderNamesIt) {
  start();
  configure([](Configuration& next) { next.members.erase(next.members.begin()); });
  EXPECT_TRUE(node->not_leader_error().code == ErrorCode::not_leader);
}

TEST_F(RuntimeTest, EachKindOfWaitingWorkAsksForAnotherTurn) {
  start();
  EXPECT_FALSE(jobs().have_more());
  jobs().messenger.send_next_turn(NodeId(2), Introduction{});
  EXPECT_TRUE(jobs().have_more());
  settle();
  raft().expire(Timer::election);
  EXPECT_TRUE(jobs().have_more());
  settle();
  jobs().reader.read({}, [](const Result<Index>&) {});
  EXPECT_TRUE(jobs().have_more());
}

TEST_F(RuntimeTest, AnIdleNodeNamesNoMomentThatHasPassed) {
  start({.last = 9, .applied = 9, .snapshots = {4}, .has_gate = true});
  raise_level();
  jobs().identity.begin_introductions();
  for (int turn = 0; turn < 40; ++turn) {
    if (turn == 20) lead();
    pass(700ms);
    run(jobs());
    run(jobs());  // for what the first turn has caused
    EXPECT_TRUE(jobs().next_deadline() > now());
  }
}

TEST_F(RuntimeTest, OnlyANonMemberWithoutALeaderSendsCallersToAnotherNode) {
  start();
  EXPECT_FALSE(node->not_leader_error().message.contains("use another node"));
  VoteReply refusal;
  refusal.removed_at = {Term(2), Index(9)};
  hear(refusal);
  EXPECT_TRUE(node->not_leader_error().message.contains("use another node"));
}

}  // namespace
}  // namespace keel::test
