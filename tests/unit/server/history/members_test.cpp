// Members of two restores of one backup.
#include "histories.hpp"
#include "keel/replica/report.hpp"

namespace keel::test {
namespace {

class RepeatedRestore : public Histories {
 protected:
  void SetUp() override {
    Server& source = *found({9})[0];
    submit(source, {"saved"});
    backup_ = back_up(source);
    source.stop();
  }
  Cluster restored(const std::vector<std::uint64_t>& ids) { return restore(backup_, ids, {1, 2, 3}); }
  void expect_shut_out(Server& stale) {
    run_for(10s);
    EXPECT_FALSE(stale.is_ready()) << logs();
    EXPECT_THAT(read(stale), testing::Not(HasSubstr("saved")));
  }

  Backup backup_;
};
INSTANTIATE_TEST_SUITE_P(Level, RepeatedRestore, format_levels());

TEST_P(RepeatedRestore, SeparateRestoresMakeOneClusterAlsoForAMemberThatStartsLate) {
  const Cluster all = restored({1, 2, 3});
  serve({all[0], all[1]});
  submit(*all[0], {"new"});
  serve({all[2]});
  for (Server* server : all) {
    EXPECT_EQ(read(*server), "saved new ");
    EXPECT_EQ(server->node().history().id.number, all[0]->node().history().id.number);
  }
  EXPECT_NE(all[0]->node().history().id.number, 0u);
}

TEST_P(RepeatedRestore, AMemberWithoutADirectoryGetsTheDataAndTheHistory) {
  Cluster all = restored({1, 2});
  all.push_back(&add_server(3, {1, 2, 3}));
  serve(all);
  EXPECT_EQ(read(*all[2]), "saved ");
  EXPECT_EQ(all[2]->node().history(), all[0]->node().history());
}

TEST_P(RepeatedRestore, AMemberThatKeepsItsDirectoryNeverServesTheSecondHistory) {
  for (const bool restarts : {false, true}) {
    const Cluster first = restored({1, 2, 3});
    serve(first);
    submit(*first[2], {"first"});
    stop({first[0], first[1]});
    if (restarts) start({first[2]});
    const Cluster second = restored({1, 2});
    serve(second);
    submit(*second[0], {"second"});
    expect_shut_out(*first[2]);
    EXPECT_EQ(read(*second[1]), "saved second ");
    EXPECT_THAT(first[2]->log + second[0]->log + second[1]->log, HasSubstr("restored from the same backup"));
    stop({first[2], second[0], second[1]});
  }
}

// Node 3 has never met node 2, so no directory gives the second history away.
TEST_P(RepeatedRestore, AMemberOfTheFirstHistoryRefusesALeaderThatItHasNeverMet) {
  const Cluster first = restored({1, 2, 3});
  serve({first[0], first[2]});
  submit(*first[2], {"first"});
  stop(first);
  const Cluster second{restored({1})[0], first[1]};
  serve(second);
  (void)await<void>([&](auto done) { second[0]->node().transfer_leadership(NodeId(2), std::move(done)); });
  submit(*second[1], {"second"});
  start({first[2]});
  expect_shut_out(*first[2]);
  EXPECT_EQ(read(*second[0]), "saved second ");
}

TEST_P(RepeatedRestore, ASoleMemberDoesNotYieldToTheMembersThatHadJoinedItsFirstRestore) {
  Server& first = *restore(backup_, {1}, {1})[0];
  serve({&first});
  const Cluster joiners{&add_server(2, {}), &add_server(3, {})};
  serve(joiners);
  run_for(3s);
  submit(first, {"first"});
  first.stop();
  settle(joiners);
  Server& second = *restore(backup_, {1}, {1})[0];
  serve({&second});
  run_for(10s);
  EXPECT_EQ(read(second), "saved ");
}

// The first restore ends around its first election, when node 3 may have entries but no founding.
TEST_P(RepeatedRestore, EntriesOfAnInterruptedRestoreAreNeverTakenForThoseOfTheNext) {
  for (int round = 0; round < 40; ++round) {
    SCOPED_TRACE(round);
    const Cluster first = restored({1, 2, 3});
    Server& kept = *first[2];
    start({first[0], &kept});
    ASSERT_TRUE(run_until([&] { return kept.node().raft().log().stable() > kept.node().raft().log().base().index; }));
    run_for(random_.below(Duration(round % 2 == 0 ? 100us : 5ms)));
    stop(first);

    const Cluster second{restored({1})[0], first[1]};
    start(second);
    run_for(random_.below(Duration(3s)));
    start({&kept});
    run_for(20s);
    Cluster ready{second[0], second[1], &kept};
    std::erase_if(ready, [](const Server* server) { return !server->is_ready(); });
    ASSERT_GE(ready.size(), 2u) << logs();
    submit(*ready[0], {"new"});
    const Raft& raft = kept.node().raft();
    EXPECT_TRUE(kept.is_ready() || raft.commit() == raft.log().base().index)
        << "another history has committed its entry";
    for (Server* server : ready) {
      EXPECT_EQ(read(*server), "saved new ");
      EXPECT_EQ(server->node().history().id.number, ready[0]->node().history().id.number);
      EXPECT_EQ(server->node().raft().log().base(), ready[0]->node().raft().log().base());
    }
    stop({second[0], second[1], &kept});
  }
}

TEST_P(RepeatedRestore, ALeaderWhoseProposalReachedNobodyFollowsTheNextOne) {
  Cluster all = restored({1, 2, 3});
  start(all);
  const auto leads = [](const Server* server) { return server->node().raft().role() == RoleName::leader; };
  ASSERT_TRUE(run_until([&] { return std::ranges::any_of(all, leads); }));
  std::ranges::partition(all, leads);
  stop({all[1], all[2]});
  run_for(100ms);
  all[0]->stop();
  serve({all[1], all[2]});
  submit(*all[1], {"new"});
  serve({all[0]});
  EXPECT_EQ(read(*all[0]), "saved new ");
}

// Each leader proposes a founding of its own, and may die before that is committed.
TEST_P(RepeatedRestore, OneRestoreStaysOneClusterWhoeverCrashesDuringItsFirstElections) {
  for (int round = 0; round < 30; ++round) {
    SCOPED_TRACE(round);
    const Cluster all = restored({1, 2, 3});
    start(all);
    for (int crashes = 0; crashes < 2; ++crashes) {
      const auto leads = [](const Server* server) { return server->node().raft().role() == RoleName::leader; };
      ASSERT_TRUE(run_until([&] { return std::ranges::any_of(all, leads); }));
      Server& leader = **std::ranges::find_if(all, leads);
      run_for(random_.below(Duration(4ms)));
      random_.chance(0.3) ? stop(all) : leader.stop();
      run_for(random_.below(Duration(3s)));
      for (Server* server : all) {
        if (server->process == nullptr) start({server});
      }
    }
    settle(all);
    submit(*all[0], {"new"});
    for (Server* server : all)
      EXPECT_EQ(read(*server), "saved new ");
    stop(all);
  }
}

TEST_P(RepeatedRestore, KeepsTheFormatLevelAndRecordsItsSource) {
  const Cluster all = restored({1, 2, 3});
  serve(all);
  const Configuration& source = *backup_.info.snapshot.base.configuration;
  const Configuration& members = *all[1]->node().status().members;
  EXPECT_EQ(members.format_level, GetParam());
  EXPECT_EQ(members.history, all[0]->node().history());
  EXPECT_NE(source.history.id.number, 0u);
  EXPECT_EQ(members.history.parent, source.history.id.number);
  EXPECT_EQ(members.history.shared_until, backup_.info.snapshot.base.position.index);
  EXPECT_EQ(parse_configuration(to_json(members)).value(), members);
  EXPECT_EQ(decode_configuration(encode(members).bytes()).value(), members);
  EXPECT_GT(members.history.id.rank, source.history.id.rank);
}

}  // namespace
}  // namespace keel::test
