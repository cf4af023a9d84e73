#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotReceiverTest : public JobTest {
 protected:
  SnapshotReceiver& receiver() { return jobs().receiver; }
  void begin(const AtStart& at = {.last = 9}) {
    start(at);
    apply(4);
  }
  SnapshotOffer offer_at(std::uint64_t index, std::uint64_t term = 2) {
    const Payload first = encode(*genesis);
    const Payload second = encode(genesis->configuration);
    Bytes both(first.bytes().begin(), first.bytes().end());
    both.insert(both.end(), second.bytes().begin(), second.bytes().end());
    return {{{Term(term), Index(index)}, snapshot_checksum},
            snapshot_bytes,
            WallTime(5h),
            static_cast<std::uint32_t>(first.size()),
            Payload::copy_of(both)};
  }
  // Whether a transfer begins. The store then asks for its first piece.
  bool takes(const SnapshotOffer& offer, std::uint64_t sender = 2) {
    const std::size_t before = store.saves.size();
    receiver().handle_offer(NodeId(sender), offer);
    if (store.saves.size() == before) return false;
    pieces.all.clear();
    store.saves.back().source->read(1000, pieces.take());
    run(receiver());
    return true;
  }
  bool takes(std::uint64_t index) { return takes(offer_at(index)); }
  void give(std::uint64_t offset, std::size_t bytes, std::uint64_t index = 20) {
    receiver().handle_part(NodeId(2), {offer_at(index).id, offset, false, Payload::copy_of(Bytes(bytes))});
  }
  void say_gone(std::uint64_t sender, std::uint64_t offset = 0) {
    receiver().handle_part(NodeId(sender), {offer_at(20).id, offset, true, {}});
  }
  void fail_save(ErrorCode code) { store.saves.back().done(failure(code)); }
  void lose_state() { jobs().restorer.lose_state(error_of(ErrorCode::corrupt)); }

  Answers<Bytes> pieces;
};

TEST_F(SnapshotReceiverTest, TakesOnlyWhatItNeedsAndOnlyFromTheLeader) {
  begin();
  EXPECT_FALSE(takes(4));
  EXPECT_FALSE(takes(offer_at(20), 3));
  EXPECT_TRUE(takes(20));
}

TEST_F(SnapshotReceiverTest, ANodeWithoutAStoreIgnoresOffers) {
  begin({.last = 9, .has_store = false});
  EXPECT_FALSE(takes(20));
}

TEST_F(SnapshotReceiverTest, ANodeWhoseMachineHasFailedStillCatchesUp) {
  begin();
  fail_machine();
  EXPECT_TRUE(takes(20));
}

TEST_F(SnapshotReceiverTest, IgnoresOffersDuringARestore) {
  begin();
  jobs().restorer.install(snapshot(4));
  EXPECT_FALSE(takes(20));
}

TEST_F(SnapshotReceiverTest, AfterLosingItsStateItTakesAnySnapshotThatItsLogContinues) {
  start({.last = 9, .base = 4});
  commit(8);
  lose_state();
  EXPECT_FALSE(takes(3));
  ASSERT_TRUE(takes(4));
  EXPECT_TRUE(pieces.none());
  finish_save();
  jobs().restorer.restore_if_due();
  machine.restores.at(0).done({});
  apply();
  EXPECT_EQ(machine.seen, (Numbers{5, 6, 7, 8}));
}

TEST_F(SnapshotReceiverTest, UsesItsOwnSnapshotAtTheOfferedPosition) {
  begin({.last = 9, .snapshots = {20}});
  EXPECT_FALSE(takes(20));
  EXPECT_TRUE(jobs().restorer.is_installing());
}

TEST_F(SnapshotReceiverTest, RejectsImpossibleOffers) {
  begin();
  SnapshotOffer cut = offer_at(20);
  cut.genesis_bytes = 100'000;
  EXPECT_FALSE(takes(cut));
  cut.genesis_bytes = 3;
  EXPECT_FALSE(takes(cut));
  cut = offer_at(20);
  cut.members = encode(*genesis);
  EXPECT_FALSE(takes(cut));
  EXPECT_FALSE(takes(offer_at(20, 0)));
  EXPECT_FALSE(takes(std::uint64_t{1} << 63));
  genesis = std::make_shared<const Genesis>(make_genesis("other", genesis->configuration.members));
  EXPECT_FALSE(takes(20));
  EXPECT_EQ(rejected(RejectReason::malformed), 6u);
}

