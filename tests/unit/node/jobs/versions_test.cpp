#include "job_test.hpp"

namespace keel::test {
namespace {

class VersionsTest : public JobTest {
 protected:
  Versions& versions() { return jobs().versions; }
  void begin(std::uint32_t own = 3) {
    machine.has_versions = true;
    start({.last = 6, .version = own});
    raise_level();
  }
  std::optional<ErrorCode> refusal(std::size_t needed, EntryKind kind = EntryKind::command) {
    const std::optional<Error> why = versions().check_command(kind, Bytes(needed));
    return why ? std::optional(why->code) : std::nullopt;
  }
  void skip(std::uint64_t index) {
    configure([&](Configuration& next) { next.skipped = {Index(index)}; });
  }
};

TEST_F(VersionsTest, RisesToTheLowestVersionOfAllMembers) {
  begin();
  run(jobs().checker);
  report(2, {.version = 2});
  EXPECT_EQ(versions().version_to_record(), 0u);
  report(3, {.version = 4});
  EXPECT_EQ(versions().version_to_record(), 2u);
}

TEST_F(VersionsTest, RefusesWhatThisProgramDoesNotUnderstandButNoSession) {
  begin();
  EXPECT_TRUE(refusal(4) == ErrorCode::wrong_version);
  EXPECT_FALSE(refusal(4, EntryKind::session));
  machine.throw_in("version_needed_for");
  EXPECT_TRUE(refusal(1) == ErrorCode::invalid);
}

TEST_F(VersionsTest, AMemberThatIsSilentAfterItsReportHoldsNothingBack) {
  begin();
  lead();
  for (const std::uint64_t peer : {2, 3})
    report(peer, {.version = 3});
  for (int i = 0; i < 5; ++i) {
    pass(500ms);
    run(jobs().checker);
  }
  EXPECT_TRUE(refusal(2) == ErrorCode::no_leader);
}

TEST_F(VersionsTest, WaitsAtAnEntryUntilItsSkippingIsCommitted) {
  begin();
  skip(4);
  EXPECT_FALSE(versions().may_apply(entry(4)));
  EXPECT_EQ(versions().held_at().value(), 0u);
  apply(6);
  run(versions());
  EXPECT_EQ(versions().held_at().value(), 4u);
  commit(8);
  run(versions());
  apply();
  EXPECT_EQ(machine.seen, (Numbers{2, 3, 5, 6}));
}

TEST_F(VersionsTest, StopsWaitingWhenASnapshotHasPassedTheEntry) {
  options.skip_entry = Index(4);
  begin();
  apply(6);
  jobs().applier.hold();
  jobs().state.restored(snapshot(5).base);
  run(versions());
  EXPECT_EQ(versions().held_at().value(), 0u);
}

TEST_F(VersionsTest, NeverWaitsAtAnEntryThatIsNoCommand) {
  options.skip_entry = Index(7);
  begin();
  apply(7);
  EXPECT_EQ(jobs().applier.position().value(), 7u);
}

TEST_F(VersionsTest, AnEntryIsSkippedOnceAndWhenAMajorityWaitsForIt) {
  begin();
  run(jobs().checker);
  report(2, {.held_at = Index(4)});
  EXPECT_EQ(versions().entry_to_skip().value(), 0u);
  report(3, {.held_at = Index(4)});
  EXPECT_EQ(versions().entry_to_skip().value(), 4u);
  skip(4);
  EXPECT_EQ(versions().entry_to_skip().value(), 0u);
}

TEST_F(VersionsTest, DoesNotEndAWaitForData) {
  begin();
  commit(6);
  jobs().applier.wait_for_data();
  run(versions());
  EXPECT_FALSE(jobs().applier.has_more());
}

}  // namespace
}  // namespace keel::test
