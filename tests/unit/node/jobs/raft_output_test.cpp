#include "job_test.hpp"

namespace keel::test {
namespace {

class RaftOutputTest : public JobTest {
 protected:
  // Like `hear`, but the output waits.
  void give(MessageBody body, std::uint64_t sender = 2) {
    raft().receive({GroupId(), NodeId(sender), NodeId(1), raft().term(), std::move(body)});
  }
  // What is measured if the whole log is committed a second from now.
  Duration measured_commit_time() {
    pass(1s);
    commit(last());
    run(jobs().output);
    return jobs().output.commit_times().sum();
  }
};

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
  jobs().metadata.write([&] { has_followed = true; });
  log.writes.at(0).done(failure(ErrorCode::io));
  EXPECT_FALSE(node->runs() || has_followed);
}

TEST_F(RaftOutputTest, TheLevelIsNotedOnce) {
  start();
  jobs().metadata.note_format_level(2);
  jobs().metadata.note_format_level(2);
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

TEST_F(RaftOutputTest, CommitTimesIgnoreACommitIndexBeforeTheLeadersFirstEntry) {
  CommitTimes times;
  times.appended(Index(5), Index(6), Instant(1s));
  times.committed(Index(2), Instant(2s));
  times.committed(Index(6), Instant(3s));
  EXPECT_TRUE(times.times().sum() == 2 * 2s);
}

TEST_F(RaftOutputTest, AFollowerMeasuresNoCommitTimes) {
  start();
  append();
  EXPECT_TRUE(measured_commit_time() == 0s);
}

TEST_F(RaftOutputTest, AFormerLeaderMeasuresNoCommitTimes) {
  start();
  win_election();
  follow(2, 4);
  EXPECT_TRUE(measured_commit_time() == 0s);
}

TEST_F(RaftOutputTest, OnlyAWriteFlushesTheTransportEarly) {
  start();
  give(Heartbeat{.commit = {}, .round = 1});
  jobs().output.carry_out();
  EXPECT_EQ(transport.flushes, 0);
  give(AppendRequest{raft().log().last(), {}, {entry(2)}});
  jobs().output.carry_out();
  EXPECT_EQ(transport.flushes, 1);
}

TEST_F(RaftOutputTest, NoEventIsHandledAfterAViolation) {
  start({.last = 4});
  commit(4);
  give(AppendRequest{{Term(1), Index(3)}, {}, {}});
  give(Heartbeat{.commit = Index(99)});  // lost entries would be written to the notes
  settle();
  EXPECT_FALSE(node->runs());
  EXPECT_TRUE(log.writes.empty());
}

TEST_F(RaftOutputTest, TheMachineHearsOfNoEntryAfterTheNoteOfItsLevelHasFailed) {
  machine.speculates = true;
  start();
  log.in_write = [this] { log.writes.back().done(failure(ErrorCode::io)); };
  give(AppendRequest{raft().log().last(), {}, {entry(2)}});
  raise_level();
  EXPECT_FALSE(node->runs());
  EXPECT_TRUE(machine.announced.empty());
}

TEST_F(RaftOutputTest, NothingIsWrittenAfterAWriteHasFailedAtOnce) {
  notes.peers[NodeId(3)] = {Incarnation(30), {1, 1}, {}};
  start();
  log.in_write = [this] { log.writes.back().done(failure(ErrorCode::io)); };
  configure([](Configuration& next) { next.members[2].added = Index(2); });  // the notes would forget node 3
  EXPECT_FALSE(node->runs());
  EXPECT_EQ(log.writes.size(), 1u);
}

TEST_F(RaftOutputTest, NothingIsReadForASecondPeerAfterTheFirstReadHasEndedTheNode) {
  start({.last = 9});
  win_election();
  for (const PeerStatus& peer : raft().status().peers) {
    give(AppendReply{.index = peer.next.previous(), .hint = {Term(1), Index(1)}}, peer.id.value());
    give(AppendReply{.accepted = true, .index = Index(1), .hint = {}}, peer.id.value());
  }
  log.in_read = [this] { fail_node(); };
  settle();
  EXPECT_EQ(log.reads.size(), 1u);
}

}  // namespace
}  // namespace keel::test
