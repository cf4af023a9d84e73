// Steady turns. The random runs with `--twice` show that they change no trace.
#include "cluster.hpp"
#include "node/state/steady_state.hpp"

namespace keel::test {
namespace {

// A steady node reads the clock less often, which is all that can be seen of it from outside.
class ReadingCounter final : public Executor {
 public:
  explicit ReadingCounter(Executor& inner) : inner_(inner) {}
  void post(Task task) override { inner_.post(std::move(task)); }
  TimerId at(Instant when, Task task) override { return inner_.at(when, std::move(task)); }
  void cancel(TimerId timer) override { inner_.cancel(timer); }
  [[nodiscard]] Instant now() const override {
    ++readings_;
    return inner_.now();
  }
  [[nodiscard]] WallTime wall_now() const override { return inner_.wall_now(); }
  [[nodiscard]] int take_readings() { return std::exchange(readings_, 0); }

 private:
  Executor& inner_;
  mutable int readings_ = 0;
};

// Of node 1, for one command on node `through`, while node `leader` leads.
int clock_readings_of_a_command(std::uint64_t leader, std::uint64_t through) {
  TestCluster cluster(3);
  ReadingCounter counter(cluster.clock);
  cluster.crash(1);
  cluster.servers.at(1).clock = std::make_unique<WallExecutor>(static_cast<Executor&>(counter));
  cluster.start(1);
  cluster.executor.advance(300ms);
  cluster.elect(leader);
  cluster.executor.advance(300ms);
  int readings = 0;
  for (int command = 0; command < 5; ++command) {
    (void)counter.take_readings();
    const Command1 submitted = cluster.submit(through, "a");
    cluster.run();
    EXPECT_TRUE(submitted->ok()) << submitted->text();
    readings = counter.take_readings();
  }
  cluster.crash(1);
  return readings;
}

TEST(SteadyTurns, CarryCommandsOnLeadersAndFollowers) {
  for (const auto& [leader, through] : {std::pair(1u, 1u), {1u, 2u}, {2u, 1u}, {2u, 2u}}) {
    const int steady = clock_readings_of_a_command(leader, through);
    const SteadyState::Disabled with_all_jobs;
    EXPECT_LT(steady, clock_readings_of_a_command(leader, through)) << leader << " " << through;
  }
}

TEST(SteadyTurns, DoNotAdmitAnotherClusterUnderTheIdOfAKnownPeer) {
  TestCluster cluster(3);
  cluster.elect(1);
  for (int command = 0; command < 5; ++command) {
    cluster.submit(1, "a");
    cluster.run();
  }
  const Raft& follower = cluster.node(2).raft();
  const LogPosition last = follower.log().last();
  const Entry entry{last.index.next(), last.term, EntryKind::command, Payload::copy_of({})};
  PeerMessage message =
      cluster.network.as_sent({GroupId(), NodeId(1), NodeId(2),
                               Message{GroupId(), NodeId(1), NodeId(2), last.term, AppendRequest{last, {}, {entry}}}});
  message.sender.cluster = ClusterId(message.sender.cluster.value() + 1);
  cluster.node(2).receive(std::move(message));
  EXPECT_EQ(follower.log().last(), last);
}

TEST(SteadyTurns, KeepADeadlineThatComesBeforeAllOthers) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.executor.advance(300ms);
  for (int command = 0; command < 5; ++command) {
    cluster.submit(1, "a");
    cluster.run();
  }
  cluster.network.lose = [](const PeerMessage&) { return true; };
  const Command1 hurried = cluster.submit(1, "b", {.timeout = 10us});
  cluster.run();
  cluster.executor.advance(10us);
  EXPECT_EQ(hurried->code(), ErrorCode::timed_out);
}

TEST(SteadyState, BeginsOnlyAfterATurnWithoutAnythingUnusual) {
  SteadyState steady;
  EXPECT_FALSE(steady.may_begin());
  EXPECT_TRUE(steady.may_begin());
  steady.begin({});
  EXPECT_TRUE(steady.holds());
  steady.end();
  EXPECT_FALSE(steady.holds());
  EXPECT_FALSE(steady.may_begin());
}

TEST(SteadyState, RemembersIdentitiesOnlyWhileItHolds) {
  const Sender sender{ClusterId(1), Incarnation(2), {3, 4}, {}, {}};
  SteadyState steady;
  steady.remember_admitted(NodeId(2), sender);
  steady.begin({});
  EXPECT_FALSE(steady.has_admitted(NodeId(2), sender));
  steady.remember_admitted(NodeId(2), sender);
  steady.remember_sender_to(NodeId(2), sender);
  EXPECT_TRUE(steady.has_admitted(NodeId(2), sender));
  EXPECT_FALSE(steady.has_admitted(NodeId(3), sender));
  steady.end();
  EXPECT_FALSE(steady.has_admitted(NodeId(2), sender));
  steady.begin({});
  EXPECT_FALSE(steady.has_admitted(NodeId(2), sender));
  EXPECT_EQ(steady.sender_to(NodeId(2)), nullptr);
}

}  // namespace
}  // namespace keel::test
