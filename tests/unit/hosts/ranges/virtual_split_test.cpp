// Splits of ranges, and clients that follow them.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class RangeSplits : public RangesTest {
 protected:
  std::vector<std::string> data_keys(std::uint64_t id) {
    std::vector<std::string> keys;
    for (const auto& [key, value] : server(id).ranges.keys()) {
      if (key.starts_with('k')) keys.push_back(key);
    }
    return keys;
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeSplits, one_thread_and_three);

TEST_P(RangeSplits, CopyNoDataAndTakeTimersAlong) {
  found_range();
  ASSERT_EQ(run(1, 1, "set a 1 set m 2 set x 3 timer b 30 timer y 30"), "");
  run_for(1s);
  const std::vector before{data_keys(1), data_keys(2), data_keys(3)};
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  EXPECT_EQ(run(2, 1, "list a"), "a,");
  EXPECT_EQ(run(3, 2, "list m"), "m,x,");
  EXPECT_EQ(run(1, 1, "add x"), "wrong_range");
  run_for(10s);
  EXPECT_EQ(before, (std::vector{data_keys(1), data_keys(2), data_keys(3)}));
  EXPECT_EQ(list(1).groups.at(0).range, (KeyRange{"", "m"}));
  EXPECT_EQ(list(2).groups.at(1).range, (KeyRange{"m", ""}));
  restart_all();
  run_for(30s);
  EXPECT_EQ(read(1, 1, "b"), "1");
  EXPECT_EQ(read(1, 2, "y"), "1");
  for (const std::uint64_t group : {1, 2})
    EXPECT_EQ(verify_range(*this, 1, group), CheckOutcome::equal);
}

TEST_P(RangeSplits, NeedAKeyInsideTheRange) {
  found(3, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"c", "m"})));
  ASSERT_TRUE(create({9, {1, 2, 3}}));
  for (const char* const key : {"", "a", "c", "m", "x"})
    EXPECT_EQ(code_of(split(1, {.child = 2, .key = key})), ErrorCode::invalid) << key;
  EXPECT_EQ(code_of(split(9, {.child = 2, .key = "d"})), ErrorCode::invalid);
  EXPECT_TRUE(split(1, {.child = 2, .key = "d"}));
  EXPECT_TRUE(split(1, {.child = 2, .key = "d"}));
  EXPECT_EQ(code_of(split(1, {.child = 2, .key = "cc"})), ErrorCode::exists);
}

TEST_P(RangeSplits, RemovalOfOneHalfLeavesTheOther) {
  found_range();
  ASSERT_EQ(run(1, 1, "set a 1 set m 2 set x 3"), "");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  ASSERT_TRUE(split(2, {.child = 3, .key = "x"}));
  ASSERT_TRUE(remove(1));
  ASSERT_TRUE(remove(3));
  EXPECT_TRUE(comes_to_store(1, 1));
  restart_all();
  EXPECT_EQ(run(1, 2, "list m"), "m,");
}

TEST_P(RangeSplits, HostThatWasDownBrieflyCopiesNoData) {
  found_range();
  ASSERT_EQ(run(3, 1, "set a 1 set x 2"), "");
  run_for(1s);
  server(3).ranges.set_keeps_unflushed(true);
  const auto before = data_keys(3);
  kill(3);
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  start(3);
  ASSERT_TRUE(poll_until([this] { return read(3, 2, "x") == "2"; }));
  EXPECT_EQ(data_keys(3), before);
}

TEST_P(RangeSplits, ParentThatSkipsTheSplitLeavesNoKeysBehind) {
  found_range();
  ASSERT_EQ(run(3, 1, "set a 1 set x 2 set y 3"), "");
  server(3).ranges.set_keeps_unflushed(true);
  kill(3);
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  ASSERT_EQ(run(1, 2, "del y add x"), "3");
  outlast_log(1, 1, "filler");
  outlast_log(2, 1, "filler");
  start(3);
  ASSERT_TRUE(poll_until([this] { return read(3, 2, "x") == "3"; }));
  EXPECT_EQ(read(3, 1, "a"), "1");
  EXPECT_TRUE(comes_to_store(3, 2));
}

