// Clients that call by key, while some of the ranges cannot serve.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class RangeRoutes : public RangesTest {
 protected:
  // The client knows only range 1, which has lost its majority. Its child has the key x, and is healthy.
  Remote& strand_client() {
    Remote& client = add_client(true);
    EXPECT_EQ(run(client, "x", "add x"), "1");
    EXPECT_TRUE(split(1, {.child = 3, .key = "m"}));
    EXPECT_TRUE(move(3, {1, 4}));
    run_for(3s);
    kill(1);
    kill(2);
    run_for(10s);
    return client;
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeRoutes, testing::Values(std::size_t{1}));

// Range 2 is really unavailable, and its call fails first.
TEST_P(RangeRoutes, ClientFindsTheChildOfAParentThatCannotServe) {
  found(5, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"", "y"})));
  ASSERT_TRUE(create(new_range(2, {"y", ""})));
  Remote& client = strand_client();
  int failures = 0;
  for (const char* const key : {"z", "x"}) {
    client.call_for_key(client::RequestKind::read, key, key, 5s,
                        [&](const Result<std::string>& got) { failures += got ? 0 : 1; });
  }
  run_for(10s);
  ASSERT_EQ(failures, 2);
  EXPECT_EQ(run(client, "x", "add x"), "2");
}

TEST_P(RangeRoutes, ClientFindsTheChildWithoutAMajorityOfAllHosts) {
  found_range(4);
  Remote& client = strand_client();
  ASSERT_EQ(read(client, "x"), "no_leader");
  run_for(15s);
  EXPECT_EQ(run(client, "x", "add x"), "2");
}

TEST_P(RangeRoutes, CallsForADeadRangeShutOutNoOtherKey) {
  found(5, with_ranges());
  ASSERT_TRUE(create(new_range(1, {"", "m"}, {1, 2, 3})));
  ASSERT_TRUE(create(new_range(2, {"m", ""}, {3, 4, 5})));
  Remote& client = add_client(false);
  ASSERT_EQ(run(client, "a", "add a"), "1");
  kill(1);
  kill(2);
  run_for(10s);
  for (std::size_t count = 0; count < client::max_pending_calls; ++count)
    client.call_for_key(client::RequestKind::command, "a", "add a", 10s, [](const Result<std::string>&) {});
  EXPECT_EQ(run(client, "x", "add x"), "1");
}

}  // namespace
}  // namespace keel::test