TEST_F(SnapshotReceiverTest, AnOfferFromALaterTermWaitsForAHeartbeat) {
  begin();
  EXPECT_FALSE(takes(offer_at(20, 3)));
}

TEST_F(SnapshotReceiverTest, WaitsUntilItsOwnSaveHasEnded) {
  begin();
  jobs().snapshotter.want(Index(4));
  run(jobs().snapshotter);
  EXPECT_FALSE(takes(20));
  store.saves.at(0).source->read(10, pieces.take());
  EXPECT_TRUE(pieces.failed(ErrorCode::stopping));
  fail_save(ErrorCode::stopping);
  EXPECT_TRUE(takes(20));
}

TEST_F(SnapshotReceiverTest, WaitsUntilTheStoreHasFreedThePlace) {
  begin({.last = 9, .snapshots = {20}});
  jobs().snapshot_set.drop(Index(20));
  EXPECT_FALSE(takes(20));
  store.drops.at(0).done({});
  EXPECT_TRUE(takes(20));
}

TEST_F(SnapshotReceiverTest, WaitsWhileRoomIsMade) {
  begin();
  jobs().room.want_room();
  EXPECT_FALSE(takes(20));
}

TEST_F(SnapshotReceiverTest, AnotherOfferEndsATransferOnlyAfterALongSilence) {
  begin();
  ASSERT_TRUE(takes(20));
  pass(4s);
  EXPECT_FALSE(takes(21));
  EXPECT_TRUE(pieces.none());
  pass(1ms);
  EXPECT_FALSE(takes(21));
  EXPECT_TRUE(pieces.failed(ErrorCode::timed_out));
  fail_save(ErrorCode::timed_out);
  EXPECT_TRUE(takes(21));
}

TEST_F(SnapshotReceiverTest, ANewLeaderContinuesTheSameSnapshotAtOnce) {
  begin();
  ASSERT_TRUE(takes(20));
  EXPECT_FALSE(takes(20));
  run(receiver());
  follow(3, 3);
  EXPECT_FALSE(takes(offer_at(20), 3));
  run(receiver());
  EXPECT_EQ(receivers_of<SnapshotRequest>(), (Numbers{2, 3}));
}

TEST_F(SnapshotReceiverTest, IgnoresPartsOfOtherSnapshotsAndOfNoTransfer) {
  begin();
  give(0, 100);
  ASSERT_TRUE(takes(20));
  give(0, 100, 19);
  EXPECT_TRUE(pieces.none());
}

TEST_F(SnapshotReceiverTest, OnlyThePresentSenderCanSayThatTheSnapshotIsGone) {
  begin();
  ASSERT_TRUE(takes(20));
  say_gone(3);
  EXPECT_TRUE(pieces.none());
  say_gone(2);
  EXPECT_TRUE(pieces.failed(ErrorCode::not_found));
}

TEST_F(SnapshotReceiverTest, ALateRefusalOfBytesThatHaveArrivedIsIgnored) {
  begin();
  ASSERT_TRUE(takes(20));
  give(0, 50);
  say_gone(2, 0);
  EXPECT_FALSE(receiver().transfer()->given_up);
}

TEST_F(SnapshotReceiverTest, APartOfImpossibleSizeEndsTheTransfer) {
  begin();
  for (const auto& [offset, bytes] : {std::pair(0u, 0u), {101u, 1u}, {1u, 100u}}) {
    ASSERT_TRUE(takes(20));
    give(offset, bytes);
    EXPECT_TRUE(pieces.failed(ErrorCode::corrupt));
    fail_save(ErrorCode::corrupt);
    pass(9s);
    EXPECT_FALSE(takes(20));
    pass(1s);
  }
}

TEST_F(SnapshotReceiverTest, ATransferThatWasGivenUpKeepsItsFirstReasonAndAsksForNothing) {
  begin();
  ASSERT_TRUE(takes(20));
  give(0, 50);
  say_gone(2, 50);
  give(50, 0);
  pass(5s);
  EXPECT_FALSE(takes(21));
  run(receiver());
  EXPECT_EQ(sent<SnapshotRequest>().size(), 1u);
  EXPECT_FALSE(receiver().next_deadline());
  EXPECT_TRUE(receiver().transfer()->given_up->code == ErrorCode::not_found);
}

TEST_F(SnapshotReceiverTest, ATransferThatTheLogOvertakesIsNoFailure) {
  begin();
  ASSERT_TRUE(takes(8));
  commit(8);
  run(receiver());
  EXPECT_TRUE(pieces.failed(ErrorCode::stopping));
  fail_save(ErrorCode::stopping);
  EXPECT_EQ(told<SnapshotFailed>(), 0);
  EXPECT_TRUE(takes(20));
}

