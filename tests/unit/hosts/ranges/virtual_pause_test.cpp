// What the keys of a range wait for while it splits.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class RangePauses : public RangesTest {};
INSTANTIATE_TEST_SUITE_P(Threads, RangePauses, one_thread_and_three);

// The splits fall on different moments between two ticks, and each host is the first candidate of some child.
TEST_P(RangePauses, ChildElectsItsLeaderWithoutWaitingForATick) {
  constexpr Duration tick = 500ms;
  found(3, [tick](HostOptions& options) {
    with_ranges()(options);
    options.heartbeat_interval = tick;
    options.election_timeout = 5 * tick;
  });
  ASSERT_TRUE(create(new_range(1)));
  for (std::uint64_t child = 2; child <= 7; ++child) {
    run_for(tick + (tick / 6));
    const std::string key = std::to_string(child);
    on(1).split(GroupId(child - 1), {.child = child, .key = key}, 20s, [](const Result<void>&) {});
    ASSERT_TRUE(run_until([&] { return replica(1, child) != nullptr; })) << log;
    const auto born = now();
    ASSERT_EQ(run(1, child, "set " + key + " 1"), "");
    EXPECT_LT(now() - born, tick / 3) << child;
  }
}

}  // namespace
}  // namespace keel::test