// The parent restarts before the decision is in its database, and its child has changed a key since.
TEST_P(RangeSplits, ParentNeverShowsOrSendsTheKeysOfAnOpenSplit) {
  found_range();
  ASSERT_EQ(run(1, 1, "set a 1 set x 2"), "");
  on(1).split(GroupId(1), {.child = 2, .key = "m"}, 1min, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([this] { return count_stored(*this, 1, multi::RangeTag::record) == 2; }));
  const sim::SimRanges::Keys undecided = server(1).ranges.keys();
  ASSERT_TRUE(poll_until([this] { return read(1, 2, "x") == "2"; }));
  ASSERT_EQ(run(1, 2, "add x"), "3");
  kill(2);
  kill(3);
  cut_power(1);
  for (const multi::RangeTag tag : {multi::RangeTag::record, multi::RangeTag::progress})
    server(1).ranges.overwrite(multi::stored_key(tag, 1), undecided.at(multi::stored_key(tag, 1)));
  server(1).ranges.set_keeps_unflushed(true);
  start(1);
  run_for(1s);
  EXPECT_EQ(word_of(read_on(*this, 1, 1, "a", ReadLevel::local)), "1");
  EXPECT_EQ(word_of(read_on(*this, 1, 1, "x", ReadLevel::local)), "wrong_range");
  const auto saved = wait<Index>([&](auto done) { replica(1, 1)->node()->take_snapshot(std::move(done)); });
  EXPECT_EQ(saved.error().code, ErrorCode::conflict);
}

TEST_P(RangeSplits, AbandonedSplitLeavesAllKeysWithTheParent) {
  found(5, with_ranges());
  ASSERT_TRUE(create(new_range(1)));
  ASSERT_EQ(run(1, 1, "set a 1 set x 2 timer y 100"), "");
  run_for(1s);
  const std::uint64_t first = leader_of(1);
  std::optional<Result<void>> outcome;
  on(first).split(GroupId(1), {.child = 2, .key = "m"}, 1min, [&](Result<void> ended) { outcome = std::move(ended); });
  ASSERT_TRUE(run_until([&] { return replica(first, 1)->machine().last_split() != Index(); }));
  for (const std::uint64_t id : {first % 3 + 1, (first + 1) % 3 + 1})
    kill(id);
  ASSERT_TRUE(run_until([&] { return outcome.has_value(); }));
  EXPECT_EQ(code_of(*outcome), ErrorCode::no_quorum);
  restart_all();
  run_for(100s);
  EXPECT_EQ(run(first, 1, "list a"), "a,x,y,");
  EXPECT_EQ(count_stored(*this, first, multi::RangeTag::record), 1u);
  EXPECT_TRUE(split(1, {.child = 2, .key = "b"}));
  EXPECT_EQ(run(first, 2, "list b"), "x,y,");
}

TEST_P(RangeSplits, LargeRangesSplitByThemselvesAndComeToRest) {
  found_range(3, 8u << 10);
  Remote& client = add_client(true);
  const std::string value(1000, 'v');
  for (int count = 0; count < 60; ++count) {
    const std::string key = std::to_string(100 + (count * 37 % 60));
    ASSERT_EQ(run(client, key, fmt::format("set {} {}", key, value)), "");
  }
  run_for(30s);
  const std::uint64_t ranges = list(1).in_cluster;
  EXPECT_GE(ranges, 8u);
  EXPECT_LE(ranges, 16u);
  for (int count = 0; count < 120; ++count) {
    const std::string key = std::to_string(100 + (count % 60));
    ASSERT_EQ(run(client, key, fmt::format("get {0} set {0} {1}", key, value)), value);
  }
  restart_all();
  run_for(30s);
  EXPECT_EQ(list(1).in_cluster, ranges);
  EXPECT_TRUE(is_quiet());
}

TEST_P(RangeSplits, KeepKeysWithOnePrefixTogether) {
  found(3, [](HostOptions& options) {
    options.ranges = range_test_options(4u << 10);
    options.ranges->prefix_bytes = [](std::string_view key) { return key.find('/') + 1; };
  });
  ASSERT_TRUE(create(new_range(1)));
  Remote& client = add_client(false);
  for (const char* const key : {"ann/1", "ann/2", "ann/3", "ann/4", "ann/5", "ann/6", "bob/1", "bob/2", "bob/3"})
    ASSERT_EQ(run(client, key, fmt::format("set {} {}", key, std::string(3000, 'v'))), "");
  run_for(30s);
  ASSERT_EQ(list(1).in_cluster, 2u);
  EXPECT_EQ(list(1).groups.at(1).range, (KeyRange{"bob/", ""}));
  EXPECT_THAT(log, testing::HasSubstr("have a single key or prefix"));
}

