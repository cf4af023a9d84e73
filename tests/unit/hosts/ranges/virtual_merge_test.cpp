// Merges of empty ranges.
#include <array>
#include <set>

#include "seeds.hpp"
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

sim::HostFarm::Tune with_quick_merges(std::uint64_t split_bytes = 0) {
  return [split_bytes](HostOptions& options) {
    with_ranges(split_bytes)(options);
    options.ranges->merge_after = 2s;
  };
}

// The first key of each range, with a dash for the very first.
std::string first_keys_of(const GroupList& list) {
  std::set<std::string> keys;
  for (const GroupStatus& group : list.groups)
    keys.insert(group.range->begin.empty() ? "-" : group.range->begin);
  return fmt::format("{}", fmt::join(keys, " "));
}

class RangeMerges : public RangesTest {
 protected:
  // Range 1 keeps the keys before the first cut. Each other range has the key of its cut.
  void begin(std::string_view cuts, std::uint64_t hosts = 3) {
    found(hosts, with_quick_merges());
    ASSERT_TRUE(create(new_range(1)));
    client_ = &add_client(true);
    for (std::size_t each = cuts.size(); each > 0; --each) {
      const std::string key(cuts.substr(each - 1, 1));
      ASSERT_EQ(call("add", key), "1");
      ASSERT_TRUE(split(1, {.child = automatic_id(each), .key = key}));
    }
  }
  std::string call(const std::string& verb, const std::string& key) { return run(*client_, key, verb + " " + key); }
  void erase(std::string_view keys) {
    for (const char key : keys)
      ASSERT_EQ(call("del", {key}), "");
  }
  std::string first_keys() { return first_keys_of(list(1)); }
  bool has_open_merge() {
    return std::ranges::any_of(host(1).parts().catalogue.state().groups,
                               [](const auto& each) { return each.second.is_unborn && each.second.origin.is_merge(); });
  }
  Remote& client() { return *client_; }

 private:
  Remote* client_ = nullptr;
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeMerges, one_thread_and_three);

TEST_P(RangeMerges, ReplaceEachRunOfEmptyRangesByOneAndLeaveNothingBehind) {
  begin("bcdefgh");
  erase("bcdegh");
  run_for(15s);
  EXPECT_EQ(first_keys(), "- b f g");
  EXPECT_EQ(list(1).in_cluster, 4u);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    EXPECT_EQ(count_stored(*this, id, multi::RangeTag::record), 4u);
    EXPECT_EQ(host(id).parts().reconciler.replicas(), 4u);
  }
  EXPECT_EQ(call("add", "c"), "1");
  EXPECT_EQ(call("add", "f"), "2");
  EXPECT_EQ(call("add", "z"), "1");
  restart_all();
  EXPECT_EQ(call("add", "c"), "2");
  run_for(5s);
  const Index at_rest = host(1).parts().catalogue.state().index;
  run_for(5s);
  EXPECT_EQ(host(1).parts().catalogue.state().index, at_rest);
}

