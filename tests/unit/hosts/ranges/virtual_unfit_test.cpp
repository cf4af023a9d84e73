// Ranges whose commands hang or fail.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class UnfitRanges : public RangesTest {
 protected:
  void begin(std::uint64_t hosts) {
    found(hosts, [this](HostOptions& options) {
      with_ranges()(options);
      options.max_machine_stall = 2s;
      options.ranges->overlapping_calls = overlapping_calls_;
      options.ranges->execute = [this, id = options.id](RangeBatch& batch, const Command& command) {
        if (next_[id]) std::exchange(next_[id], nullptr)();
        return execute_range_command(batch, command);
      };
    });
  }

  void write_beside_failed_replica(int writes, std::size_t bytes) {
    begin(3);
    ASSERT_TRUE(create(new_range(1)));
    make_leader(1, 1);
    next_[3] = [] { throw std::bad_alloc(); };
    for (int count = 0; count < writes; ++count) {
      ASSERT_EQ(run(1, 1, "set a " + std::string(bytes, 'x')), "");
      run_for(2000ms / writes);
    }
  }

  bool overlapping_calls_ = false;
  std::map<std::uint64_t, std::function<void()>> next_;  // by host: runs inside its next command
};
INSTANTIATE_TEST_SUITE_P(Threads, UnfitRanges, one_thread_and_three);

TEST_P(UnfitRanges, ASlowCommandRunsAloneOnItsThread) {
  begin(1);
  ASSERT_TRUE(create(new_range(1, {"", "m"}, {1})));
  std::uint64_t other = 2;
  for (;; ++other) {  // its id decides the thread
    ASSERT_TRUE(create(new_range(other, {"m", ""}, {1})));
    if (&replica(1, other)->executor() == &replica(1, 1)->executor()) break;
    ASSERT_TRUE(remove(other));
  }
  ASSERT_EQ(run(1, other, "add x"), "1");
  bool has_written = false;
  next_[1] = [&] {  // time passes inside the command
    replica(1, other)->calls().value()->submit("add x", 1min, [&](const Result<Applied>&) { has_written = true; });
    run_for(8s);
    EXPECT_FALSE(has_written);
  };
  EXPECT_EQ(run(1, 1, "add a"), "1");
  run_for(1s);
  EXPECT_EQ(read(1, other, "x"), "2");
}

TEST_P(UnfitRanges, OnlyTheRangeThatHangsWaits) {
  overlapping_calls_ = true;
  begin(1);
  for (std::uint64_t id = 1; id <= 6; ++id)
    ASSERT_TRUE(create(new_range(id, {std::to_string(id), std::to_string(id + 1)}, {1})));
  for (const std::string count : {"1", "2", "3"}) {
    std::string seen;
    const auto query = [&](const StateMachine& range) {
      seen = dynamic_cast<const RangeReader&>(range).get("1").value_or("none");
    };
    next_[1] = [&] {  // time passes inside the command
      replica(1, 1)->query(*replica(1, 1)->calls().value(), {.level = ReadLevel::local, .timeout = 1min}, query,
                           [](const Result<void>&) {});
      run_for(1s);
      for (std::uint64_t id = 2; id <= 6; ++id)
        EXPECT_EQ(run(1, id, fmt::format("add {}", id)), count);
      EXPECT_EQ(seen, "");
    };
    (void)run(1, 1, "add 1");
    run_for(2s);
    EXPECT_EQ(seen, count);
  }
  EXPECT_EQ(server(1).process->platform.threads().size(), 3 + GetParam() + 1)
      << "a thread that has returned is used again";
}

TEST_P(UnfitRanges, AFailedReplicaKeepsItsLogShortOnAHostWithLittleLogBytes) {
  write_beside_failed_replica(400, 2000);
  run_for(1s);
  ASSERT_EQ(replica(3, 1)->shared_node()->machine_fault(), MachineFault::failed);
  EXPECT_LT(replica(3, 1)->log_bytes(), 400'000u);
}

TEST_P(UnfitRanges, ASnapshotThatIsTooOldForAFailedReplicaMakesWayForTheNext) {
  write_beside_failed_replica(40, 50'000);  // one snapshot takes the leader's whole budget
  EXPECT_TRUE(poll_until([&] { return replica(3, 1)->node() != nullptr && replica(3, 1)->log_bytes() < 400'000; }, 5s));
}

TEST_P(UnfitRanges, ContinueFromTheirOwnKeysAndTimersIfAllReplicasFailOnce) {
  begin(3);
  ASSERT_TRUE(create(new_range(1)));
  ASSERT_EQ(run(1, 1, "timer t 20 add a"), "1");
  outlast_log(1, 1, "x");
  run_for(1s);
  next_[1] = next_[2] = next_[3] = [] { throw std::bad_alloc(); };
  EXPECT_EQ(run(1, 1, "add a"), "failed");
  run_for(25s);
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(read(id, 1, "a") + read(id, 1, "t"), "21");
  restart_all();
  run_for(3s);
  EXPECT_EQ(run(1, 1, "add a"), "3");
  EXPECT_EQ(verify_range(*this, 1, 1), CheckOutcome::equal);
}

}  // namespace
}  // namespace keel::test
