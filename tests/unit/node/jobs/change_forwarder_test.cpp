#include "job_test.hpp"

namespace keel::test {
namespace {

class ChangeForwarderTest : public JobTest {
 protected:
  void SetUp() override {
    start();
    commit(1);
  }
  ChangeForwarder& forwarder() { return jobs().change_forwarder; }
  void forward_change(Duration timeout = 1min) {
    forwarder().forward({.timeout = timeout, .changes = Payload::copy_of(Bytes(1))}, caller.take());
  }
  void reply(std::uint64_t sender, std::uint64_t directory, std::uint64_t tag_after = 0) {
    forwarder().handle_reply(NodeId(sender), Incarnation(directory),
                             {.tag = sent<ChangeRequest>().at(0).tag + tag_after, .members = Index(5)});
    settle();
  }

  Answers<Index> caller;
};

TEST_F(ChangeForwarderTest, OnlyTheFirstReplyOfTheDirectoryThatWasAskedCounts) {
  forward_change();
  reply(3, 0);
  reply(2, 21);
  reply(2, 0, 1);
  EXPECT_TRUE(caller.none());
  reply(2, 0);
  reply(2, 0);
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(ChangeForwarderTest, EachChangeIsRepeatedAtItsOwnDeadline) {
  forward_change();
  pass(300ms);
  forward_change();
  EXPECT_TRUE(works_after(forwarder(), 700ms, [&] { return sent<ChangeRequest>().size() == 3; }));
  EXPECT_TRUE(works_after(forwarder(), 300ms, [&] { return sent<ChangeRequest>().size() == 4; }));
}

TEST_F(ChangeForwarderTest, AChangeEndsAtItsOwnDeadlineWhichANewTermDoesNotExtend) {
  forward_change(0s);
  pass(3500ms);
  follow(3, 3);
  run(forwarder());
  EXPECT_TRUE(works_after(forwarder(), 500ms, [&] { return caller.failed(ErrorCode::timed_out); }));
}

TEST_F(ChangeForwarderTest, ATransferSucceedsOnlyWhenAnotherNodeLeads) {
  forwarder().forward({.timeout = 1s}, caller.take());
  run(forwarder());
  raft().receive({GroupId(), NodeId(3), NodeId(1), Term(3), VoteRequest{}});
  run(forwarder());
  EXPECT_TRUE(caller.none());
  follow(3, 3);
  run(forwarder());
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(ChangeForwarderTest, ABoundedNumberOfChangesWait) {
  for (std::size_t i = 0; i < ChangeForwarder::max_waiting; ++i)
    forward_change();
  EXPECT_FALSE(forwarder().can_forward());
}

TEST_F(ChangeForwarderTest, AnUnknownRoleIsNotDecoded) {
  EXPECT_FALSE(decode_requested_change(
      encode(RequestedChange{{{.id = NodeId(2), .role = static_cast<MemberRole>(9)}}, {}}).bytes()));
}

}  // namespace
}  // namespace keel::test
