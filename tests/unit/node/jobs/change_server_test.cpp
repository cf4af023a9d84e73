#include "job_test.hpp"

namespace keel::test {
namespace {

class ChangeServerTest : public JobTest {
 protected:
  void ask(std::uint64_t sender, ChangeRequest request) {
    jobs().change_server.handle_request(NodeId(sender), request);
    settle();
  }
  static Payload demotion() { return encode(RequestedChange{{{.id = NodeId(3), .priority = 5}}, {}}); }
};

TEST_F(ChangeServerTest, AFullTableForgetsTheOldestReply) {
  SentChangeReplies replies;
  for (std::uint64_t tag = 0; tag <= SentChangeReplies::max_kept; ++tag)
    replies.add(NodeId(2), {.tag = tag});
  EXPECT_EQ(replies.find(NodeId(2), 0), nullptr);
  for (std::uint64_t tag = 1; tag <= SentChangeReplies::max_kept; ++tag)
    EXPECT_NE(replies.find(NodeId(2), tag), nullptr);
  EXPECT_EQ(replies.find(NodeId(3), 1), nullptr);
}

TEST_F(ChangeServerTest, ARepeatedRequestWhoseReplyWasForgottenIsNotCarriedOutAgain) {
  start();
  for (std::uint64_t tag = 1; tag <= SentChangeReplies::max_kept + 1; ++tag)
    ask(2, {.tag = tag, .term = Term(3)});
  lead();
  ask(2, {.tag = 1, .term = Term(3)});
  EXPECT_EQ(rejected(RejectReason::stale), 1u);
  EXPECT_TRUE(raft().status().transferring_to == nobody);
}

TEST_F(ChangeServerTest, RejectsNonMembers) {
  start();
  ask(9, {.tag = 1});
  EXPECT_EQ(rejected(RejectReason::non_member), 1u);
}

TEST_F(ChangeServerTest, ChangesNothingInAnotherTermThanTheOneThatWasAsked) {
  start();
  lead();
  ask(2, {.tag = 1, .term = Term(2), .timeout = 1s, .changes = demotion()});
  EXPECT_EQ(last(), 2u);
  EXPECT_TRUE(sent<ChangeReply>().at(0).refusal == ErrorCode::timed_out);
}

TEST_F(ChangeServerTest, AFollowerDoesNotPassARequestOn) {
  start();
  follow(3, 3);
  ask(2, {.tag = 1, .term = Term(3), .timeout = 1s, .changes = demotion()});
  EXPECT_TRUE(sent<ChangeRequest>().empty());
  EXPECT_TRUE(sent<ChangeReply>().at(0).refusal == ErrorCode::not_leader);
}

TEST_F(ChangeServerTest, RefusesAChangeThatCannotBeDecoded) {
  start();
  lead();
  ask(2, {.tag = 1, .term = Term(3), .changes = Payload::copy_of(Bytes(1))});
  EXPECT_TRUE(sent<ChangeReply>().at(0).refusal == ErrorCode::corrupt);
}

TEST_F(ChangeServerTest, ATransferThatSucceedsHasNoReply) {
  start();
  lead();
  ask(3, {.tag = 1, .term = Term(3), .successor = NodeId(2)});
  follow(2, 4);
  EXPECT_TRUE(sent<ChangeReply>().empty());
}

}  // namespace
}  // namespace keel::test