TEST_P(RangeSplits, ClientFindsTheChildForACommandThatUsesOnlyATimer) {
  found_range();
  Remote& setter = add_client(true);
  Remote& canceller = add_client(false);
  ASSERT_EQ(run(setter, "x", "add x"), "1");
  ASSERT_EQ(run(canceller, "y", "timer y 20"), "");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  EXPECT_EQ(run(setter, "x", "timer x 5"), "");
  EXPECT_EQ(run(canceller, "y", "cancel y"), "cancelled");
  EXPECT_EQ(run(1, 2, "timer m 5 timer a 5"), "wrong_range");
  EXPECT_EQ(run(1, 1, "cancel m fail m"), "wrong_range");
  EXPECT_EQ(run(1, 1, "cancel a"), "none");
  run_for(30s);
  EXPECT_EQ(run(1, 2, "list m"), "x,");
  EXPECT_EQ(read(setter, "x"), "2");
}

TEST_P(RangeSplits, GetTheirTurnBesideARangeThatIsOverwrittenAllTheTime) {
  found(1, with_ranges(16u << 10));
  ASSERT_TRUE(create(new_range(1, {"", "m"}, {1})));
  ASSERT_TRUE(create(new_range(2, {"m"}, {1})));
  for (int count = 0; count < 100; ++count, run_for(40ms)) {
    ASSERT_EQ(run(1, 1, "set a " + std::string(20'000, 'x')), "");
    if (count == 20 || count == 21) (void)run(1, 2, fmt::format("set n{} {}", count, std::string(10'000, 'y')));
  }
  EXPECT_EQ(list(1).in_cluster, 3u);
}

TEST_P(RangeSplits, WarnOfATimerThatHasLostItsKey) {
  found(3, [](HostOptions& options) {
    options.ranges = range_test_options();
    options.ranges->execute = [](RangeBatch& batch, const Command& command) -> Result<Reply> {
      if (command.is_timer()) batch.erase("x");
      return command.is_timer() || command.schedule("expire:x", command.time() + 20s) ? "" : "no timer";
    };
  });
  ASSERT_TRUE(create(new_range(1)));
  ASSERT_EQ(run(1, 1, ""), "");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  run_for(25s);
  EXPECT_THAT(log, testing::HasSubstr("group 1: the timer 'expire:x' has fired in vain"));
}

TEST_P(RangeSplits, GapsAtBothEndsAreNamed) {
  found(3, with_ranges());
  EXPECT_THAT(ask(1, "/groups"), testing::Not(testing::HasSubstr("gap_begin")));
  ASSERT_TRUE(create(new_range(1, {"g", "m"})));
  EXPECT_THAT(ask(1, "/groups"), testing::ContainsRegex(R"("gap_begin": ?"", ?"gap_end": ?"g")"));
  ASSERT_TRUE(create(new_range(2, {"", "g"})));
  EXPECT_THAT(ask(1, "/groups"), testing::ContainsRegex(R"("gap_begin": ?"m", ?"gap_end": ?"")"));
}

TEST_P(RangeSplits, SurvivorListsItsOwnBoundsAndAGapIsNamed) {
  found_range();
  ASSERT_TRUE(split(1, {.child = 2, .key = "g"}));
  ASSERT_TRUE(split(2, {.child = 3, .key = "m"}));
  EXPECT_THAT(ask(1, "/groups"), testing::Not(testing::HasSubstr("gap_begin")));
  ASSERT_TRUE(remove(2));
  EXPECT_THAT(ask(1, "/groups"), testing::ContainsRegex(R"("gap_begin": ?"g", ?"gap_end": ?"m")"));
  run_for(2s);
  kill_all();
  start(1);
  run_for(2s);
  EXPECT_EQ(list(1).groups.at(0).range, (KeyRange{"", "g"}));
}

TEST_P(RangeSplits, WaitDuringAPause) {
  found_range(3, 4u << 10);
  const auto pause = [this](bool is_paused) {
    return wait<void>([&](auto done) { host(1).parts().placer.set_paused(is_paused, 10s, std::move(done)); });
  };
  ASSERT_TRUE(pause(true));
  run_for(1s);
  ASSERT_EQ(run(1, 1, fmt::format("set a {0} set b {0}", std::string(5000, 'v'))), "");
  run_for(20s);
  EXPECT_EQ(list(1).in_cluster, 1u);
  ASSERT_TRUE(pause(false));
  run_for(20s);
  EXPECT_EQ(list(1).in_cluster, 2u);
}

TEST_P(RangeSplits, ClientFollowsSplitsMovesAndReplacements) {
  found_range(4);
  Remote& client = add_client(false);
  EXPECT_EQ(run(client, "x", "add x"), "1");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  ASSERT_TRUE(move(2, {1, 4}));
  EXPECT_EQ(read(client, "x"), "1");
  EXPECT_EQ(run(client, "x", "add x add a"), "wrong_range");
  EXPECT_EQ(run(client, "x", "add x fail why"), "rejected");
  EXPECT_EQ(run(client, "x", "add x"), "2");
  ASSERT_TRUE(remove(2));
  EXPECT_EQ(run(client, "x", "add x"), "not_found");
  ASSERT_TRUE(create(new_range(3, {"m", ""})));
  EXPECT_EQ(run(client, "x", "add x"), "1");
}

TEST_P(RangeSplits, ClientAppliesEachCommandOnceWhileRangesSplitAndHostsCrash) {
  found_range();
  Remote& client = add_client(true);
  int sent = 0;
  int acknowledged = 0;
  for (std::uint64_t round = 0; round < 12; ++round) {
    const std::uint64_t victim = (round % 3) + 1;
    on(victim % 3 + 1)
        .split(GroupId(round + 1), {.child = round + 2, .key = {static_cast<char>('b' + round)}}, 1min,
               [](const Result<void>&) {});
    for (std::uint64_t count = 0; count < 20; ++count, ++sent) {
      client.call_for_key(client::RequestKind::command, "x", "add x", 1min,
                          [&, place = sent + 1](const Result<std::string>& reply) {
                            acknowledged += reply ? 1 : 0;
                            EXPECT_EQ(word_of(reply), std::to_string(place)) << "the commands keep their order";
                          });
      if (count == round) cut_power(victim);
      run_for(1ms);
    }
    start(victim);
    ASSERT_TRUE(poll_until([&] { return acknowledged == sent && leader_of(round + 2) != 0; }));
    run_for(5s);
  }
  EXPECT_EQ(read(client, "x"), std::to_string(sent));
}

// The client learns of the child while later commands are still on their way to the parent.
TEST_P(RangeSplits, ClientKeepsItsOrderAcrossSplits) {
  found_range();
  Remote& client = add_client(true);
  ASSERT_EQ(run(client, "x", "add x"), "1");
  std::vector<std::string> replies;
  std::vector<std::string> expected;
  for (std::uint64_t round = 0; round < 4; ++round) {
    on(1).split(GroupId(round + 1), {.child = round + 2, .key = {static_cast<char>('b' + round)}}, 1min,
                [](const Result<void>&) {});
    for (int count = 0; count < 300; ++count) {
      expected.push_back(std::to_string(expected.size() + 2));
      replies.emplace_back();
      client.call_for_key(
          client::RequestKind::command, "x", "add x", 1min,
          [&, place = replies.size() - 1](const Result<std::string>& got) { replies[place] = word_of(got); });
      run_for(100us);
    }
    ASSERT_TRUE(poll_until([&] { return std::ranges::count(replies, "") == 0 && leader_of(round + 2) != 0; }));
  }
  EXPECT_EQ(replies, expected);
}

// The leader has asked for the split before the pause, but is cut off until afterwards.
TEST_P(RangeSplits, AutomaticSplitThatArrivesDuringAPauseIsRefused) {
  found_range(3, 450'000);
  ASSERT_EQ(read(1, 1, "a"), "none");
  const std::uint64_t leader = leader_of(1);
  const std::uint64_t other = (leader % 3) + 1;
  for (const char* const key : {"a", "b", "c", "d", "e"}) {
    run_for(1s);
    ASSERT_EQ(run(leader, 1, fmt::format("set {} {}", key, std::string(100'000, 'v'))), "");
  }
  set_isolated(leader, true);
  run_for(300ms);
  ASSERT_TRUE(wait<void>([&](auto done) { host(other).parts().placer.set_paused(true, 10s, std::move(done)); }));
  run_for(10s);
  set_isolated(leader, false);
  run_for(15s);
  EXPECT_EQ(host(other).parts().catalogue.state().groups.size(), 1u);
}

// The child does not know the session, and the parent that could recognize the repetition is gone.
TEST_P(RangeSplits, CommandInDoubtIsNotRepeatedOnTheChildOfARemovedRange) {
  found_range();
  Remote& client = add_client(true);
  ASSERT_EQ(run(client, "x", "add x"), "1");
  for (const std::uint64_t id : {1, 2, 3})
    environment().fabric.cut(address_of(id), address_of(200));
  std::string answer;
  client.call_for_key(client::RequestKind::command, "x", "add x", 1min,
                      [&](const Result<std::string>& got) { answer = word_of(got); });
  run_for(15s);
  ASSERT_EQ(read(1, 1, "x"), "2");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  ASSERT_TRUE(remove(1));
  for (const std::uint64_t id : {1, 2, 3})
    environment().fabric.heal(address_of(id), address_of(200));
  ASSERT_TRUE(poll_until([&] { return !answer.empty(); }));
  EXPECT_EQ(answer, "leadership_lost");
  EXPECT_EQ(read(1, 2, "x"), "2");
}

TEST_P(RangeSplits, SplitByHandInsideAPrefixIsRefused) {
  found(3, [](HostOptions& options) {
    with_ranges()(options);
    options.ranges->prefix_bytes = [](std::string_view key) { return key.find('/') + 1; };
  });
  ASSERT_TRUE(create(new_range(1)));
  EXPECT_EQ(code_of(split(1, {.child = 2, .key = "ann/m"})), ErrorCode::invalid);
  EXPECT_TRUE(split(1, {.child = 2, .key = "bob"}));
  EXPECT_TRUE(split(1, {.child = 3, .key = "ann/"}));
  ASSERT_TRUE(remove(2));
  EXPECT_EQ(code_of(create(new_range(4, {"bob/m", ""}))), ErrorCode::invalid);
  EXPECT_EQ(code_of(create(new_range(4, {"bob", "bob/m"}))), ErrorCode::invalid);
}

TEST_P(RangeSplits, PartKeysThatHaveNoPrefix) {
  found(3, [](HostOptions& options) {
    with_ranges(20'000)(options);
    options.ranges->prefix_bytes = [](std::string_view key) { return key.find('/') + 1; };
  });
  ASSERT_TRUE(create(new_range(1)));
  Remote& client = add_client(false);
  for (char key = 'a'; key <= 'z'; ++key)
    ASSERT_EQ(run(client, {key}, fmt::format("set {} {}", key, std::string(3000, 'v'))), "");
  EXPECT_TRUE(poll_until([this] { return host(1).parts().catalogue.state().groups.size() >= 4; }));
}

TEST_P(RangeSplits, CreationCanBeRepeatedRightAfterAStartWithANewPrefix) {
  found(3, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"", "m/5"})));
  kill(1);
  server(1).options.ranges->prefix_bytes = [](std::string_view key) { return key.find('/') + 1; };
  start(1);
  EXPECT_TRUE(create(new_range(1, {"", "m/5"})));
}

TEST_P(RangeSplits, BackupKeepsItsBoundsInsideALaterPrefix) {
  found_range();
  ASSERT_TRUE(split(1, {.child = 2, .key = "ann/m"}));
  ASSERT_TRUE(back_up(1, 2, {}));
  VirtualHosts other(2);
  other.found(1, [](HostOptions& options) {
    with_ranges()(options);
    options.ranges->prefix_bytes = [](std::string_view key) { return key.find('/') + 1; };
  });
  const auto imported = import_on(other, 1, {7, {1}});
  EXPECT_TRUE(imported) << imported.error().message;
}

}  // namespace
}  // namespace keel::test
