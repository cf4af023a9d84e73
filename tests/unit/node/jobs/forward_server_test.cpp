#include "job_test.hpp"

namespace keel::test {
namespace {

class ForwardServerTest : public JobTest {
 protected:
  void ask(std::uint64_t term) {
    jobs().forward_server.handle_request(
        NodeId(3), {.tag = 1, .expected_term = Term(term), .command = Payload::copy_of(Bytes(1))}, nullptr);
  }
};

TEST_F(ForwardServerTest, AFollowerFetchesNoDataAndNamesTheLeaderWhateverElseIsWrong) {
  start({.has_gate = true});
  user_gate.lack(1, 9);
  log.space.free_bytes = 0;
  follow(2, 3);
  ask(3);
  EXPECT_TRUE(user_gate.fetches.empty());
  EXPECT_TRUE(sent<ForwardReply>().at(0).refusal == ErrorCode::not_leader);
}

TEST_F(ForwardServerTest, RepeatsARefusalThatMayHaveBeenLost) {
  start({});
  follow(2, 3);
  ask(3);
  ask(3);
  const auto replies = sent<ForwardReply>();
  ASSERT_EQ(replies.size(), 2u);
  EXPECT_TRUE(replies[1] == replies[0]);
}

TEST_F(ForwardServerTest, ACommandThatWaitedForTheFoundingFetchesNothingAfterTheNodeHasFailed) {
  options.start = Start::new_cluster;
  start({.has_gate = true});
  user_gate.lack(1, 9);
  win_election();
  ask(3);
  fail_node();
  EXPECT_TRUE(user_gate.fetches.empty());
}

}  // namespace
}  // namespace keel::test