TEST_P(RangeMerges, SpareRangesWithATimerOrAChosenIdAndWaitDuringAPause) {
  begin("bcd");
  ASSERT_TRUE(split(automatic_id(3), {.child = 2, .key = "e"}));
  ASSERT_TRUE(split(2, {.child = 1'798'000'000, .key = "f"}));
  ASSERT_TRUE(split(1'798'000'000, {.child = 1'798'000'001, .key = "g"}));
  ASSERT_EQ(run(client(), "c", "timer c 1000"), "");
  erase("bcd");
  run_for(8s);
  EXPECT_EQ(first_keys(), "- b c d e f g");
  ASSERT_TRUE(wait<void>([&](auto done) { host(1).parts().placer.set_paused(true, 5s, std::move(done)); }));
  ASSERT_EQ(call("cancel", "c"), "cancelled");
  run_for(8s);
  EXPECT_EQ(first_keys(), "- b c d e f g");
  ASSERT_TRUE(wait<void>([&](auto done) { host(1).parts().placer.set_paused(false, 5s, std::move(done)); }));
  run_for(8s);
  EXPECT_EQ(first_keys(), "- b e f g");
}

// The catalogue still has the first range as empty when its neighbour becomes so.
TEST_P(RangeMerges, AreRefusedByARangeThatHasGotAKeyOrATimerMeanwhile) {
  begin("bcde");
  erase("bd");
  run_for(5s);
  ASSERT_EQ(call("add", "b"), "1");
  ASSERT_EQ(run(client(), "d", "timer d 12"), "");
  erase("c");
  run_for(14s);
  EXPECT_EQ(host(1).parts().catalogue.state().refusals.size(), 2u);
  EXPECT_EQ(first_keys(), "- b c d e");
  for (const std::string key : {"b", "d"})
    EXPECT_EQ(call("add", key), "2");
  EXPECT_EQ(call("add", "c"), "1");
}

TEST_P(RangeMerges, WorkAcrossHostsAndKeepIndexesAscending) {
  begin("bc", 5);
  ASSERT_TRUE(move(automatic_id(2), {1, 4}));
  ASSERT_TRUE(move(automatic_id(2), {2, 5}));
  for (int count = 0; count < 20; ++count)
    call("add", "c");
  const Index last = replica(4, automatic_id(2))->raft()->commit();
  cut_power(3);
  erase("bc");
  ASSERT_TRUE(poll_until([&] { return first_keys() == "- b" && !has_open_merge(); }));
  EXPECT_EQ(run(4, automatic_id(2), "add c"), "wrong_range");
  EXPECT_EQ(run(4, automatic_id(2), "nothing"), "wrong_range");
  EXPECT_EQ(read(1, automatic_id(1), "b"), "wrong_range");
  EXPECT_EQ(code_of(split(automatic_id(1), {.child = 2, .key = "bb"})), ErrorCode::not_found);
  EXPECT_EQ(call("add", "c"), "1");
  const std::uint64_t merged = list(1).groups.back().info.id;
  EXPECT_GT(replica(1, merged)->raft()->log().base().index, last);
  start(3);
  run_for(5s);
  EXPECT_EQ(verify_range(*this, 3, merged), CheckOutcome::equal);
}

// That replica has the only other copy of the child's keys.
TEST_P(RangeMerges, WaitForAReplicaThatHasMissedASplit) {
  begin("bc");
  cut_power(3);
  ASSERT_EQ(call("add", "d"), "1");
  ASSERT_TRUE(split(automatic_id(2), {.child = automatic_id(3), .key = "d"}));
  erase("bc");
  run_for(15s);
  EXPECT_EQ(first_keys(), "- b c d");
  start(3);
  EXPECT_TRUE(poll_until([&] { return first_keys() == "- b d"; }));
}

TEST_P(RangeMerges, AreGivenUpWhenOneRangeLosesItsMajorityOrIsRemoved) {
  begin("bc", 5);
  ASSERT_TRUE(move(automatic_id(2), {1, 4}));
  ASSERT_TRUE(move(automatic_id(2), {2, 5}));
  erase("c");
  run_for(5s);
  cut_power(4);
  cut_power(5);
  erase("b");
  run_for(8s);
  EXPECT_THAT(host(1).parts().catalogue.state().refusals, testing::IsEmpty());
  EXPECT_FALSE(has_open_merge());

  const auto lose_majority_during_merge = [&] {
    start(4);
    ASSERT_TRUE(run_until([&] { return has_open_merge(); }, 30s));
    cut_power(4);
  };
  lose_majority_during_merge();
  EXPECT_EQ(call("add", "b"), "1");
  EXPECT_EQ(first_keys(), "- b c");

  erase("b");
  run_for(8s);
  lose_majority_during_merge();
  ASSERT_TRUE(remove(automatic_id(2)));
  EXPECT_EQ(call("add", "b"), "1");
  EXPECT_EQ(first_keys(), "- b");
}

// With a `merge_after` of 2 s, a consumer without a name may be away for four minutes, and is forgotten after five.
class FollowedRanges : public RangeMerges {
 protected:
  static constexpr std::uint64_t followed = automatic_id(1);

  std::uint64_t follower() {
    EXPECT_TRUE(poll_until([&] { return leader_of(followed) != 0; }));
    return (leader_of(followed) % 3) + 1;
  }
  std::string next_command(Consumer& consumer) {
    const auto batch = wait<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); });
    return !batch ? batch.error().message : batch->empty() ? "" : std::string(batch->back().text());
  }
  Index end_of_log() { return replica(follower(), followed)->raft()->log().last().index.next(); }
};
INSTANTIATE_TEST_SUITE_P(Threads, FollowedRanges, testing::Values(std::size_t{3}));

