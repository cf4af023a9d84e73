// A cluster that an old release has left at format level 1, 2 or 3 reaches level 4 by itself, through its log.
#include "programs.hpp"

namespace keel::test {
namespace {

using testing::AnyOf;

class OldLevel : public Programs, public testing::WithParamInterface<std::uint16_t> {
 protected:
  static void play_old_release(NodeOptions& options) { options.internal.newest_format = GetParam(); }

  void SetUp() override {
    start_all({.adjust = play_old_release});
    ASSERT_TRUE(submit(1, "a")->ok());
    ASSERT_EQ(status(1).members->format_level, GetParam());
  }
  void stop_all() {
    for (const std::uint64_t id : {1, 2, 3})
      crash(id);
  }
  // Submits the command "level" as soon as a node leads, and returns that node's text.
  std::string first_command(std::initializer_list<std::uint64_t> running) {
    for (const Instant end = now() + 30s; now() < end; wait(1ms)) {
      for (const std::uint64_t id : running) {
        if (node(id).raft().role() == RoleName::leader && submit(id, "level")->ok()) return machine(id).text();
      }
    }
    return "no command was accepted";
  }
};

INSTANTIATE_TEST_SUITE_P(Of, OldLevel, testing::Values(1, 2, 3));

TEST_P(OldLevel, IsRaisedBeforeTheFirstCommandAlthoughTheTailsDiffer) {
  network().isolate(NodeId(1));
  submit(1, "lost");
  wait(10s);
  const std::uint64_t second = node(2).raft().role() == RoleName::leader ? 2 : 3;
  ASSERT_TRUE(submit(second, "b")->ok());
  crash(5 - second);
  submit(second, "open");
  stop_all();
  network().heal();

  for (const std::uint64_t id : {1, 2, 3})
    start(id);
  const std::string text = first_command({1, 2, 3});
  EXPECT_THAT(text, AnyOf("ab4", "abopen4"));
  wait(1s);
  for (const std::uint64_t id : {1, 2, 3}) {
    EXPECT_EQ(machine(id).text(), text);
    EXPECT_EQ(machine(id).lowest_level(), GetParam()) << "old commands keep their rules";
    EXPECT_EQ(status(id).members->format_level, 4u) << "the way back to 0.6 stays open";
  }
}

TEST_P(OldLevel, IsRaisedWhileAMemberIsDown) {
  stop_all();
  start(1);
  start(2);
  EXPECT_EQ(first_command({1, 2}), "a4");
  start(3);
  wait(3s);
  EXPECT_EQ(machine(3).text(), "a4");
  EXPECT_EQ(status(1).members->find(NodeId(3))->directory, status(3).directory);
}

TEST_P(OldLevel, IsRaisedBehindACommandThatMustBeSkipped) {
  const Index crashing = status(1).raft.last.next();
  submit(1, "crash");
  stop_all();
  for (const std::uint64_t id : {1, 2, 3})
    start(id, {.adjust = [crashing](NodeOptions& options) { options.skip_entry = crashing; }});
  EXPECT_EQ(first_command({1, 2, 3}), "a4");
}

TEST_P(OldLevel, IsRaisedAfterTheLogWasCompacted) {
  for (const std::uint64_t id : {1, 2, 3})
    compact(id);
  stop_all();
  for (const std::uint64_t id : {1, 2, 3})
    start(id);
  EXPECT_EQ(first_command({1, 2, 3}), "aststst4");
}

class OldLevelOnFullDisks : public testing::TestWithParam<std::uint16_t> {};

INSTANTIATE_TEST_SUITE_P(Of, OldLevelOnFullDisks, testing::Values(1, 2, 3));

TEST_P(OldLevelOnFullDisks, IsRaisedAndServesReads) {
  TestCluster cluster(3, [](NodeOptions& options) {
    options.start = Start::new_cluster;
    options.internal.newest_format = GetParam();
  });
  cluster.elect(1);
  for (const std::uint64_t id : {1, 2, 3}) {
    cluster.crash(id);
    cluster.log(id).free_bytes = 0;
    cluster.servers.at(id).options.internal.newest_format = newest_format;
  }
  for (const std::uint64_t id : {1, 2, 3})
    cluster.start(id);
  cluster.executor.advance(10s);
  const auto read = cluster.read(2);
  cluster.run();
  EXPECT_TRUE(read->ok()) << read->text();
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(cluster.node(id).status().members->format_level, 4u);
}

}  // namespace
}  // namespace keel::test
