#include "node/state/log_clock.hpp"

#include "cluster.hpp"
#include "keel/wire/envelope.hpp"
#include "keel/wire/frame.hpp"

namespace keel::test {
namespace {

// The store answers slowly, the node leads before it has read the end of its log, and its wall clock is behind the
// log's time: it must not stamp a time before the log's.
TEST(LogClock, StampsNothingBeforeTheLogsTimeIsKnown) {
  TestCluster cluster(1);
  cluster.elect(1);
  cluster.clock.wall_ahead = 2h;
  cluster.submit(1, "x");
  cluster.run();
  const auto time_of_last = [&] { return wire::envelope_of(cluster.log(1).entries().back().payload).wall_time; };
  const WallTime before = time_of_last();
  ASSERT_GT(before, WallTime{});

  cluster.crash(1);
  cluster.clock.wall_ahead = 1h;
  cluster.log(1).hold_reads = true;
  cluster.start(1);
  cluster.run();
  cluster.node(1).expire(Timer::election);
  cluster.run();
  ASSERT_EQ(cluster.node(1).raft().role(), RoleName::leader);
  ASSERT_EQ(cluster.log(1).entries().back().kind, EntryKind::term_start);
  EXPECT_EQ(time_of_last(), WallTime{}) << "none";
  const auto early = cluster.submit(1, "y");
  cluster.run();
  EXPECT_EQ(early->code(), ErrorCode::no_leader) << early->text();

  cluster.log(1).finish_reads();
  cluster.run();
  const auto command = cluster.submit(1, "y");
  cluster.run();
  EXPECT_TRUE(command->ok()) << command->text();
  EXPECT_GE(time_of_last(), before);
}

// One message contains a command stamped by a clock that is ahead, followed by the term start of a leader that did not
// know the log's time yet. The next leader must not go back before the command's time.
TEST(LogClock, ReadsTheTimeOfEachEntryOfAMessage) {
  TestCluster cluster(3);
  const WallTime ahead = cluster.clock.wall_now() + 1h;
  const auto entry = [&](Index index, Term term, EntryKind kind, WallTime time) {
    Entry made{index, term, kind, Payload::copy_of(bytes_of(kind == EntryKind::command ? "x" : ""))};
    wire::set_envelope(made.payload, {.wall_time = time});
    wire::frame(made, cluster.genesis.cluster_id(), GroupId());
    return made;
  };
  const Message append{GroupId(), NodeId(1), NodeId(2), Term(2),
                       AppendRequest{.previous = {cluster.log(2).entries().back().term, Index(1)},
                                     .commit = Index(1),
                                     .entries = {entry(Index(2), Term(1), EntryKind::command, ahead),
                                                 entry(Index(3), Term(2), EntryKind::term_start, {})}}};
  cluster.receive(2, {GroupId(), NodeId(1), NodeId(2), append});
  cluster.run();
  ASSERT_EQ(cluster.log(2).entries().size(), 3u);
  cluster.elect(2);
  EXPECT_GE(wire::envelope_of(cluster.log(2).entries().back().payload).wall_time, ahead);
}

constexpr auto ten_years = 87600h;

WallTime time_of_next(TestCluster& cluster, std::uint64_t at) {
  const auto command = cluster.submit(at, "x");
  cluster.run();
  EXPECT_TRUE(command->ok()) << command->text();
  return wire::envelope_of(cluster.log(at).entries().back().payload).wall_time;
}

// This includes the first entries of a leadership, because the votes have reported the other nodes' clocks.
TEST(LogClock, OneWrongClockDoesNotMoveTheLog) {
  for (const auto wrong_by : {ten_years, -ten_years}) {
    for (const std::uint64_t wrong : {1, 2}) {
      TestCluster cluster(3);
      cluster.clock.wall_ahead = 2 * ten_years;
      cluster.servers[wrong].clock->wall_ahead = wrong_by;
      cluster.elect(1);
      cluster.executor.advance(5s);
      for (const Entry& entry : cluster.log(3).entries()) {
        const WallTime time = wire::envelope_of(entry.payload).wall_time;
        EXPECT_LE(time, cluster.clock.wall_now() + LogClock::tolerance);
      }
      const WallTime time = time_of_next(cluster, 1);
      EXPECT_GE(time, cluster.clock.wall_now() - LogClock::tolerance);
      EXPECT_LE(time, cluster.clock.wall_now() + LogClock::tolerance);
      const std::string whose = "ClockDiffers node " + std::to_string(wrong) + " ahead ";
      EXPECT_EQ(cluster.observer(1).count(whose), 1u);
      EXPECT_EQ(cluster.observer(1).count("ClockDiffers"), 1u);
      cluster.servers[wrong].clock->wall_ahead = {};
      cluster.executor.advance(5s);
      EXPECT_EQ(cluster.observer(1).count(whose + "0 ms"), 1u) << "reported again once it is right";
    }
  }
}

// Each member in turn has the wrong clock, and may go down with it, so that its correction is never heard.
TEST(LogClock, WrongClocksOneAfterAnotherDoNotMoveTheLog) {
  for (const auto wrong_by : {24h, -24h}) {
    for (const std::uint64_t size : {3, 5}) {
      for (const bool goes_down : {false, true}) {
        TestCluster cluster(size);
        cluster.clock.wall_ahead = ten_years;
        cluster.elect(1);
        for (std::uint64_t wrong = size; wrong > 0; --wrong) {
          cluster.servers[wrong].clock->wall_ahead = wrong_by;
          for (const auto pause : {0ms, 150ms, 1500ms}) {
            cluster.executor.advance(pause);
            ASSERT_LE(std::chrono::abs(time_of_next(cluster, 1) - cluster.clock.wall_now()).count(), 2) << wrong;
          }
          if (goes_down && wrong > (size / 2) + 1) cluster.crash(wrong);
          cluster.servers[wrong].clock->wall_ahead = {};
        }
      }
    }
  }
}

TEST(LogClock, GoesOnAfterAnElectionByOneRightAndOneWrongClock) {
  for (const auto wrong_by : {24h, -24h}) {
    for (const std::uint64_t wrong : {1, 2}) {
      TestCluster cluster(3);
      cluster.clock.wall_ahead = ten_years;
      cluster.elect(1);
      time_of_next(cluster, 1);
      for (const std::uint64_t id : {1, 2, 3})
        cluster.crash(id);
      cluster.servers[wrong].clock->wall_ahead = wrong_by;
      cluster.start(1);
      cluster.start(2);
      cluster.run();
      cluster.elect(1);
      cluster.executor.advance(15s);
      EXPECT_LE(std::chrono::abs(time_of_next(cluster, 1) - cluster.clock.wall_now()), LogClock::tolerance);
    }
  }
}

TEST(LogClock, ALeaderWhoseClockIsBehindNeedNotWaitForAHeartbeat) {
  TestCluster cluster(3);
  cluster.clock.wall_ahead = ten_years;
  cluster.servers[1].clock->wall_ahead = -24h;
  cluster.elect(1);
  EXPECT_LE(std::chrono::abs(time_of_next(cluster, 1) - cluster.clock.wall_now()), 2ms);
}

// Time that has really passed shows on all clocks. A single node has only its own.
TEST(LogClock, FollowsClocksThatAgree) {
  for (const std::size_t size : {1, 3}) {
    TestCluster cluster(size);
    cluster.elect(1);
    time_of_next(cluster, 1);
    for (std::uint64_t id = 1; id <= size; ++id)
      cluster.crash(id);
    cluster.clock.wall_ahead = 8760h;
    for (std::uint64_t id = 1; id <= size; ++id)
      cluster.start(id);
    cluster.run();
    cluster.elect(1);
    EXPECT_EQ(time_of_next(cluster, 1), cluster.clock.wall_now());
  }
}

// The log's time is ten years ahead, because all clocks were wrong at once, or from before clocks were compared.
TEST(LogClock, TimeThatIsAheadStopsUntilRepaired) {
  TestCluster cluster(3);
  cluster.clock.wall_ahead = ten_years;
  cluster.elect(1);
  const WallTime ahead = time_of_next(cluster, 1);
  cluster.clock.wall_ahead = 1h;
  cluster.executor.advance(5s);
  EXPECT_EQ(time_of_next(cluster, 1), ahead);
  EXPECT_EQ(cluster.observer(1).count("ClockDiffers log ahead"), 1u);

  for (const std::uint64_t id : {1, 2, 3}) {
    cluster.crash(id);
    cluster.servers[id].options.let_time_go_back = id != 3;
    cluster.start(id);
  }
  cluster.run();
  cluster.elect(1);
  EXPECT_EQ(time_of_next(cluster, 1), cluster.clock.wall_now());
  cluster.executor.advance(200ms);
  cluster.transfer(1, 3);
  cluster.executor.advance(200ms);
  ASSERT_TRUE(cluster.node(3).status().raft.ready);
  EXPECT_EQ(time_of_next(cluster, 3), cluster.clock.wall_now()) << "repaired for all";
}

}  // namespace
}  // namespace keel::test
