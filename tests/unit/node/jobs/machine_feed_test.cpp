#include "job_test.hpp"

namespace keel::test {
namespace {

using MachineFeedTest = JobTest;

TEST_F(MachineFeedTest, AnnouncesOnlyCommandsThatWillBeApplied) {
  options.skip_entry = Index(3);
  start();
  append();
  machine.speculates = true;
  append();
  append(EntryKind::check);
  append();
  ASSERT_EQ(machine.announced.size(), 1u);
  EXPECT_EQ(machine.announced[0].first, 5u);
}

TEST_F(MachineFeedTest, TellsNothingToAMachineThatHasFailed) {
  machine.speculates = true;
  start({.last = 4});
  fail_machine();
  follow(2, 3);
  hear(AppendRequest{{Term(2), Index(3)}, {}, {entry(4, EntryKind::command, 3)}});
  EXPECT_TRUE(machine.announced.empty());
  EXPECT_TRUE(machine.truncations.empty());
}

TEST_F(MachineFeedTest, AMachineThatIsTooOldForTheClusterSeesNoCommand) {
  machine.speculates = true;
  start();
  configure([](Configuration& next) {
    next.format_level = format_with_directories;
    next.machine_version = 2;
  });
  append();
  apply(3);
  EXPECT_TRUE(machine.announced.empty());
  EXPECT_TRUE(machine.seen.empty());
}

TEST_F(MachineFeedTest, ASkippedCommandDoesNotWaitForItsData) {
  start({.last = 2, .has_gate = true});
  user_gate.lack(2, 2);
  configure([](Configuration& next) {
    next.format_level = format_with_directories;
    next.skipped = {Index(2)};
  });
  apply(3);
  EXPECT_EQ(jobs().applier.position().value(), 3u);
}

TEST_F(MachineFeedTest, WarnsIfTheEntryToSkipIsNoCommand) {
  options.skip_entry = Index(3);
  start();
  append();
  append(EntryKind::check);
  append();
  apply(2);
  EXPECT_EQ(told<OptionsWarning>(), 0);
  apply(4);
  EXPECT_EQ(jobs().applier.position().value(), 4u);
  EXPECT_EQ(told<OptionsWarning>(), 1);
}

TEST_F(MachineFeedTest, WarnsOnceIfTheMachineLacksTheSessionsOfTheLeader) {
  start();
  append(EntryKind::session);
  append(EntryKind::session);
  apply(3);
  EXPECT_EQ(told<OptionsWarning>(), 1);
}

TEST_F(MachineFeedTest, AnEntryOfAnUnknownKindCausesNoSnapshot) {
  start();
  append(static_cast<EntryKind>(100));
  apply(2);
  run(jobs().snapshotter);
  EXPECT_EQ(told<EntrySkipped>(), 1);
  EXPECT_TRUE(store.saves.empty());
}

TEST_F(MachineFeedTest, ACommandThatComesAgainAfterItWasAppliedIsAnnouncedWithRulesThatAreKnown) {
  machine.speculates = true;
  start({.version = 2});
  append();
  configure([](Configuration& next) {
    next.format_level = format_with_directories;
    next.machine_version = 2;
  });
  append();
  EXPECT_EQ(machine.announced.at(1).second, 2u);
  apply(4);
  jobs().machine_feed.announce({entry(2)});
  EXPECT_FALSE(jobs().state.is_broken());
}

TEST_F(MachineFeedTest, RaftHearsNothingAfterTheMachineHasEndedTheNode) {
  start({.applied = 1});
  append();
  machine.in("apply", [this] { fail_node(); });
  apply(2);
  EXPECT_EQ(machine.seen, Numbers{2});
  EXPECT_LT(raft().last_applied().value(), 2u);
}

TEST_F(MachineFeedTest, TheTagOfALaterCommandIsNoFounding) {
  start({.last = 2});
  const Entry forwarded =
      framed({Index(3), Term(2), EntryKind::command, Payload::with_size(0)}, {.origin = NodeId(3), .origin_tag = 5});
  hear(AppendRequest{raft().log().last(), {}, {forwarded}});
  apply(3);
  EXPECT_EQ(machine.seen, (Numbers{2, 3}));
  EXPECT_EQ(jobs().metadata.notes().founding, 0u);
}

}  // namespace
}  // namespace keel::test