TEST_F(SnapshotReceiverTest, ASnapshotThatTheLogHasReachedMeanwhileReplacesNothing) {
  begin();
  ASSERT_TRUE(takes(8));
  finish_save();
  EXPECT_EQ(stored(), Numbers{8});
  EXPECT_FALSE(jobs().restorer.is_installing());
}

TEST_F(SnapshotReceiverTest, ASnapshotThatTheLogDoesNotContinueRestoresNoLostState) {
  begin();
  lose_state();
  ASSERT_TRUE(takes(offer_at(4, 1)));
  finish_save();
  EXPECT_FALSE(jobs().restorer.is_installing());
}

TEST_F(SnapshotReceiverTest, ASnapshotWithAnotherChecksumIsRemoved) {
  begin();
  ASSERT_TRUE(takes(20));
  store.saves[0].done(SnapshotInfo{store.saves[0].base, snapshot_bytes, snapshot_checksum + 1});
  EXPECT_TRUE(stored().empty());
  EXPECT_EQ(store.drops.size(), 1u);
}

TEST_F(SnapshotReceiverTest, ASaveThatCompletesTwiceDoesNotEndTheNextTransfer) {
  begin();
  ASSERT_TRUE(takes(20));
  fail_save(ErrorCode::timed_out);
  ASSERT_TRUE(takes(21));
  store.saves[0].done(failure(ErrorCode::timed_out));
  EXPECT_NE(receiver().transfer(), nullptr);
}

TEST_F(SnapshotReceiverTest, ASnapshotThatDoesNotFitTakesThePlaceOfOnesThatWereGivenUp) {
  begin({.last = 9, .snapshots = {8}});
  jobs().snapshot_set.drop(Index(8));
  ASSERT_TRUE(takes(20));
  fail_save(ErrorCode::overloaded);
  EXPECT_EQ(store.drops.size(), 1u);
}

TEST_F(SnapshotReceiverTest, AsksForAnOfferAtItsOwnDeadline) {
  begin();
  lose_state();
  run(receiver());
  EXPECT_TRUE(works_after(receiver(), 100ms, [&] { return sent<SnapshotRequest>().size() == 2; }));
}

TEST_F(SnapshotReceiverTest, AsksForNoOfferWhileASnapshotArrivesOrIsRestored) {
  begin();
  lose_state();
  ASSERT_TRUE(takes(8));
  finish_save();
  run(receiver());
  ASSERT_EQ(sent<SnapshotRequest>().size(), 1u);
  EXPECT_GT(sent<SnapshotRequest>()[0].max_bytes, 0u);
}

TEST_F(SnapshotReceiverTest, AsksForNoOfferWithoutAnotherLeader) {
  start({.last = 9});
  lose_state();
  run(receiver());
  win_election();
  run(receiver());
  EXPECT_TRUE(sent<SnapshotRequest>().empty());
  EXPECT_FALSE(receiver().next_deadline());
}

TEST_F(SnapshotReceiverTest, RepeatsARequestAtItsOwnDeadline) {
  begin();
  ASSERT_TRUE(takes(20));
  EXPECT_TRUE(works_after(receiver(), 1s, [&] { return sent<SnapshotRequest>().size() == 2; }));
}

TEST_F(SnapshotReceiverTest, AFormerSendersBytesCountStill) {
  begin();
  ASSERT_TRUE(takes(20));
  receiver().handle_part(NodeId(3), {offer_at(20).id, 0, false, Payload::copy_of(Bytes(100))});
  EXPECT_TRUE(pieces.succeeded());
}

TEST_F(SnapshotReceiverTest, ALaterReasonDoesNotReplaceTheFirst) {
  begin();
  ASSERT_TRUE(takes(20));
  say_gone(2);
  pass(5s);
  EXPECT_FALSE(takes(21));
  EXPECT_TRUE(receiver().transfer()->given_up->code == ErrorCode::not_found);
}

TEST_F(SnapshotReceiverTest, RejectsAnOfferWithMembersButWithoutAGenesis) {
  begin();
  SnapshotOffer offer = offer_at(20);
  offer.genesis_bytes = 0;
  offer.members = encode(genesis->configuration);
  EXPECT_FALSE(takes(offer));
  EXPECT_EQ(rejected(RejectReason::malformed), 1u);
}

}  // namespace
}  // namespace keel::test
