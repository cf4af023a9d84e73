#include "job_test.hpp"

namespace keel::test {
namespace {

class DataExchangeTest : public JobTest {
 protected:
  void SetUp() override { start({.has_gate = true}); }
  DataExchange& exchange() { return jobs().exchange; }
  void ask(std::size_t max_bytes = 10) { exchange().read_from(NodeId(2), "name", 0, max_bytes, caller.take()); }
  void answer(std::uint64_t member) {
    exchange().handle_part(NodeId(member), {.tag = sent<DataRequest>().back().tag, .bytes = {}});
  }
  void serve(std::uint32_t max_bytes = 10) {
    exchange().handle_request(NodeId(2), {.max_bytes = max_bytes, .name = {}});
  }

  Answers<DataPiece> caller;
};

TEST_F(DataExchangeTest, OnlyTheFirstAnswerOfTheMemberThatWasAskedCounts) {
  ask();
  answer(3);
  EXPECT_TRUE(caller.none());
  answer(2);
  answer(2);
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(DataExchangeTest, AReadEndsAtItsOwnDeadlineAndALateAnswerIsIgnored) {
  run(jobs().gate);
  ask();
  pass(600ms);
  run(jobs().gate);
  EXPECT_TRUE(works_after(exchange(), 400ms, [&] { return !caller.none(); }));
  answer(2);
  EXPECT_TRUE(caller.failed(ErrorCode::timed_out));
}

TEST_F(DataExchangeTest, AReadThatTheGateEndsFromInsideAnotherTimeoutIsAnsweredOnce) {
  exchange().read_from(NodeId(2), "name", 0, 10,
                       [&](const Result<DataPiece>&) { exchange().end_all(error_of(ErrorCode::stopping)); });
  ask();
  pass(1s);
  run(exchange());
  EXPECT_TRUE(caller.failed(ErrorCode::stopping));
}

TEST_F(DataExchangeTest, ABoundedNumberOfReadsWait) {
  for (int i = 0; i <= 256; ++i)
    ask();
  EXPECT_TRUE(caller.none());
  executor.run_ready();
  EXPECT_TRUE(caller.failed(ErrorCode::overloaded));
}

TEST_F(DataExchangeTest, AReadAfterTheNodeHasFailedIsRefused) {
  fail_node();
  ask();
  executor.run_ready();
  EXPECT_TRUE(caller.failed(ErrorCode::stopping));
}

TEST_F(DataExchangeTest, APieceHasAMebibyteAtMost) {
  ask();
  ask(5u << 20);
  serve();
  serve(5u << 20);
  EXPECT_EQ(sent<DataRequest>().at(0).max_bytes, 10u);
  EXPECT_EQ(sent<DataRequest>().at(1).max_bytes, 1u << 20);
  EXPECT_EQ(user_gate.reads.at(0).max_bytes, 10u);
  EXPECT_EQ(user_gate.reads.at(1).max_bytes, 1u << 20);
}

TEST_F(DataExchangeTest, ServesABoundedNumberOfReadsEvenIfTheGateAnswersTwice) {
  for (int i = 0; i < 70; ++i)
    serve();
  ASSERT_EQ(user_gate.reads.size(), 64u);
  user_gate.reads[0].done(DataPiece{});
  user_gate.reads[0].done(DataPiece{});
  serve();
  serve();
  EXPECT_EQ(user_gate.reads.size(), 65u);
  EXPECT_EQ(sent<DataPart>().size(), 1u);
}

TEST_F(DataExchangeTest, AsksTheLeaderLastAndNoMemberThatIsLeaving) {
  EXPECT_TRUE(exchange().sources() == (std::vector{NodeId(2), NodeId(3)}));
  commit(1);
  EXPECT_TRUE(exchange().sources() == (std::vector{NodeId(3), NodeId(2)}));
  configure([](Configuration& next) {
    next.joint = true;
    for (Member& member : next.members)
      member.old_role = MemberRole::voter;
    next.members[2].role = MemberRole::none;
  });
  EXPECT_TRUE(exchange().sources() == std::vector{NodeId(2)});
}

TEST_F(DataExchangeTest, AnAnswerToNoReadIsIgnored) {
  ask();
  exchange().handle_part(NodeId(2), GatedPeers::announcement());
  EXPECT_TRUE(caller.none());
}

}  // namespace
}  // namespace keel::test
