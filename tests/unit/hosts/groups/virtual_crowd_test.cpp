// Loops with many busy groups. Here one busy group counts as many.
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class CrowdedLoop : public HostsTest {
 protected:
  void begin(std::size_t crowd = 1, std::uint64_t groups = 1) {
    set_crowd(crowd);
    found(3);
    create_many(groups);
    leader = leader_of(1);
    follower = (leader % 3) + 1;
  }
  void keep_writing(Duration time) {
    for (const sim::SimTime end = now() + time; now() < end; run_for(20ms))
      ASSERT_THAT(add(leader, 1, "a"), testing::MatchesRegex("[0-9]+"));
  }
  bool follower_has_applied_all() {
    return replica(follower, 1)->raft()->last_applied() == replica(leader, 1)->raft()->log().last().index;
  }
  // Of ten commands: how many the follower has applied after 20 ms. A heartbeat may bring one or two.
  int promptly_applied() {
    int count = 0;
    for (int command = 0; command < 10; ++command) {
      keep_writing(1ms);
      count += follower_has_applied_all() ? 1 : 0;
    }
    return count;
  }
  void consume() {
    Node& node = *replica(follower, 1)->node();
    node.read_applied(node.raft().last_applied().next(), 1024, 1s, [this](const Result<AppliedEntries>& part) {
      if (part) consume();
    });
  }

  std::uint64_t leader = 0;
  std::uint64_t follower = 0;
};

TEST_P(CrowdedLoop, SendsNoCommitNoticesUntilTheWritesEnd) {
  begin();
  keep_writing(800ms);
  EXPECT_LE(promptly_applied(), 2);
  EXPECT_TRUE(run_until([this] { return follower_has_applied_all(); }, 400ms));
  EXPECT_TRUE(poll_until([this] { return is_quiet(); }, 2s));
}

TEST_P(CrowdedLoop, StaysOneThroughAShortPause) {
  begin();
  keep_writing(800ms);
  int prompt = 0;
  for (int burst = 0; burst < 4; ++burst) {
    run_for(130ms);
    prompt += promptly_applied();
  }
  EXPECT_LE(prompt, 8);
}

TEST_P(CrowdedLoop, IsNotOneWithFewBusyGroups) {
  begin(2);
  keep_writing(800ms);
  EXPECT_EQ(promptly_applied(), 10);
}

TEST_P(CrowdedLoop, AnswersCallsOnAFollowerAtOnce) {
  begin();
  for (const bool writes : {true, false}) {
    keep_writing(800ms);
    const sim::SimTime began = now();
    EXPECT_EQ(writes ? add(follower, 1, "b") : get(follower, 1, "b"), "1");
    EXPECT_LT(now() - began, 5ms);
  }
}

TEST_P(CrowdedLoop, KeepsTheConsumerOfAFollowerUpToDate) {
  begin();
  replica(follower, 1)->executor().post([this] { consume(); });
  keep_writing(5s);
  EXPECT_EQ(promptly_applied(), 10);
  EXPECT_TRUE(poll_until([this] { return is_quiet(); }, 2s));
  kill_all();
}

TEST_P(CrowdedLoop, KeepsAConsumerUpToDateFromTheFirstCommandOfEachBurst) {
  begin();
  replica(follower, 1)->executor().post([this] { consume(); });
  for (int burst = 0; burst < 5; ++burst) {
    run_for(2513ms);
    for (int tens = 0; tens < 4; ++tens)
      EXPECT_EQ(promptly_applied(), 10) << burst;
  }
  kill_all();
}

TEST_P(CrowdedLoop, DefersNothingAfterItsGroupHasSlept) {
  begin();
  for (int burst = 0; burst < 6; ++burst) {
    keep_writing(800ms + (burst * 20ms));
    run_for(5s);
    EXPECT_EQ(promptly_applied(), 10) << burst;
  }
}

// Five groups wake in each tick. Now and then one of them appends an entry of its own.
TEST_P(CrowdedLoop, IsNotOneWhoseOtherGroupsAreOnlyRead) {
  begin(4, 24);
  keep_writing(800ms);
  int prompt = 0;
  for (std::uint64_t count = 0; count < 69; ++count) {
    const std::uint64_t group = 2 + (count % 23);
    begin_get(leader_of(group), group, "a", 1s, [](const Result<std::string>&) {});
    keep_writing(1ms);
    prompt += follower_has_applied_all() ? 1 : 0;
  }
  EXPECT_EQ(prompt, 69);
}

