#include "job_test.hpp"

namespace keel::test {
namespace {

class RestoreTest : public JobTest {
 protected:
  void SetUp() override {
    start({.last = 4});
    recovered = log.image.recovered();
    notes.incarnation = Incarnation(1);
    notes.has_level_two = true;
  }
  std::string missing() {
    recovered.notes = encode(notes);
    return explain_missing(recovered, log.image.last_position());
  }
  bool notes_level_two(std::uint32_t level, std::uint32_t later_level) {
    Configuration configuration = genesis->configuration;
    configuration.format_level = level;
    LogBase base = snapshot(4).base;
    base.configuration = std::make_shared<const Configuration>(configuration);
    return decode_notes(first_write_of_restored(base, 5, 6, later_level).notes.value()).value().has_level_two;
  }

  Recovered recovered;
};

TEST_F(RestoreTest, ADirectoryThatCannotBeTrustedSaysWhy) {
  EXPECT_EQ(missing(), "");
  notes.acknowledged = {Term(2), Index(5)};
  EXPECT_TRUE(missing().contains("is lost"));
  notes.joining = true;
  EXPECT_TRUE(missing().contains("joined"));
  notes.differs_at = Index(3);
  EXPECT_TRUE(missing().contains("differ"));
  notes.outdated = true;
  EXPECT_TRUE(missing().contains("older copy"));
}

TEST_F(RestoreTest, ALossThatOnlyTheStoreKnowsCountsWithAndWithoutNotes) {
  EXPECT_EQ(explain_missing(recovered, log.image.last_position()), "");
  recovered.acknowledged = {Term(2), Index(5)};
  EXPECT_TRUE(explain_missing(recovered, log.image.last_position()).contains("is lost"));
  EXPECT_TRUE(missing().contains("is lost"));
}

TEST_F(RestoreTest, TheNotesHaveLevelTwoIfTheSnapshotOrALaterEntryHas) {
  EXPECT_FALSE(notes_level_two(1, 1));
  EXPECT_TRUE(notes_level_two(2, 1));
  EXPECT_TRUE(notes_level_two(1, 2));
}

TEST_F(RestoreTest, OnlyTheEntryAfterTheGenesisGetsTheNewFounding) {
  const auto tag_at = [&](std::uint64_t index) {
    const Entry old = framed({Index(index), Term(2), EntryKind::command, Payload::with_size(0)}, {.origin_tag = 5});
    return wire::envelope_of(carried_over(old, genesis->configuration, 6).payload).origin_tag;
  };
  EXPECT_EQ(tag_at(2), 6u);
  EXPECT_EQ(tag_at(3), 5u);
}

}  // namespace
}  // namespace keel::test
