// Ranges where splits, moves and placement meet each other, lost hosts and small disks.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

// A machine on disk whose snapshots never give a byte.
class NeverSaved final : public StateMachine, public Flushable {
 public:
  Index applied() override { return applied_; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    applied_ = up_to;
    done(Replies(commands.size()));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return std::make_unique<Source>(); }
  void flush(Completion<Index> done) override { done(applied_); }

 private:
  struct Source final : SnapshotSource {
    void read(std::size_t /*max_bytes*/, Completion<std::vector<std::byte>> done) override {
      waiting = std::move(done);
    }
    Completion<std::vector<std::byte>> waiting;
  };

  Index applied_;
};

class RangeCrossings : public RangesTest {
 protected:
  void found_with(std::uint64_t hosts, std::uint64_t split_bytes, const Tune& more) {
    found(hosts, [&](HostOptions& options) {
      with_ranges(split_bytes)(options);
      more(options);
    });
  }
  void found_with_placement(std::uint64_t hosts, std::uint64_t split_bytes) {
    found_with(hosts, split_bytes, [](HostOptions& options) { options.placement = {{.dead_after = 5s}}; });
    ASSERT_TRUE(create(new_range(1)));
  }
  const multi::Catalogue& catalogue_on(std::uint64_t id) { return host(id).parts().catalogue; }
  bool is_at_rest_without(std::uint64_t id) {
    return catalogue_on(1).changing().empty() && catalogue_on(1).check_removal({NodeId(id)});
  }
  bool has_open_split(std::uint64_t id) {
    const std::string& record = server(id).ranges.keys().at(multi::stored_key(multi::RangeTag::record, 1));
    return !multi::decode_stored<multi::RangeRecord>(record).value().cut.empty();
  }
  void leave_free(std::uint64_t id, std::uint64_t bytes) {
    server(id).computer.media.set_capacity(server(id).computer.media.used_bytes() + bytes);
  }
  static std::string set_large(const std::string& key, std::size_t bytes) {
    return fmt::format("set {} {}", key, std::string(bytes, 'v'));
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeCrossings, testing::Values(std::size_t{1}));

TEST_P(RangeCrossings, TimerThatDidNotFireBeforeASplitStaysSoAfterACrash) {
  found_range();
  ASSERT_EQ(run(3, 1, "add a"), "1");
  make_leader(1, 1);
  server(3).ranges.set_keeps_unflushed(true);
  kill(3);
  ASSERT_EQ(run(1, 1, "timer b 3"), "");
  run_for(2800ms);
  set_cut(1, 2, true);  // so that the timer is set again just before its entry
  const Index timer = replica(1, 1)->raft()->log().last().index + 2;
  replica(1, 1)->calls().value()->submit("timer b 1000", 10s, [](const Result<Applied>&) {});
  ASSERT_TRUE(run_until([&] { return replica(1, 1)->raft()->log().last().index == timer; }));
  set_cut(1, 2, false);
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  start(3);
  ASSERT_TRUE(run_until([this] { return has_open_split(3); }));
  cut_power(3);
  start(3);
  ASSERT_EQ(read(3, 1, "b"), "none");
  for (const std::uint64_t id : {1, 3}) {
    const auto followed = wait<AppliedEntries>(
        [&](auto done) { replica(id, 1)->node()->read_applied(timer, 1000, 1s, std::move(done)); });
    EXPECT_EQ(std::ranges::count(followed.value().entries, EntryKind::timer, &Entry::kind), 0) << id;
  }
}

// Host 3 has last heard that the split at "m" is open, and then loads a snapshot from after a split at "x".
TEST_P(RangeCrossings, LateEntryOfARefusedSplitWaitsForACatalogueThatLags) {
  found_range(7);
  ASSERT_EQ(run(3, 1, "add a"), "1");
  kill(1);
  kill(2);
  run_for(5s);
  on(4).record({.kind = multi::Request::Kind::split,
                .group = GroupId(2),
                .parent = GroupId(1),
                .number = 9,
                .range = KeyRange{"m"}},
               10s, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([this] { return catalogue_on(3).find(GroupId(2)) != nullptr; }));
  const multi::Origin refused = catalogue_on(3).find(GroupId(2))->origin;
  set_isolated(3, true);
  on(4).refuse(refused, {ErrorCode::no_quorum, "abandoned"});
  run_for(5s);
  start(1);
  start(2);
  run_for(5s);
  ASSERT_TRUE(split(1, {.child = 3, .key = "x"}));
  outlast_log(1, 1, "filler");
  outlast_log(2, 1, "filler");
  for (const std::uint64_t other : {1, 2})
    set_cut(3, other, false), set_cut(other, 3, false);
  ASSERT_TRUE(poll_until([this] { return replica(3, 1)->machine().range()->owned().end == "x"; }));
  ASSERT_EQ(catalogue_on(3).outcome_of(GroupId(2), refused.created), multi::SplitOutcome::open);
  replica(leader_of(1), 1)
      ->node()
      ->submit(multi::bytes_in(multi::encode_record(refused)), {.kind = EntryKind::split}, {});
  run_for(3s);
  set_isolated(3, false);
  run_for(5s);
  EXPECT_EQ(run(3, 1, "add a"), "2");
}

TEST_P(RangeCrossings, SnapshotsThatHangDelayOtherMovesOnlyForAWhile) {
  found_with(2, 0, [](HostOptions& options) {
    options.sessions.reset();
    options.exactly_once = false;
    options.make_machine = [](const GroupInfo&) { return std::make_unique<NeverSaved>(); };
  });
  ASSERT_TRUE(create(new_range(1, {}, {1})));
  for (const std::uint64_t group : {2, 3}) {
    ASSERT_TRUE(create({group, {1}}));
    ASSERT_EQ(add(1, group, "a"), "");
  }
  ASSERT_EQ(run(1, 1, "add a"), "1");
  for (int round = 0; round < 2; ++round)
    outlast_log(1, 1, "filler");
  for (const std::uint64_t group : {2, 3}) {
    ASSERT_EQ(code_of(move(group, {1, 2}, 5s)), ErrorCode::timed_out);
    ASSERT_EQ(replica(1, group)->shared_node()->snapshot_bytes(), std::nullopt);
  }
  ASSERT_TRUE(move(1, {1, 2}, 1min));
  EXPECT_EQ(run(2, 1, "add a"), "2");
}

TEST_P(RangeCrossings, SplitsAtTheLimitOfGroupsSlowDownAndWarn) {
  found_with(3, 4u << 10, [](HostOptions& options) { options.max_groups = 2; });
  ASSERT_TRUE(create(new_range(1)));
  ASSERT_TRUE(create({9, {1, 2, 3}}));
  ASSERT_EQ(run(1, 1, set_large("a", 5000) + " " + set_large("b", 5000)), "");
  const Index before = catalogue_on(1).state().index;
  run_for(100s);
  EXPECT_LT(catalogue_on(1).state().index - before, 8u);
  EXPECT_THAT(log, testing::ContainsRegex("group 1 .*split_bytes.*max_groups"));
  ASSERT_TRUE(remove(9));
  EXPECT_TRUE(poll_until([this] { return list(1).in_cluster == 2; }, 2min));
}

TEST_P(RangeCrossings, RangeThatCannotSplitDuringAMoveWarnsAndSplitsAfterwards) {
  found_range(4, 4u << 10);
  kill(4);
  ASSERT_EQ(code_of(move(1, {3, 4}, 1s)), ErrorCode::timed_out);
  ASSERT_EQ(run(1, 1, set_large("a", 5000) + " " + set_large("b", 5000)), "");
  run_for(80s);
  EXPECT_THAT(log, testing::ContainsRegex("group 1 .*split_bytes.*being moved"));
  ASSERT_TRUE(move(1, {4, 3}));
  EXPECT_TRUE(poll_until([this] { return list(1).in_cluster == 2; }, 10s));
}

// Host 3 is down, and the machine on host 2 has failed. Each attempt pauses the range until the split is abandoned.
TEST_P(RangeCrossings, SplitsThatAreAbandonedDoNotKeepARangePaused) {
  found_with(3, 4u << 10, [](HostOptions& options) {
    options.heartbeat_interval = 250ms;
    if (options.id == 2)
      options.ranges->execute = [](RangeBatch&, const Command&) -> Result<Reply> { throw std::bad_alloc(); };
  });
  ASSERT_TRUE(create(new_range(1)));
  make_leader(1, 1);
  kill(3);
  run_for(5s);
  ASSERT_EQ(run(1, 1, set_large("a", 5000) + " " + set_large("b", 5000)), "");
  run_for(5s);
  ASSERT_TRUE(poll_until([this] { return catalogue_on(1).changing().empty(); }, 3min));
  for (int count = 1; count <= 10; ++count, run_for(10s))
    ASSERT_EQ(run(1, 1, "add c"), std::to_string(count));
}

TEST_P(RangeCrossings, RangeWithOneHugeKeyComesToRest) {
  found_range(3, 4u << 10);
  ASSERT_EQ(run(1, 1, "add a add z " + set_large("m", 50'000)), "1");
  run_for(20s);
  const Index index = catalogue_on(1).state().index;
  run_for(20s);
  EXPECT_EQ(catalogue_on(1).state().index, index);
  EXPECT_EQ(list(1).in_cluster, 3u);
}

TEST_P(RangeCrossings, HostThatHasNoSpaceForItsRangesDoesNotStopOtherMoves) {
  found(4, with_ranges());
  const auto key_of = [](std::uint64_t group) { return std::string(1, static_cast<char>('a' + group)); };
  for (std::uint64_t group = 1; group <= 9; ++group) {
    ASSERT_TRUE(create(new_range(group, {key_of(group), key_of(group + 1)}, {1, 2, group < 9 ? 3u : 4u})));
    ASSERT_EQ(run(1, group, set_large(key_of(group), 700'000)), "");
  }
  ASSERT_TRUE(create(new_range(10, {"x"}, {1})));
  for (int round = 0; round < 2; ++round)
    outlast_log(1, 10, "x");
  join(3);
  leave_free(3, 2u << 20);
  run_for(20s);
  EXPECT_TRUE(move(10, {1, 4}, 2min));
  EXPECT_EQ(count_stored(*this, 3), 0u);
}

TEST_P(RangeCrossings, LastSurvivorSavesARangeWhoseSplitIsOpen) {
  found_range();
  ASSERT_EQ(run(1, 1, "add a add x timer y 1000"), "1");
  outlast_log(1, 1, "filler");
  on(1).split(GroupId(1), {.child = 2, .key = "m"}, 1min, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([this] { return has_open_split(1); }));
  kill(2);
  kill(3);
  run_for(5s);
  ASSERT_TRUE(has_open_split(1));
  start(1);
  const auto saved = back_up(1, 1, {.whole_log = true});
  ASSERT_TRUE(saved) << saved.error().message;
  VirtualHosts other(2);
  other.found(1, with_ranges());
  ASSERT_TRUE(import_on(other, 1, {7, {1}}));
  EXPECT_EQ(word_of(submit_on(other, 1, 7, "add a add x")), "2");
  EXPECT_EQ(word_of(submit_on(other, 1, 7, "list a")), "a,x,");
}

TEST_P(RangeCrossings, TwoRemovalsAtOnceLeaveEnoughHosts) {
  found_with_placement(4, 0);
  run_for(3s);
  std::vector<std::optional<ErrorCode>> results;
  for (const std::uint64_t id : {2, 3})
    host(id).parts().placer.empty({NodeId(id)}, 20s, [&](const Result<void>& end) { results.push_back(code_of(end)); });
  ASSERT_TRUE(run_until([&] { return results.size() == 2; }));
  EXPECT_THAT(results, testing::Contains(ErrorCode::conflict));
  run_for(1s);
  EXPECT_LE(list(1).placement.leaving.size(), 1u);
}

TEST_P(RangeCrossings, RangesSplitWhileOneHostLeavesAnotherDiesAndAThirdIsRebuilt) {
  found_with_placement(5, 8u << 10);
  Remote& client = add_client(true);
  std::map<std::string, int> counts;
  for (int step = 0; step < 90; ++step, run_for(300ms)) {
    if (step == 10) host(1).parts().placer.empty({NodeId(3)}, 5min, [](const Result<void>&) {});
    if (step == 25) cut_power(2);
    if (step == 70) join(4);
    const std::string key = std::to_string(100 + (step * 37 % 45));
    // A split may fall between two keys, so each has its own command.
    ASSERT_EQ(run(client, key + "!", set_large(key + "!", 1500)), "");
    ASSERT_EQ(run(client, key, "add " + key), std::to_string(++counts[key]));
  }
  ASSERT_TRUE(poll_until([this] { return is_at_rest_without(2) && is_at_rest_without(3) && is_quiet(); }, 3min));
  EXPECT_GE(list(1).in_cluster, 8u);
  for (const auto& [key, count] : counts)
    EXPECT_EQ(read(client, key), std::to_string(count));
  for (const auto& [group, listing] : std::map(catalogue_on(1).state().groups))
    EXPECT_EQ(verify_range(*this, 1, group.value()), CheckOutcome::equal);
  for (const std::uint64_t id : {1, 3, 4, 5})
    EXPECT_TRUE(comes_to_store(id, id == 3 ? 0 : 90)) << id;
}

}  // namespace
}  // namespace keel::test
