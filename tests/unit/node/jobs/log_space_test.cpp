#include "job_test.hpp"
#include "keel/wire/frame.hpp"

namespace keel::test {
namespace {

class LogSpaceTest : public JobTest {
 protected:
  void SetUp() override {
    options.min_free_bytes = 1000;
    options.raft.max_entry_bytes = 1000;
    start({.last = 6});
  }
  LogSpace& space() { return jobs().space; }
  void set_free(std::uint64_t bytes) {
    log.space.free_bytes = bytes;
    space().end_turn();
  }
  bool admits(Entries entries, std::uint64_t previous = 6, std::uint64_t commit = 0) {
    Message message{GroupId(), NodeId(2), NodeId(1), Term(2),
                    AppendRequest{{Term(2), Index(previous)}, Index(commit), std::move(entries)}};
    return space().admits(message);
  }
  bool can_lead(const LogStats& stats) {
    log.space = stats;
    space().end_turn();
    return space().has_space_to_lead();
  }
};

TEST_F(LogSpaceTest, AFullFollowerTakesRaftsOwnEntriesAndAnswersNoEmptyRequest) {
  set_free(400);
  EXPECT_FALSE(admits({entry(7)}));
  EXPECT_EQ(space().free_bytes(), 400u);
  EXPECT_TRUE(admits({entry(7, EntryKind::term_start)}));
  EXPECT_FALSE(admits({}));
  EXPECT_TRUE(space().drops_entries());
}

TEST_F(LogSpaceTest, AFollowerWithSpaceAgainNeedsNoRequestToNoticeIt) {
  set_free(400);
  EXPECT_FALSE(admits({entry(6)}, 5));
  space().check_free_bytes();
  EXPECT_TRUE(space().drops_entries());
  EXPECT_TRUE(jobs().are_idle()) << "a group may sleep while a follower is full";
  set_free(5000);
  space().check_free_bytes();
  EXPECT_FALSE(space().drops_entries());
}

TEST_F(LogSpaceTest, AFullFollowerLetsOnlyACommitIndexThroughThatItCanUse) {
  commit(4);
  set_free(400);
  EXPECT_TRUE(admits({entry(7)}, 6, 5));
  EXPECT_FALSE(admits({entry(7)}, 6, 4));
  EXPECT_FALSE(admits({entry(5)}, 4, 6));
  EXPECT_FALSE(admits({entry(9)}, 8, 6));
}

TEST_F(LogSpaceTest, AFullFollowerDoesNotAnswerSmallCommandsThatFollowDroppedOnes) {
  set_free(500 + wire::frame_size(entry(7)));
  EXPECT_FALSE(admits({entry(7), entry(8)}));
  EXPECT_FALSE(admits({entry(9)}, 8));
  EXPECT_FALSE(admits({}));
  EXPECT_TRUE(admits({entry(7)}));
}

TEST_F(LogSpaceTest, AFullFollowerAnswersAProbeThatMayLeadToASnapshot) {
  set_free(400);
  EXPECT_FALSE(admits({entry(7)}));
  EXPECT_TRUE(admits({}, 8));
  EXPECT_FALSE(admits({}));
}

struct LogInSharedSpace final : LogStore, SharedSpace {
  Result<Recovered> open() override { return {}; }
  void write(WriteBatch /*batch*/, Completion<void> /*done*/) override {}
  void read(IndexRange /*range*/, std::size_t /*max_bytes*/, Completion<std::vector<Entry>> /*done*/) override {}
  [[nodiscard]] LogStats stats() const override { return {}; }
  void close() override {}
  [[nodiscard]] Shortage shortage(SpaceUse use, std::uint64_t /*bytes*/) const override {
    return use >= SpaceUse::deletion ? Shortage::none : Shortage::this_host;
  }
  [[nodiscard]] bool majority_stores(SpaceUse /*use*/, std::uint64_t /*bytes*/) const override { return true; }
  [[nodiscard]] std::optional<Error> check_backlog(EntryKind /*kind*/) const override { return {}; }
  [[nodiscard]] Pressure pressure() const override { return Pressure::full; }
  void reserve(std::uint64_t /*bytes*/) override {}
  void end_turn() override {}
};

TEST_F(LogSpaceTest, AFollowerOnAHostLeavesTheSpaceInWhichLeadersAcceptDeletions) {
  LogInSharedSpace shared;
  options.internal.shares_space = true;
  LogSpace of_group({jobs().node, shared, jobs().pilot.machine, jobs().room, raft(), options});
  const auto admits_one = [&](const Entry& one) {
    Message message{GroupId(), NodeId(2), NodeId(1), Term(2), AppendRequest{{Term(2), Index(6)}, Index(), {one}}};
    return of_group.admits(message);
  };
  EXPECT_FALSE(admits_one(entry(7)));
  EXPECT_TRUE(admits_one({Index(7), Term(2), EntryKind::command, Payload::with_size(0)})) << "this one frees space";
}

TEST_F(LogSpaceTest, ShowsWhatEachUseMayStillTake) {
  EXPECT_EQ(space().rows({.first = {}, .last = {}, .free_bytes = 900}),
            (std::vector<SpaceRow>{{"leadership", 2000, 0},
                                   {"command", 1000, 0},
                                   {"session", 875, 25},
                                   {"deletion", 750, 150},
                                   {"replicated_command", 500, 400}}));
  EXPECT_EQ(space().rows({.first = {}, .last = {}, .free_bytes = 1500, .left = 3100}).at(1),
            (SpaceRow{"command", 2100, 1000}));
}

TEST_F(LogSpaceTest, SessionsUseHalfOfTheSpaceForDeletions) {
  set_free(900);
  EXPECT_FALSE(space().check_command(EntryKind::session, {}));
  EXPECT_TRUE(space().check_command(EntryKind::check, {}));
  set_free(800);
  EXPECT_FALSE(space().check_command(EntryKind::command, {}));
  EXPECT_TRUE(space().check_command(EntryKind::session, {}));
  EXPECT_TRUE(space().check_command(EntryKind::check, {}));
}

TEST_F(LogSpaceTest, OnlyARefusedDeletionEarnsANewAllowance) {
  SnapshotSpace& room = jobs().room;
  room.save_begins(now(), 0);
  (void)room.did_not_fit(true);
  room.save_begins(now(), 5000);
  EXPECT_FALSE(admits({entry(7)}));
  (void)room.did_not_fit(true);
  EXPECT_EQ(room.allowed(space().free_bytes()), 0u);
  EXPECT_FALSE(admits({{Index(7), Term(2), EntryKind::command, Payload::with_size(0)}}));
  (void)room.did_not_fit(true);
  EXPECT_EQ(room.allowed(space().free_bytes()), 5000u);
}

TEST_F(LogSpaceTest, NeverCountsBelowZero) {
  set_free(10);
  space().appended(20);
  EXPECT_EQ(space().free_bytes(), 0u);
}

TEST_F(LogSpaceTest, OnlyALogWithALowLimitOfItsOwnLeadsWithLessThanTheMargin) {
  EXPECT_TRUE(can_lead({.first = {}, .last = {}, .bytes = 100, .free_bytes = 1500, .left = 1800}));
  EXPECT_FALSE(can_lead({.first = {}, .last = {}, .bytes = 100, .free_bytes = 900, .left = 1800}));
  EXPECT_FALSE(can_lead({.first = {}, .last = {}, .bytes = 100, .free_bytes = 1500, .left = 3000}));
  EXPECT_FALSE(
      can_lead({.first = {}, .last = {}, .bytes = 100, .free_bytes = 1500, .left = 1800, .disk_limits = true}));
}

TEST_F(LogSpaceTest, AFollowerIsNotFullBeforeItDropsEntries) {
  set_free(900);
  space().check_free_bytes();
  EXPECT_FALSE(space().is_full());
}

TEST_F(LogSpaceTest, ARefusalSaysWhetherTheSpaceIsKeptForASnapshot) {
  set_free(900);
  EXPECT_TRUE(space().check_command(EntryKind::check, {}).value().message.contains("min_free_bytes"));
  set_free(5000);
  jobs().room.save_begins(now(), 0);
  (void)jobs().room.did_not_fit(true);
  EXPECT_TRUE(space().check_command(EntryKind::check, {}).value().message.contains("kept for a snapshot"));
}

using LogReserveTest = JobTest;

TEST_F(LogReserveTest, AHugeReserveDoesNotOverflowTheMarginToLead) {
  options.min_free_bytes = std::uint64_t{1} << 63;
  start();
  EXPECT_FALSE(jobs().space.has_space_to_lead());
}

}  // namespace
}  // namespace keel::test
