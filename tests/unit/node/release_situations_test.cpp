// Releases of the user's program beside a witness, with changes that no result shows, and under load.
#include "node/node_internals.hpp"
#include "releases.hpp"

namespace keel::test {
namespace {

// Node 1 leads, node 2 is the canary, and node 3 cannot lead.
class CanaryBesideAWitness : public Releases {
 protected:
  void SetUp() override {
    Releases::SetUp();
    const auto ended = std::make_shared<Ended<Index>>();
    node(1).change_members({{.id = NodeId(3), .role = MemberRole::witness}}, {}, record(ended));
    wait(1s);
    ASSERT_TRUE(ended->ok()) << ended->text();
    run(2, Release::typo);
    wait(15s);
    ASSERT_EQ(order(1, "b"), "stored");
  }
};

TEST_F(CanaryBesideAWitness, GivesNoResultsWhileTheLeaderRestarts) {
  node(1).transfer_leadership(nobody, {});
  wait(2s);
  ASSERT_EQ(leader(), 2u);
  EXPECT_NE(order(2, "c"), "refused");
  crash(1);
  wait(3s);
  run(1, Release::first);
  wait(3s);
  EXPECT_EQ(order(2, "d"), "stored");
}

TEST_F(CanaryBesideAWitness, ContinuesFromItsStateWhenTheLeaderIsLost) {
  crash(1);
  wait(15s);
  EXPECT_EQ(order(2, "c"), "refused");
  EXPECT_EQ(read(2), "ab");
}

// Node 2 has become ready, and has then forgotten an order without any result showing it.
class UnnoticedChange : public Releases {
 protected:
  void SetUp() override {
    Releases::SetUp();
    run(2, Release::forgetful);
    wait(5s);
    for (const std::string_view text : {"", "b"}) {  // the first uses up the comparison
      node(1).submit(bytes_of(text), {}, {});
      wait(50ms);
    }
    ASSERT_EQ(read(2), "a");
  }
};

TEST_F(UnnoticedChange, MakesTheLeaderPreferItsOwnRelease) {
  node(1).transfer_leadership(nobody, {});
  wait(2s);
  EXPECT_EQ(leader(), 3u);
}

TEST_F(UnnoticedChange, IsRepairedBeforeTheMajorityTakesOver) {
  run(3, Release::forgetful);
  wait(2s);
  EXPECT_NE(leader(), 1u);
  expect_everywhere("ab");
}

TEST_F(UnnoticedChange, DoesNotSpreadFromTheWinnerOfAnElection) {
  network().isolate(NodeId(3));  // so that its log is too short to win
  ASSERT_EQ(order(1, "c"), "stored");
  network().isolate(NodeId(1));
  wait(5s);
  network().heal();
  run(1, Release::first);
  wait(5s);
  expect_everywhere("abc");
}

// The order "b" uses up the record, so the result of "x" is not in the log for a moment.
class UnrecordedResult : public Releases {
 protected:
  void SetUp() override {
    Releases::SetUp();
    run(3, Release::fixed);
    wait(5s);
    for (const std::string_view text : {"b", "x"}) {
      node(1).submit(bytes_of(text), {}, {});
      wait(5ms);
    }
  }
};

TEST_F(UnrecordedResult, StaysOutOfAFollowersReads) {
  ASSERT_EQ(books_of(3), "abx");
  EXPECT_NE(read(3), "abx");
}

// After the second start, the leader's digest is that for the first.
TEST_F(Releases, ARestartedNodeWaitsWhileItsLeaderDigests) {
  slow_down(1);
  for (int starts = 0; starts < 2; ++starts) {
    run(3, Release::forgetful);
    wait(30s);
    EXPECT_EQ(status(3).readiness, Readiness::comparing_state) << starts;
  }
}

// While node 2 runs, the command may only be slow in the old release.
TEST_F(Releases, ACanaryReplacesAHungLeaderOnlyIfNoOtherNodeOfItsReleaseIsLeft) {
  run(3, Release::fixed);
  wait(5s);
  ASSERT_EQ(order(1, "b"), "stored");
  wait(5s);
  hang(1);
  hang(2);
  node(1).submit(bytes_of("c"), {}, {});
  wait(1min);
  EXPECT_EQ(leader(), 1u);
  crash(2);
  wait(30s);  // node 3 waits for the leader's digest, and then for node 2
  ASSERT_EQ(leader(), 3u);
  EXPECT_EQ(order(3, "d"), "stored");
  EXPECT_EQ(read(3), "abcd");
}

TEST_F(Releases, AReleaseThatSavesOtherBytesReloadsOnce) {
  run(3, Release::new_format);
  wait(5s);
  run(2, Release::first);
  wait(5s);
  expect_everywhere("a");
  EXPECT_EQ(observer(3).count("SnapshotRestored"), 1u);
}

TEST_F(Releases, FollowersServeUnderALeaderThatRecordsNothing) {
  run(1, Release::unrecorded);
  wait(5s);
  lead(1);
  run(3, Release::first);
  wait(1s);
  EXPECT_EQ(order(2, "b"), "stored");
  expect_everywhere("ab");
}

// The program reads its log from the beginning.
class KeptHistory : public Releases {
 protected:
  void close_and_run(std::uint64_t id, Release release) {
    order(id, std::string(1000, 'x'));
    if (NodeInternals::closing_snapshot_time(node(id), {}) > Duration())
      NodeInternals::take_closing_snapshot(node(id), {});
    wait(1s);
    run(id, release);
    wait(3s);
  }
  Index take_snapshot(std::uint64_t id) {
    EXPECT_EQ(order(id, "c"), "stored");
    node(id).take_snapshot({});
    wait(1s);
    return status(id).snapshot;
  }
  // Each run adds a quarter of what is due for a snapshot.
  void restart_often() {
    for (int start = 0; start < 40; ++start) {
      close_and_run(2, Release::first);
      if (start < 10) continue;
      const std::uint64_t entries_per_run = status(2).raft.last.value() / (start + 1);
      EXPECT_THAT((status(2).raft.last - base(2)) / entries_per_run, testing::AllOf(testing::Ge(3u), testing::Le(14u)));
    }
  }
  Index base(std::uint64_t id) { return node(id).raft().log().base().index; }
};

TEST_F(KeptHistory, SurvivesClosingSnapshotsAndNewReleases) {
  for (const Release release : {Release::first, Release::first, Release::fixed, Release::first}) {
    for (const std::uint64_t id : {1, 2, 3})
      close_and_run(id, release);
  }
  for (const std::uint64_t id : {1, 2, 3}) {
    EXPECT_GT(status(id).snapshot, Index());
    EXPECT_EQ(base(id), Index()) << id;
  }
}

TEST_F(KeptHistory, EndsAtTheSnapshotBeforeTheLastThatTheProgramHasTaken) {
  close_and_run(2, Release::first);
  const Index first = take_snapshot(2);
  EXPECT_EQ(base(2), Index());
  take_snapshot(2);
  EXPECT_EQ(base(2), first);
}

TEST_F(KeptHistory, IsBoundedIfRestartsComeBeforeEachRoutineSnapshot) {
  tune([](NodeOptions& options) { options.snapshot_log_bytes = 4000; });
  restart_often();
}

TEST_F(KeptHistory, IsBoundedByTheUsersPolicyToo) {
  tune([](NodeOptions& options) {
    options.snapshot_policy = [](const SnapshotSituation& now) { return now.log_bytes >= 4000; };
  });
  restart_often();
}

// Every ready node gets an order and a linearizable read each 20 ms. The fix changes one order in seven.
class ReleasesUnderLoad : public Releases {
 protected:
  void work_for(Duration time) {
    for (; time > Duration(); time -= 20ms) {
      for (const std::uint64_t id : {1, 2, 3}) {
        if (is_ready(id)) call(id);
      }
      wait(20ms);
    }
  }
  void work_until_ready(std::uint64_t id) {
    for (int step = 0; step < 100 && !is_ready(id); ++step)
      work_for(100ms);
    ASSERT_EQ(describe(status(id).readiness), "ready") << id;
  }
  void call(std::uint64_t id) {
    ++sent_;
    const std::string text = (sent_ % 7 == 0 ? "x" : "o") + std::to_string(sent_) + ";";
    node(id).submit(bytes_of(text), {}, [seen = seen_, text](const Result<Applied>& applied) {
      if (applied) seen->replies[text] = applied->reply;
    });
    node(id).read({}, [seen = seen_, &orders = books_of(id)](const Result<Index>& point) {
      if (point) seen->reads.push_back(orders);
    });
  }
  [[nodiscard]] std::size_t unanswered() const { return (2 * sent_) - seen_->replies.size() - seen_->reads.size(); }
  void expect_one_past() {
    wait(80s);
    const std::string orders = read(1);
    expect_everywhere(orders);
    for (const auto& [text, reply] : seen_->replies)
      ASSERT_EQ(reply, orders.contains(text) ? "stored" : "refused") << text;
    for (const std::string& earlier : seen_->reads)
      ASSERT_THAT(orders, testing::StartsWith(earlier));
  }

