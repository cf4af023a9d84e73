#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotSenderTest : public JobTest {
 protected:
  SnapshotSender& sender() { return jobs().sender; }
  // Node 3 needs a snapshot.
  void lead_with_lagging_peer(const Numbers& snapshots = {6}) {
    start({.last = 9, .applied = 9, .snapshots = snapshots, .base = 6});
    lead();
    hear(AppendReply{.index = Index(9), .hint = {Term(1), Index(1)}}, 3);
  }
  void begin() { start({.last = 9, .applied = 9, .snapshots = {6}}); }
  void ask(std::uint32_t max_bytes, std::uint64_t offset = 0, std::uint64_t index = 6,
           std::uint64_t checksum = snapshot_checksum) {
    sender().handle_request(NodeId(3), {{{Term(2), Index(index)}, checksum}, offset, max_bytes});
    run(sender());
  }
  void end_read(Result<Bytes> bytes) {
    store.reads.back().done(std::move(bytes));
    run(sender());
  }
};

TEST_F(SnapshotSenderTest, RepeatsItsOfferAtItsOwnDeadlineToPeersThatNeedIt) {
  lead_with_lagging_peer();
  run(sender());
  EXPECT_TRUE(works_after(sender(), 100ms, [&] { return receivers_of<SnapshotOffer>() == Numbers{3, 3}; }));
  EXPECT_TRUE(sent<MachineReport>().empty());
}

TEST_F(SnapshotSenderTest, OffersNothingToAPeerThatIsSilent) {
  lead_with_lagging_peer();
  pass(1s);
  run(sender());
  EXPECT_TRUE(sent<SnapshotOffer>().empty());
}

TEST_F(SnapshotSenderTest, NeedsNoTurnWithoutASnapshot) {
  lead_with_lagging_peer({});
  run(sender());
  EXPECT_FALSE(sender().next_deadline());
}

TEST_F(SnapshotSenderTest, NeedsNoTurnWithoutAPeerThatNeedsASnapshot) {
  begin();
  lead();
  run(sender());
  EXPECT_FALSE(sender().next_deadline());
}

TEST_F(SnapshotSenderTest, AStateThatDiffersIsNeitherOfferedNorSent) {
  lead_with_lagging_peer();
  sender().handle_request(NodeId(3), {{{Term(2), Index(6)}, snapshot_checksum}, 0, 10});
  jobs().state.stop_as_different(Index(5));
  run(sender());
  ask(0);
  EXPECT_TRUE(sent<SnapshotOffer>().empty());
  EXPECT_TRUE(store.reads.empty());
  EXPECT_EQ(sent<SnapshotPart>().size(), 2u);
}

TEST_F(SnapshotSenderTest, ANodeWithoutAStoreSaysThatItHasNoSnapshot) {
  start({.has_store = false});
  ask(0);
  EXPECT_TRUE(sent<SnapshotPart>().at(0).gone);
}

TEST_F(SnapshotSenderTest, TakesANewSnapshotForAPeerWhoseLogBeginsLater) {
  begin();
  apply(9);
  ask(0, 0, 8);
  run(jobs().snapshotter);
  EXPECT_TRUE(sent<SnapshotOffer>().empty());
  EXPECT_EQ(store.saves.size(), 1u);
}

TEST_F(SnapshotSenderTest, TakesAFirstSnapshotForAPeerThatHasTheWholeLog) {
  start({.last = 9, .applied = 9});
  apply(9);
  ask(0, 0, 0);
  run(jobs().snapshotter);
  EXPECT_EQ(store.saves.size(), 1u);
}

TEST_F(SnapshotSenderTest, SendsNoOtherSnapshotThanTheOneThatWasAskedFor) {
  begin();
  ask(10, 0, 5);
  ask(10, 0, 6, snapshot_checksum + 1);
  EXPECT_TRUE(store.reads.empty());
  EXPECT_EQ(sent<SnapshotPart>().size(), 2u);
}

TEST_F(SnapshotSenderTest, GathersShortReadsUntilThePartIsFullOrTheSnapshotEnds) {
  begin();
  ask(20);
  end_read(Bytes(10));
  end_read(Bytes(10));
  ask(20, 95);
  end_read(Bytes(5));
  EXPECT_EQ(sent<SnapshotPart>().at(0).bytes.size(), 20u);
  EXPECT_EQ(sent<SnapshotPart>().at(1).bytes.size(), 5u);
}

TEST_F(SnapshotSenderTest, GathersABoundedNumberOfShortReads) {
  begin();
  ask(90);
  while (sent<SnapshotPart>().empty())
    end_read(Bytes(1));
  EXPECT_EQ(store.reads.size(), 32u);
}

TEST_F(SnapshotSenderTest, SendsWhatItHasWhenAReadFailsOrEndsEarlyOrTheSnapshotIsDropped) {
  begin();
  ask(20);
  end_read(Bytes(10));
  end_read(failure(ErrorCode::io));
  ask(20);
  end_read(Bytes());
  ask(20);
  jobs().snapshot_set.drop(Index(6));
  end_read(Bytes(10));
  ASSERT_EQ(sent<SnapshotPart>().size(), 3u);
  EXPECT_EQ(sent<SnapshotPart>()[0].bytes.size(), 10u);
}

TEST_F(SnapshotSenderTest, AReadThatCompletesTwiceSendsOnePart) {
  begin();
  ask(10);
  end_read(Bytes(10));
  end_read(Bytes(10));
  EXPECT_EQ(sent<SnapshotPart>().size(), 1u);
}

TEST_F(SnapshotSenderTest, AnswersTheNextRequestAtItsOwnDeadlineUnderALimit) {
  options.snapshot_bytes_per_second = 100;
  begin();
  ask(10);
  ask(10, 10);
  EXPECT_FALSE(sender().next_deadline());
  end_read(Bytes(10));
  EXPECT_TRUE(works_after(sender(), 100ms, [&] { return store.reads.size() == 2; }));
}

TEST_F(SnapshotSenderTest, AStoreThatEndsEarlyIsNotAskedAgain) {
  begin();
  ask(20);
  end_read(Bytes());
  EXPECT_EQ(store.reads.size(), 1u);
}

}  // namespace
}  // namespace keel::test
