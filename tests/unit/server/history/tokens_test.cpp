// No restore or recovery gives out an index or a term again.
#include "histories.hpp"
#include "node/identity/first_position.hpp"
#include "server/group/fencing.hpp"

namespace keel::test {
namespace {

testing::AssertionResult rises(LogPosition earlier, LogPosition later) {
  if (later.index > earlier.index && later.term > earlier.term) return testing::AssertionSuccess();
  return testing::AssertionFailure() << "entry " << later.index.value() << " of term " << later.term.value()
                                     << " follows entry " << earlier.index.value() << " of term "
                                     << earlier.term.value();
}

class Tokens : public Histories {
 protected:
  void SetUp() override {
    Server& source = *found({9})[0];
    submit(source, {"saved"});
    backup_ = back_up(source);
    last_ = submit(source, {"lost"});
    source.stop();
  }

  // The members are restored a minute apart.
  Cluster restored(const Backup& backup, const Ids& ids = {1, 2, 3}, const FencingOptions& fencing = {}) {
    Cluster cluster;
    for (const std::uint64_t id : ids) {
      if (!cluster.empty()) run_for(60s);
      cluster.push_back(restore(backup, {id}, ids, fencing)[0]);
    }
    return cluster;
  }
  static Cluster behind(Duration by, Cluster cluster) {
    for (Server* server : cluster)
      server->computer.clock.shift_wall(-by);
    return cluster;
  }
  void expect_higher_tokens(const Cluster& cluster) {
    serve(cluster);
    EXPECT_TRUE(rises(last_, submit(*cluster.front(), {"first"})));
    last_ = submit(*cluster.back(), {"a", "b", "c"});
  }