TEST_P(FollowedRanges, StayForAnIdleConsumerOfAClientAndAreMergedLongAfterItsEnd) {
  begin("bcd");
  erase("b");
  run_for(5s);  // the catalogue now has the range as empty
  Consumer consumer = client().follow(followed, end_of_log(), {});
  erase("cd");
  run_for(330s);
  EXPECT_EQ(first_keys(), "- b c");
  EXPECT_THAT(replica(1, followed)->node()->status().consumers, testing::IsEmpty());
  ASSERT_EQ(call("add", "b"), "1");
  EXPECT_EQ(next_command(consumer), "add b");
  erase("b");
  consumer.close();
  run_for(310s);
  EXPECT_EQ(first_keys(), "- b");
}

TEST_P(FollowedRanges, StayAcrossARestartForAConsumerThatWasOnAFollower) {
  begin("bc");
  Consumer consumer = replica(follower(), followed)->follow(end_of_log(), {});
  erase("bc");
  run_for(5s);
  restart_all();
  run_for(30s);
  EXPECT_EQ(first_keys(), "- b c");
  consumer = client().follow(followed, end_of_log(), {});
  ASSERT_EQ(call("add", "b"), "1");
  EXPECT_EQ(next_command(consumer), "add b");
}

TEST_P(FollowedRanges, StayForAConsumerThatComesBeforeTheFirstLeader) {
  begin("bc");
  ASSERT_EQ(leader_of(followed), 0u);
  const Consumer consumer = replica(1, followed)->follow(Index(1), {});
  erase("bc");
  run_for(12s);
  EXPECT_EQ(first_keys(), "- b c");
}

TEST_P(FollowedRanges, StayForANameWhileItsConsumerIsAway) {
  begin("bc");
  Consumer consumer = client().follow(followed, end_of_log(), {.name = "jobs"});
  erase("bc");
  EXPECT_EQ(next_command(consumer), "del b");
  consumer.close();
  run_for(330s);
  EXPECT_EQ(first_keys(), "- b c");
}

TEST_P(FollowedRanges, StayIfANameTakesThePlaceOfTheMark) {
  begin("bc");
  const Consumer consumer = client().follow(followed, end_of_log(), {});
  run_for(1s);
  for (int count = 0; count < 64; ++count) {
    ASSERT_TRUE(wait<void>([&](auto done) {
      replica(1, followed)->node()->hold_log(std::to_string(count), end_of_log(), 5s, std::move(done));
    }));
  }
  erase("bc");
  run_for(15s);
  EXPECT_EQ(first_keys(), "- b c");
}

TEST_P(FollowedRanges, AreMergedIfTheConsumerTakesSplits) {
  begin("bc");
  Consumer consumer = client().follow(followed, end_of_log(), {.name = "jobs", .delivers_splits = true});
  erase("bc");
  EXPECT_EQ(next_command(consumer), "del b");
  run_for(15s);
  EXPECT_EQ(first_keys(), "- b");
}

// Each key gets a range of its own. The merged groups count too, until they are removed.
TEST(RangesWithRetention, LevelOffAlthoughTheirKeysAscend) {
  VirtualHosts hosts(1, 1);
  hosts.found(3, with_quick_merges(4096));
  ASSERT_TRUE(hosts.create(new_range(1)));
  VirtualHosts::Remote& writer = hosts.add_client(true);
  const auto call = [&](const std::string& verb, int number, const std::string& value = {}) {
    const std::string key = fmt::format("k{:02}", number);
    return word_of(call_for_key(hosts, writer, client::RequestKind::command, key, verb + " " + key + " " + value));
  };
  std::array<std::size_t, 2> most{};
  for (int number = 0; number < 80; ++number) {
    ASSERT_EQ(call("set", number, std::string(3000, 'v')), "");
    if (number >= 2) {
      ASSERT_EQ(call("get", number - 2).size(), 3000u);
      ASSERT_EQ(call("del", number - 2), "");
    }
    hosts.run_for(1s);
    std::size_t& peak = most.at(static_cast<std::size_t>(number / 40));
    peak = std::max(peak, hosts.host(1).parts().catalogue.state().groups.size());
  }
  EXPECT_GT(hosts.host(1).parts().catalogue.state().removed.size(), 80u);
  EXPECT_LE(most[1], most[0] + 2);
}