 private:
  struct Seen {
    std::map<std::string, Reply> replies;
    std::vector<std::string> reads;
  };
  std::shared_ptr<Seen> seen_ = std::make_shared<Seen>();
  std::size_t sent_ = 0;
};

TEST_F(ReleasesUnderLoad, ANodeWithAFixStaysReadyAndServesTheLeadersResults) {
  run(3, Release::fixed);
  work_until_ready(3);
  for (int look = 0; look < 150; ++look) {
    work_for(20ms);
    ASSERT_EQ(describe(status(3).readiness), "ready") << look;
    ASSERT_LT(unanswered(), 50u) << look;
  }
  EXPECT_EQ(leader(), 1u);
  EXPECT_EQ(status(1).redundancy.value_or(Redundancy()).failures_tolerated, 1u);
  EXPECT_LT(observer(3).count("SnapshotRestored"), 35u);
  EXPECT_LE(node(3).snapshots().size(), 4u);
  expect_one_past();
  EXPECT_EQ(unanswered(), 0u);
}

TEST_F(ReleasesUnderLoad, AFixRollsOutAndBackWithKills) {
  for (const Release release : {Release::fixed, Release::first}) {
    const std::uint64_t last = leader();
    for (const std::uint64_t id : {1 + (last % 3), 1 + ((last + 1) % 3), last}) {
      ASSERT_NE(leader(), id) << "the last node with the old release has not handed over";
      run(id, release);
      work_until_ready(id);
      work_for(1s);
      EXPECT_TRUE(is_ready(1) && is_ready(2) && is_ready(3));
    }
  }
  expect_one_past();
}

TEST_F(ReleasesUnderLoad, TheNodeThatCompletesAMajorityIsReadyOnlyAfterTheHandOver) {
  run(3, Release::fixed);
  work_until_ready(3);
  run(2, Release::fixed);
  for (int looks = 0; looks < 10'000 && !is_ready(2); ++looks)
    wait(200us);
  EXPECT_NE(leader(), 1u);
  expect_one_past();
}

TEST_F(ReleasesUnderLoad, FollowersWithTheSameReleaseReadWithoutWaitingForARecord) {
  for (int look = 0; look < 20; ++look) {
    node(1).submit(bytes_of("b"), {}, {});
    wait(3ms);
    const auto ended = std::make_shared<Ended<Index>>();
    node(2).read({}, record(ended));
    wait(4ms);
    ASSERT_TRUE(ended->ok()) << look;
  }
}

}  // namespace
}  // namespace keel::test
