// Ranges under a load that never pauses.
#include "virtual_large_ranges.hpp"

namespace keel::test {
namespace {

class RangesUnderLoad : public LargeRangesTest {
 protected:
  void TearDown() override {
    is_loading_ = false;
    LargeRangesTest::TearDown();
  }

  // More bytes are on their way than a group's backlog takes, and the disks set the pace. Ten keys are overwritten.
  void saturate() {
    for (std::uint64_t id = 1; id <= size(); ++id)
      disk(id).slow_down(50ms);
    for (int clients = 0; clients < 4; ++clients) {
      Remote& client = add_client(true);
      for (int writer = 0; writer < 4; ++writer)
        keep_writing(client);
    }
    run_for(10s);
  }
  // One command at each interval, whatever the answers are.
  void keep_busy(std::uint64_t group, std::size_t bytes = 100) {
    if (!is_loading_) return;
    const std::string command = fmt::format("set {} {}", key_of(group), std::string(bytes, 'v'));
    if (const std::uint64_t leader = leader_of(group); leader != 0)
      begin_add(leader, group, command, 5s, [](const Result<std::string>&) {});
    later(90ms, [this, group, bytes] { keep_busy(group, bytes); });
  }
  // One large command after the other, on host 1.
  void keep_loading() {
    if (!is_loading_) return;
    begin_add(1, 1, std::string(100'000, 'v'), 1min, [this](const Result<std::string>&) {
      if (is_loading_) later(1ms, [this] { keep_loading(); });
    });
  }
  std::uint64_t commands_within(Duration time) {
    const std::uint64_t before = written_;
    run_for(time);
    return written_ - before;
  }
  [[nodiscard]] std::uint64_t failures() const { return failed_; }

 private:
  void keep_writing(Remote& client) {
    if (!is_loading_) return;
    const std::string key = key_of(sent_++ % 10);
    client.call_for_key(client::RequestKind::command, key, fmt::format("set {} {}", key, std::string(8000, 'v')), 1min,
                        [this, &client](const Result<std::string>& done) {
                          if (!is_loading_) return;
                          ++(done ? written_ : failed_);
                          later(100us, [this, &client] { keep_writing(client); });
                        });
  }