  Backup backup_;
  LogPosition last_;
};
INSTANTIATE_TEST_SUITE_P(Level, Tokens, format_levels());

TEST_P(Tokens, RiseWithEachRestoreOfTheSameBackup) {
  for (int round = 0; round < 2; ++round) {
    for (const Ids& ids : {Ids{1, 2, 3}, Ids{1}}) {
      const Cluster cluster = restored(backup_, ids);
      expect_higher_tokens(cluster);
      EXPECT_EQ(read(*cluster.front()), "saved first a b c ");
      stop(cluster);
    }
  }
}

TEST_P(Tokens, NoFileOfTheProvisionalLogStaysForAnOlderReleaseToRefuse) {
  const Cluster cluster = restored(backup_, {1});
  const std::vector<std::string> before = cluster.front()->computer.media.files();
  expect_higher_tokens(cluster);
  run_for(5s);
  ASSERT_THAT(before, testing::Contains("log-00000001"));
  EXPECT_THAT(cluster.front()->computer.media.files(), testing::Not(testing::Contains("log-00000001")));
}

TEST_P(Tokens, RiseWhenAnOlderBackupFollowsANewerOne) {
  const Cluster first = restored(backup_, {1});
  expect_higher_tokens(first);
  const Backup newer = back_up(*first[0]);
  last_ = submit(*first[0], {"lost"});
  stop(first);
  const Cluster second = restored(newer, {2});
  expect_higher_tokens(second);
  stop(second);
  expect_higher_tokens(restored(backup_, {3}, FencingOptions()));
}

TEST_P(Tokens, RiseWhileAllClocksAreFarBehindTheBackup) {
  const Cluster first = restored(backup_, {1});
  expect_higher_tokens(first);
  const Backup newer = back_up(*first[0]);
  last_ = submit(*first[0], {"lost"});
  stop(first);
  for (int round = 0; round < 2; ++round) {
    const Cluster cluster = behind(24h, restored(newer));
    expect_higher_tokens(cluster);
    stop(cluster);
  }
}

TEST_P(Tokens, RiseAlthoughOneClockIsWrong) {
  for (int round = 0; round < 9; ++round) {
    const Cluster cluster = restored(backup_);
    behind(round % 2 == 0 ? 24h : -24h, {cluster[static_cast<std::size_t>(round) % 3]});
    expect_higher_tokens(cluster);
    stop(cluster);
  }
}

TEST_P(Tokens, AboveIsTheWayOutOfAClockThatWasAhead) {
  const Cluster first = behind(-24h, restored(backup_, {1}));
  expect_higher_tokens(first);
  stop(first);
  expect_higher_tokens(restored(backup_, {1}, {.above = last_.index}));
}

TEST_P(Tokens, APositionOfTheFirstRestoreIsCompactedInTheSecond) {
  const Cluster first = restored(backup_, {1});
  expect_higher_tokens(first);
  stop(first);
  const Index position = last_.index.next();
  const Cluster second = restored(backup_, {1});
  expect_higher_tokens(second);
  submit(*second[0], {"d", "e"});
  const auto entries =
      await<AppliedEntries>([&](auto done) { second[0]->node().read_applied(position, 1000, 1s, std::move(done)); });
  ASSERT_FALSE(entries);
  EXPECT_EQ(entries.error().code, ErrorCode::compacted);
}

// The members that restart have forgotten that the choice is committed, but may have the term of the one that has moved.
TEST_P(Tokens, TheOthersGoOnWithoutTheOnlyMemberThatHasMoved) {
  const auto has_moved = [](const Server* server) { return !server->node().raft().is_start_pending(); };
  for (int round = 0; round < 40; ++round) {
    SCOPED_TRACE(round);
    const Cluster all = restore(backup_, {1, 2, 3}, {1, 2, 3});
    start(all);
    ASSERT_TRUE(run_until([&] { return std::ranges::any_of(all, has_moved); }));
    Server* const first = *std::ranges::find_if(all, has_moved);
    run_for(random_.below(Duration(4ms)));
    stop(all);
    Cluster others = all;
    std::erase(others, first);
    start(others);
    ASSERT_TRUE(run_until([&] {
      for (const Server* server : others)
        EXPECT_TRUE(has_moved(server) || server->node().raft().log().last().term < Term(fencing_term_step));
      return HasFailure() || std::ranges::any_of(others, has_moved);
    })) << others[0]->log
        << others[1]->log;
    start({first});
    settle(all);
    const LogPosition next = submit(*first, {"new"});
    EXPECT_TRUE(rises(std::exchange(last_, next), next));
    for (Server* server : all)
      EXPECT_EQ(read(*server), "saved new ");
    stop(all);
  }
}

TEST(FirstPosition, RisesWithTheClockWhateverItsDate) {
  constexpr LogPosition source{Term(3), Index(70)};
  for (const int year : {1970, 2025, 2026, 2040, 2250}) {
    const WallTime now(std::chrono::sys_days(std::chrono::year(year) / 1 / 2).time_since_epoch());
    const LogPosition first = first_position_after(source, now);
    EXPECT_TRUE(rises(source, first)) << year;
    EXPECT_TRUE(rises({first.term + 10, first.index + 900'000}, first_position_after(source, now + 1s))) << year;
    EXPECT_TRUE(may_come_from(first, source)) << year;
    EXPECT_TRUE(highest_used(first, {})) << year;
  }
}

TEST(FirstPosition, IsFarAboveASourceThatTheClockHasNotReached) {
  const WallTime now(std::chrono::sys_days(std::chrono::year(2030) / 1 / 1).time_since_epoch());
  const LogPosition source = first_position_after({Term(3), Index(70)}, now);
  for (const std::chrono::hours by : {1h, 24h, 24h * 365 * 50}) {
    EXPECT_TRUE(rises({source.term + (fencing_term_step / 3), source.index + (fencing_index_step / 3)},
                      first_position_after(source, now - by)));
  }
}

TEST(FirstPosition, OptionsMustLeaveRoomAndAgree) {
  constexpr LogPosition source{Term(3), Index(70)};
  EXPECT_EQ(highest_used(source, {.keep_position = true, .above_term = Term(9)}).error().code, ErrorCode::invalid);
  EXPECT_EQ(highest_used(source, {.above_term = Term(~std::uint64_t{0})}).error().code, ErrorCode::too_large);
}

}  // namespace
}  // namespace keel::test
