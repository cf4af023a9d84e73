#include "job_test.hpp"

namespace keel::test {
namespace {

class OutboxTest : public JobTest {
 protected:
  static PeerMessage to(std::uint64_t peer) { return {GroupId(), NodeId(1), NodeId(peer), Introduction{}}; }
  static Message ack_to(std::uint64_t peer) {
    return {GroupId(), NodeId(1), NodeId(peer), Term(4), AppendReply{.accepted = true, .index = Index(9), .hint = {}}};
  }
  Numbers left() {
    outbox.flush();
    Numbers ids;
    for (const PeerMessage& message : transport.sent)
      ids.push_back(message.to.value());
    return ids;
  }

  Outbox outbox{transport};
};

TEST_F(OutboxTest, AMessageWaitsOnlyForItsOwnWrite) {
  outbox.send_after(WriteId(3), to(3), nullptr);
  outbox.send_after(WriteId(2), to(2), nullptr);
  outbox.set_durable(WriteId(2));
  outbox.set_durable(WriteId(1));
  EXPECT_EQ(left(), Numbers{2});
}

TEST_F(OutboxTest, AnAcknowledgementWaitsForItsWrite) {
  const Sender sender{ClusterId(1), Incarnation(2), {3, 4}, {}, {}};
  outbox.send_after(WriteId(2), ack_to(2), sender);
  outbox.set_durable(WriteId(1));
  EXPECT_TRUE(left().empty());
  outbox.set_durable(WriteId(2));
  ASSERT_EQ(left(), Numbers{2});
  EXPECT_EQ(transport.sent.front(), with_sender(ack_to(2), sender));
  EXPECT_EQ(left(), Numbers{2});
}

TEST_F(OutboxTest, AcknowledgementsKeepTheirOrderAmongOtherMessages) {
  outbox.send_after(WriteId(2), ack_to(3), Sender());
  outbox.send_after(WriteId(1), to(2), nullptr);
  outbox.send_after(WriteId(2), ack_to(4), Sender());
  outbox.set_durable(WriteId(2));
  EXPECT_EQ(left(), (Numbers{2, 3, 4}));
}

TEST_F(OutboxTest, DropsAnAcknowledgementOfLostEntries) {
  outbox.send_after(WriteId(1), ack_to(2), Sender());
  outbox.drop_waiting();
  outbox.set_durable(WriteId(1));
  EXPECT_TRUE(left().empty());
}

TEST_F(OutboxTest, DropsTheOldestOfTooManyMessagesThatWaitForAWrite) {
  for (std::uint64_t peer = 1; peer <= Outbox::max_held + 1; ++peer)
    outbox.send_after(WriteId(1), to(peer), nullptr);
  outbox.set_durable(WriteId(1));
  ASSERT_EQ(left().size(), Outbox::max_held);
  EXPECT_EQ(left().front(), 2u);
  EXPECT_EQ(left().back(), Outbox::max_held + 1);
}

TEST_F(OutboxTest, DropsTheOldestOfTooManyMessagesDuringAPause) {
  outbox.pause();
  for (std::uint64_t peer = 1; peer <= Outbox::max_held + 1; ++peer)
    outbox.send(to(peer), nullptr);
  EXPECT_TRUE(left().empty());
  outbox.resume();
  ASSERT_EQ(left().size(), Outbox::max_held);
  EXPECT_EQ(left().front(), 2u);
  EXPECT_EQ(left().back(), Outbox::max_held + 1);
}

TEST_F(OutboxTest, OnlyRepliesToTheSenderTakeItsPath) {
  int replies = 0;
  const Route route{NodeId(2), std::make_shared<ReplyPath>([&](const PeerMessage&) { ++replies; })};
  outbox.send(to(2), &route);
  outbox.send(to(3), &route);
  EXPECT_EQ(replies, 0);
  EXPECT_EQ(left(), Numbers{3});
  EXPECT_EQ(replies, 1);
}

TEST_F(OutboxTest, FlushesTheTransportOnlyAfterAMessage) {
  outbox.send(to(2), nullptr);
  outbox.flush();
  outbox.flush();
  EXPECT_EQ(transport.flushes, 1);
}

TEST_F(OutboxTest, DoesNotCallTheTransportAfterItWasClosed) {
  outbox.send(to(2), nullptr);
  outbox.close();
  outbox.send(to(3), nullptr);
  outbox.set_members(GroupId(), {});
  EXPECT_EQ(left(), Numbers{2});
  EXPECT_EQ(transport.flushes + transport.member_updates, 0);
}

}  // namespace
}  // namespace keel::test