  bool is_loading_ = true;
  std::uint64_t sent_ = 0;
  std::uint64_t written_ = 0;
  std::uint64_t failed_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Threads, RangesUnderLoad, testing::Values(std::size_t{1}, std::size_t{3}));

TEST_P(RangesUnderLoad, SplitDoesNotWaitForTheBacklog) {
  found_range();
  saturate();
  for (const std::uint64_t child : {9, 8, 7}) {
    const auto made = split(1, {.child = child, .key = key_of(child)});
    EXPECT_TRUE(made) << made.error().message;
  }
  EXPECT_EQ(failures(), 0u);
}

TEST_P(RangesUnderLoad, MoveEndsAndTheGroupRegainsItsSpeed) {
  found_range(4);
  saturate();
  const std::uint64_t usual = commands_within(10s);
  disk(4).slow_down(80ms);  // a little slower than the voters
  const auto moved = move(1, {3, 4}, 1min);
  ASSERT_TRUE(moved) << moved.error().message;
  EXPECT_GT(commands_within(10s), usual * 3 / 4);
  EXPECT_EQ(failures(), 0u);
}

TEST_P(RangesUnderLoad, GroupDoesNotWaitForASlowOrHungTarget) {
  found_range(4);
  saturate();
  const std::uint64_t usual = commands_within(10s);
  disk(4).slow_down(400ms);
  begin_move(1, {3, 4});
  for (int round = 0; round < 6; ++round) {
    disk(4).hang(round == 5);
    EXPECT_GT(commands_within(10s), usual / 2) << round;
  }
}

// The target has all bytes of the snapshot at once, and needs longer to store them than the leader keeps an unread one.
TEST_P(RangesUnderLoad, LeaderKeepsItsLogWhileTheTargetStoresTheSnapshot) {
  found_range(4);
  fill_range(1, 1, "a", 10);
  outlast_log(1, 1, "b");
  keep_busy(1);
  disk(4).slow_down(200ms);
  begin_move(1, {3, 4});
  const auto leader = replica(leader_of(1), 1);
  ASSERT_TRUE(poll_until([&] { return !leader->node()->snapshots().empty(); }));
  const Index snapshot = leader->node()->snapshots().front().base.position.index;
  const sim::SimTime began = now();
  ASSERT_TRUE(poll_until([&] { return replica(4, 1)->raft()->commit() >= snapshot; }, 5min));
  ASSERT_GT(now(), began + 40s);
  EXPECT_LE(leader->raft()->log().base().index, snapshot);
}

// Nothing is written after the target has died, so no further round of trimming begins.
TEST_P(RangesUnderLoad, LogIsTrimmedWhenTheSnapshotThatHeldItGoes) {
  found_range(4);
  fill_range(1, 1, "a", 12);
  outlast_log(1, 1, "b");
  disk(4).slow_down(900ms);
  begin_move(1, {3, 4});
  const auto leader = replica(leader_of(1), 1);
  ASSERT_TRUE(poll_until([&] { return !leader->node()->snapshots().empty(); }));
  const Index snapshot = leader->node()->snapshots().front().base.position.index;
  fill_range(1, 1, "a", 12);
  fill_range(1, 1, "a", 12);
  run_for(5s);
  ASSERT_EQ(leader->raft()->log().base().index, snapshot);
  kill(4);
  ASSERT_TRUE(poll_until([&] { return leader->node()->snapshots().empty(); }, 5min));
  EXPECT_GT(leader->raft()->log().base().index, snapshot);
}

// The range is written faster than host 4 receives its snapshot.
TEST_P(RangesUnderLoad, SlowReceiverDoesNotFillTheDiskOfItsSender) {
  found_range(4);
  fill_range(1, 1, "a", 12);
  outlast_log(1, 1, "b");
  for (const std::uint64_t id : {1, 2, 3})
    leave_free(id, 8'000'000);
  keep_busy(1, 12'000);
  disk(4).slow_down(900ms);
  begin_move(1, {3, 4});
  run_for(90s);
  EXPECT_THAT(log, testing::Not(testing::HasSubstr("StorageFull")));
  EXPECT_EQ(run(add_client(true), "x", "add x"), "1");
}

// Meanwhile the range writes many times its size.
TEST_P(RangesUnderLoad, SlowReceiverKeepsItsSnapshotWhileThereIsSpace) {
  found_range(4);
  fill_range(1, 1, "a", 6);
  outlast_log(1, 1, "b");
  keep_busy(1, 12'000);
  disk(4).slow_down(300ms);
  begin_move(1, {3, 4});
  const auto leader = replica(leader_of(1), 1);
  ASSERT_TRUE(poll_until([&] { return !leader->node()->snapshots().empty(); }));
  const SnapshotInfo snapshot = leader->node()->snapshots().front();
  ASSERT_TRUE(poll_until([&] { return leader->log_bytes() > 3 * snapshot.bytes; }, 2min));
  disk(4).slow_down(0ms);
  EXPECT_TRUE(poll_until([&] {
    for (const SnapshotInfo& each : leader->node()->snapshots())
      EXPECT_EQ(each.base.position, snapshot.base.position);
    return !is_changing();
  }));
}

// A bulk load that the leader's machine follows at a distance of more than the timeout of a read.
TEST_P(RangesUnderLoad, MoveBeginsBehindALongBacklog) {
  found(4, [](HostOptions& options) {
    with_ranges()(options);
    options.ranges->execute = [](RangeBatch&, const Command&) -> Result<Reply> { return Reply(); };
    options.segment_bytes = 32u << 20;
    options.log_bytes = 16u << 20;
  });
  ASSERT_TRUE(create(new_range(1)));
  make_leader(1, 1);
  for (std::uint64_t id = 1; id <= size(); ++id)
    disk(id).slow_down(200ms);
  for (int writers = 0; writers < 300; ++writers, run_for(10ms))
    keep_loading();
  run_for(20s);
  const Raft& leader = *replica(1, 1)->raft();
  const Index committed = leader.commit();
  begin_move(1, {3, 4});
  ASSERT_TRUE(poll_until([&] { return leader.cluster().is_member(NodeId(4)); }, 10s));
  EXPECT_LT(leader.last_applied(), committed);
}

// Only the leader keeps the log that host 4 needs after its snapshot.
TEST_P(RangesUnderLoad, ReceiverCatchesUpInSpiteOfPrioritiesBackupsAndABriefSilence) {
  found_range(4);
  make_leader(1, 1);
  fill_range(1, 1, "a", 6);
  outlast_log(1, 1, "b");
  keep_busy(1, 12'000);
  disk(4).slow_down(300ms);
  begin_move(1, {3, 4});
  const auto leader = replica(1, 1);
  ASSERT_TRUE(poll_until([&] { return !leader->node()->snapshots().empty(); }));
  ASSERT_THAT(ask(1, "/members", R"({"changes": "2 priority=200"})"), testing::StartsWith("200"));
  ASSERT_TRUE(poll_until([&] { return leader->node()->snapshots().empty(); }, 2min));
  for (int backups = 0; backups < 2; ++backups, run_for(200ms))
    ASSERT_TRUE(VirtualBackup(*this, 1, 1, {}).begin());
  set_isolated(4, true);
  run_for(6s);
  set_isolated(4, false);
  run_for(6s);
  EXPECT_EQ(leader_of(1), 1u);
  EXPECT_LE(leader->raft()->log().base().index, replica(4, 1)->raft()->log().last().index);
  disk(4).slow_down(0ms);
  EXPECT_TRUE(poll_until([&] { return !is_changing() && leader_of(1) == 2; }, 2min));
}

// Host 1 has had no round of trimming since the snapshot, so the receiver is not behind its last one.
TEST_P(RangesUnderLoad, LeadStaysWhileAReceiverIsSilentOrLacksEntries) {
  found_range(4);
  make_leader(1, 1);
  fill_range(1, 1, "a", 6);
  outlast_log(1, 1, "b");
  keep_busy(1);
  disk(4).slow_down(300ms);
  begin_move(1, {3, 4});
  ASSERT_TRUE(poll_until([&] {
    return replica(4, 1) && replica(4, 1)->node() && replica(4, 1)->node()->status().snapshot_bytes_received > 0;
  }));
  ASSERT_THAT(ask(1, "/members", R"({"changes": "2 priority=200"})"), testing::StartsWith("200"));
  const Index sent = replica(1, 1)->raft()->commit();
  set_isolated(4, true);
  run_for(3s);
  set_isolated(4, false);
  ASSERT_TRUE(poll_until([&] { return leader_of(1) != 1; }, 2min));
  EXPECT_GT(replica(4, 1)->raft()->log().last().index, sent + 30);
}

TEST_P(RangesUnderLoad, BackupThatHasEndedDoesNotEndAnotherOfItsSnapshot) {
  found_range();
  fill_range(1, 1, "a", 2);
  VirtualBackup slow(*this, 1, 1, {});
  const auto info = slow.begin();
  ASSERT_TRUE(info && back_up(1, 1));
  run_for(10s);
  EXPECT_TRUE(slow.read(info->snapshot.base.position.index, 0));
}

TEST_P(RangesUnderLoad, OtherBackupsDoNotEndASlowOne) {
  found_range();
  fill_range(1, 1, "a", 2);
  VirtualBackup slow(*this, 1, 1, {});
  const auto info = slow.begin();
  ASSERT_TRUE(info);
  run_for(5s);
  for (int others = 0; others < 2; ++others) {
    ASSERT_NE(run(1, 1, "add b"), "");
    ASSERT_TRUE(VirtualBackup(*this, 1, 1, {}).begin());
  }
  EXPECT_TRUE(slow.read(info->snapshot.base.position.index, 0));
}

TEST_P(RangesUnderLoad, TimersChecksAndBackupsGetTheirTurn) {
  found_range();
  ASSERT_EQ(run(1, 1, "timer t 5"), "");
  saturate();
  EXPECT_EQ(read(1, 1, "t"), "1");
  EXPECT_EQ(verify_range(*this, leader_of(1), 1), CheckOutcome::equal);
  const auto saved = back_up(1, 1, {});
  EXPECT_TRUE(saved) << saved.error().message;
}

// Host 3 needs snapshots of the busy ranges again and again, and reads none.
TEST_P(RangesUnderLoad, SnapshotsForAFullHostHoldUpNoMove) {
  constexpr std::uint64_t busy = 8;
  found(4, with_ranges());
  for (std::uint64_t group = 1; group <= busy + 1; ++group) {
    ASSERT_TRUE(create(new_range(group, {key_of(group), key_of(group + 1)}, {1, 2, 3})));
    fill_range(1, group, key_of(group), 3);
  }
  outlast_log(1, busy + 1, key_of(busy + 1));
  for (std::uint64_t group = 1; group <= busy; ++group)
    keep_busy(group);
  for (int round = 0; round < 5; ++round, run_for(2s))
    leave_free(3, 60'000);
  run_for(20s);
  const auto moved = move(busy + 1, {3, 4}, 8s);
  EXPECT_TRUE(moved) << moved.error().message;
}

}  // namespace
}  // namespace keel::test