// Two empty ranges that are on different hosts, and a caller that writes to one of them around the crash.
class CrashedMerge : public VirtualHosts {
 public:
  explicit CrashedMerge(std::uint64_t seed) : VirtualHosts(seed, seed % 2 == 0 ? 1 : 2) {}

  // Returns false if the merge had ended before this many writes.
  bool crash_after(std::uint64_t writes, const std::vector<std::uint64_t>& victims, std::uint64_t turn) {
    prepare();
    const std::uint64_t end = writes_so_far() + writes;
    EXPECT_TRUE(wait<void>([&](auto done) { host(1).parts().placer.set_paused(false, 5s, std::move(done)); }));
    EXPECT_TRUE(run_until([&] { return writes_so_far() >= end || has_only_ranges(2); }, 20s));
    if (writes_so_far() < end) return false;
    for (const std::uint64_t id : victims) {
      cut_power(id);
      server(id).ranges.set_keeps_unflushed(turn % 2 == 0);
    }
    for (const std::uint64_t id : victims)
      start(id);
    finish_and_check(turn / 2 % 2 == 0);
    return true;
  }

 private:
  void prepare() {
    found(4, with_quick_merges());
    ASSERT_TRUE(create(new_range(1)));
    ASSERT_TRUE(wait<void>([&](auto done) { host(1).parts().placer.set_paused(true, 5s, std::move(done)); }));
    ASSERT_TRUE(submit_on(*this, 1, 1, "add a"));
    ASSERT_TRUE(split(1, {.child = automatic_id(2), .key = "t"}));
    ASSERT_TRUE(split(1, {.child = automatic_id(1), .key = "h"}));
    ASSERT_TRUE(move(automatic_id(2), {1, 4}));
    run_for(3s);
  }

  // Whether the hosts have three replicas of so many ranges, and nothing of others.
  bool has_only_ranges(std::size_t count) {
    std::size_t records = 0;
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (host(id).parts().catalogue.state().groups.size() != count) return false;
      records += count_stored(*this, id, multi::RangeTag::record);
    }
    return records == 3 * count;
  }

  std::uint64_t writes_so_far() {
    std::uint64_t writes = 0;
    for (std::uint64_t id = 1; id <= size(); ++id)
      writes += server(id).computer.media.ops(sim::DiskOp::write) + server(id).ranges.operations();
    return writes;
  }

  void finish_and_check(bool writes_at_once) {
    Remote& client = add_client(true);
    const auto add = [&](const std::string& key) {
      return word_of(call_for_key(*this, client, client::RequestKind::command, key, "add " + key));
    };
    EXPECT_TRUE(writes_at_once || poll_until([&] { return has_only_ranges(2); }));
    EXPECT_EQ(add("x"), "1");
    const auto has_ended = [&] {
      const multi::Catalogue& catalogue = host(1).parts().catalogue;
      return catalogue.changing().empty() && catalogue.count_in_use() > 1 && has_only_ranges(catalogue.count_in_use());
    };
    EXPECT_TRUE(poll_until(has_ended));
    EXPECT_EQ(add("x"), "2");
    EXPECT_EQ(add("a"), "2");
    for (const GroupStatus& range : list(1).groups)
      EXPECT_EQ(verify_range(*this, 3, range.info.id), CheckOutcome::equal) << range.info.id;
  }
};

// Each write gets a cut of all hosts, or of a single one. KEEL_SEED_BASE varies which, and the timing.
TEST(MergeCrashes, LoseNothingAndLeaveNothingBehind) {
  const std::uint64_t seed = number_in_environment("KEEL_SEED_BASE", 0) % 1000;
  const std::uint64_t stride = all_seeds ? 1 : 31;
  std::uint64_t writes = 1 + (seed % stride);
  for (bool is_in_merge = true; is_in_merge; writes += stride) {
    const std::uint64_t turn = seed + writes;
    const auto victims = turn % 3 == 0 ? std::vector{1 + (turn / 3 % 4)} : std::vector<std::uint64_t>{1, 2, 3, 4};
    CrashedMerge hosts(seed);
    is_in_merge = hosts.crash_after(writes, victims, turn);
    ASSERT_FALSE(HasFailure()) << fmt::format("after {} writes, hosts {}\n{}", writes, victims, hosts.log);
  }
  EXPECT_GT(writes, 60u);
}

}  // namespace
}  // namespace keel::test