// A note at each waking would reach a leader that sleeps again, whose heartbeat would wake the follower once more.
TEST_P(CrowdedLoop, AFollowerWithAConsumerSendsNoNoteForARead) {
  begin();
  replica(follower, 1)->executor().post([this] { consume(); });
  keep_writing(100ms);
  run_for(5s);
  const std::uint64_t defer_from = replica(leader, 1)->notice_history().defer_from;
  EXPECT_NE(get(leader, 1, "a"), "");
  run_for(2s);
  EXPECT_EQ(replica(leader, 1)->notice_history().defer_from, defer_from);
  EXPECT_TRUE(is_quiet());
  kill_all();
}

INSTANTIATE_TEST_SUITE_P(Threads, CrowdedLoop, one_thread_and_three);

// Each group is written three times per second, as one of 10,000 is under full load.
class SlowCrowd : public CrowdedLoop {
 protected:
  static constexpr std::uint64_t groups = 33;

  void SetUp() override {
    begin(2, groups);
    write_rounds(6);
  }
  void write_rounds(int rounds, std::uint64_t first_group = 1) {
    for (; rounds > 0; --rounds) {
      for (std::uint64_t group = groups; group >= first_group; --group) {
        run_for(10ms);
        if (const std::uint64_t id = leader_of(group); id != 0 && id != absent_)
          begin_add(id, group, "a", 1s, [](const Result<std::string>&) {});
      }
    }
  }
  std::uint64_t messages() {
    return host(1).parts().links.sent_messages() + host(2).parts().links.sent_messages() +
           host(3).parts().links.sent_messages();
  }
  std::uint64_t groups_with_a_leader_among_the_others() {
    return static_cast<std::uint64_t>(std::ranges::count_if(
        std::views::iota(std::uint64_t{1}, groups + 1),
        [&](auto group) { return replica(follower, group)->leads() || replica((follower % 3) + 1, group)->leads(); }));
  }

  std::uint64_t absent_ = 0;
};

// Two appends and their replies make four messages. Heartbeats at the usual interval would add five, and notices two.
TEST_P(SlowCrowd, SendsLittleBesideItsAppends) {
  const std::uint64_t before = messages();
  write_rounds(30);
  EXPECT_LT(messages() - before, 30 * groups * 13 / 2);
}

TEST_P(SlowCrowd, HasFollowersApplyWithinHalfAnElectionTimeout) {
  for (int round = 0; round < 10; ++round) {
    write_rounds(1);
    for (std::uint64_t step = 0; step < 45; ++step) {
      run_for(10ms);
      begin_add(leader_of(2 + (step % 30)), 2 + (step % 30), "a", 1s, [](const Result<std::string>&) {});
    }
    EXPECT_TRUE(follower_has_applied_all()) << round;
  }
}

TEST_P(SlowCrowd, ReplacesAKilledHostAtOnce) {
  kill(leader);
  EXPECT_TRUE(poll_until([this] { return groups_with_a_leader_among_the_others() == groups; }, 400ms));
}

TEST_P(SlowCrowd, ReplacesAHostThatIsCutOffAfterOneElectionTimeout) {
  set_isolated(absent_ = leader, true);
  write_rounds(4);
  EXPECT_EQ(groups_with_a_leader_among_the_others(), groups);
}

TEST_P(SlowCrowd, ReplacesOneLeaderThatFailsWithinTwoElectionTimeouts) {
  replica(leader, 1)->node()->give_up_joining({ErrorCode::failed, "planned by the test"});
  write_rounds(6);
  EXPECT_NE(leader_of(1), 0u);
  EXPECT_NE(leader_of(1), leader);
}

TEST_P(SlowCrowd, KeepsAGroupAwakeForAboutTwoSecondsAfterItsLastWrite) {
  for (int round = 0; round < 6; ++round) {
    write_rounds(1, 2);
    EXPECT_FALSE(replica(leader, 1)->raft()->is_asleep()) << round;
  }
  write_rounds(4, 2);
  EXPECT_TRUE(replica(leader, 1)->raft()->is_asleep());
}

TEST_P(SlowCrowd, GoesToSleepAfterItsLastWrite) {
  EXPECT_TRUE(poll_until([this] { return is_quiet(); }, 2s));
}

INSTANTIATE_TEST_SUITE_P(Threads, SlowCrowd, one_thread_and_three);

}  // namespace
}  // namespace keel::test
