#include "job_test.hpp"

namespace keel::test {
namespace {

using RaftOutputTest = JobTest;

TEST_F(RaftOutputTest, OnlyTheRepliesToOneMessageTakeItsPath) {
  start();
  int replies = 0;
  const Route route{NodeId(2), std::make_shared<ReplyPath>([&](const PeerMessage&) { ++replies; })};
  raft().receive({GroupId(), NodeId(2), NodeId(1), Term(2), Heartbeat{.commit = {}, .round = 1}});
  jobs().output.receive_through(route, {GroupId(), NodeId(2), NodeId(1), Term(2), Heartbeat{.commit = {}, .round = 2}});
  EXPECT_EQ(sent<Message>().size(), 1u);
  EXPECT_EQ(replies, 1);
}

TEST_F(RaftOutputTest, NothingIsWrittenOrReceivedAfterTheTransportHasFailedTheNode) {
  start();
  transport.in_send = [&] { fail_node(); };
  raft().receive({GroupId(), NodeId(2), NodeId(1), Term(2), AppendRequest{raft().log().last(), {}, {entry(2)}}});
  raft().receive({GroupId(), NodeId(2), NodeId(1), Term(2), Heartbeat{.commit = {}, .round = 1}});
  jobs().output.receive_through({NodeId(2), nullptr}, {GroupId(), NodeId(2), NodeId(1), Term(9), Heartbeat{}});
  EXPECT_TRUE(log.writes.empty());
  EXPECT_EQ(raft().term().value(), 2u);
}

TEST_F(RaftOutputTest, AFailedWriteOfTheNotesFailsTheNodeAndNothingFollowsFromIt) {
  start();
  bool has_followed = false;
  jobs().notebook.write([&] { has_followed = true; });
  log.writes.at(0).done(failure(ErrorCode::io));
  EXPECT_FALSE(node->runs() || has_followed);
}

TEST_F(RaftOutputTest, TheLevelIsNotedOnce) {
  start();
  jobs().notebook.note_format_level(2);
  jobs().notebook.note_format_level(2);
  EXPECT_EQ(log.writes.size(), 1u);
}

TEST_F(RaftOutputTest, AWriteThatFailsAfterItHasSucceededIsIgnored) {
  start();
  append();
  log.writes.back().done(failure(ErrorCode::io));
  EXPECT_TRUE(node->runs());
}

TEST_F(RaftOutputTest, AFollowerAndANewLeaderTakeTheTimeOfEntriesOfOthers) {
  start({.members = 1});
  const auto stamped = [&](Duration time) {
    return framed({Index(last() + 1), Term(2), EntryKind::command, Payload::with_size(0)},
                  {.wall_time = WallTime(std::chrono::duration_cast<WallTime::duration>(time))});
  };
  hear(AppendRequest{raft().log().last(), {}, {stamped(5h)}});
  EXPECT_TRUE(jobs().clock.stamp(raft().cluster()) == WallTime(5h));
  jobs().end_turn();
  raft().receive({GroupId(), NodeId(2), NodeId(1), Term(2), AppendRequest{raft().log().last(), {}, {stamped(6h)}}});
  win_election();
  EXPECT_TRUE(jobs().clock.stamp(raft().cluster()) == WallTime(6h));
}

TEST_F(RaftOutputTest, CommitTimesCountEachEntryOnceFromItsOwnTurn) {
  CommitTimes times;
  times.committed(Index(3), Instant(1s));
  times.appended(Index(5), Index(8), Instant(1s));
  times.appended(Index(9), Index(9), Instant(2s));
  times.committed(Index(4), Instant(3s));
  times.committed(Index(6), Instant(3s));
  times.committed(Index(20), Instant(5s));
  EXPECT_TRUE(times.times().sum() == 2 * 2s + 2 * 4s + 3s);
}

}  // namespace
}  // namespace keel::test
