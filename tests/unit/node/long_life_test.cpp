// Errors that appear only after thousands of operations: windows that move, counters that overflow, limits that are
// never released.
#include "cluster.hpp"
#include "node/state/forwards.hpp"

namespace keel::test {
namespace {

// Counts how calls end.
struct Ends {
  std::size_t good = 0;
  std::size_t bad = 0;
  std::string why;  // the first error

  template <class T>
  Completion<T> one() {
    return [this](const Result<T>& result) {
      if (!result && bad++ == 0) why = "after " + std::to_string(good) + ": " + result.error().message;
      if (result) ++good;
    };
  }
};

// The leader remembers a window of each node's tags, so that it appends duplicated requests once.
TEST(LongLife, MoreForwardedCommandsThanTheLeaderRemembersAreAppendedOnce) {  // hazard: H59
  constexpr std::size_t commands = SeenForwards::window + 100;
  TestCluster cluster(2);
  cluster.elect(1);
  cluster.network.twice = is_forward;
  Ends ends;
  for (std::size_t i = 0; i < commands; ++i) {
    cluster.node(2).submit(bytes_of("x"), {}, ends.one<Applied>());
    if (i % 500 == 0) cluster.run();
  }
  cluster.run();
  EXPECT_EQ(ends.good, commands) << ends.why;
  EXPECT_EQ(cluster.machine(1).seen.size(), commands);
  EXPECT_EQ(cluster.node(2).status().commands_waiting, 0u);
}

// More of each than may wait at the same time.
TEST(LongLife, MoreCommandsAndReadsThanMayWaitAtOnceAreServed) {
  TestCluster cluster(1, [](NodeOptions& options) {
    options.max_waiting_commands = options.max_waiting_reads = 1000;
    options.raft.max_uncommitted_bytes = 100'000;
    options.raft.events = 0;
  });
  cluster.elect(1);
  Ends commands;
  Ends reads;
  for (std::size_t i = 1; i <= 70'000; ++i) {
    const Instant deadline = cluster.executor.now() + 1s;
    if (i % 7 == 0) cluster.node(1).submit(bytes_of("x"), {.deadline = deadline}, commands.one<Applied>());
    cluster.node(1).read({.deadline = deadline}, reads.one<Index>());
    if (i % 1000 == 0) cluster.run();
  }
  EXPECT_EQ(commands.good, 10'000u) << commands.why;
  EXPECT_EQ(reads.good, 70'000u) << reads.why;
}

// Free space that the first message of a turn has taken is not available to the second.
TEST(LongLife, FreeSpaceIsNotPromisedTwice) {  // scenario: D-04
  TestCluster cluster(3, [](NodeOptions& options) {
    options.min_free_bytes = 0;
    options.raft.max_append_entries = 1;
  });
  cluster.elect(1);
  const std::size_t before = cluster.log(2).entries().size();
  cluster.log(2).free_bytes = 1500;
  cluster.submit(1, std::string(1000, 'x'));
  cluster.submit(1, std::string(1000, 'y'));
  cluster.run();
  EXPECT_EQ(cluster.log(3).entries().size(), before + 2);
  EXPECT_EQ(cluster.log(2).entries().size(), before + 1);
}

}  // namespace
}  // namespace keel::test
