#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotWindowTest : public JobTest {
 protected:
  static constexpr std::size_t piece = 16u << 10;
  void receive(std::uint64_t offset, std::size_t bytes, Duration at, int value = 0) {
    window.receive(offset, Bytes(bytes, static_cast<std::byte>(value)), Instant(at));
  }
  std::uint64_t requested(Duration at) {
    std::uint64_t bytes = 0;
    for (const SnapshotWindow::Request& request : window.take_requests(Instant(at)))
      bytes += request.bytes;
    return bytes;
  }

  SnapshotWindow window{64u << 20, {.buffered_bytes = 8u << 20, .timeout = 1s}};
};

TEST_F(SnapshotWindowTest, IgnoresBytesThatWereNotRequestedOrAreHereAlready) {
  EXPECT_TRUE(window.take_bytes(10).empty());
  requested(0s);
  receive(5, 10, 1ms, 1);
  receive(piece, piece, 1ms, 2);
  receive(piece, 2 * piece, 500ms, 3);
  EXPECT_TRUE(window.silence(Instant(600ms)) == 599ms);
  receive(0, 2 * piece, 700ms, 4);
  EXPECT_TRUE(window.take_bytes(10) == Bytes(10, std::byte{4}));
  (void)window.take_bytes(piece);
  EXPECT_TRUE(window.take_bytes(piece) == Bytes(piece, std::byte{2}));
}

TEST_F(SnapshotWindowTest, ALateAnswerToARequestThatWasGivenUpRepeatsNothing) {
  requested(0s);
  receive(7 * piece, piece, 100ms);
  requested(100ms);
  receive(6 * piece, piece, 101ms);
  EXPECT_GE(window.take_requests(Instant(101ms)).at(0).offset, 8 * piece);
}

TEST_F(SnapshotWindowTest, AnAnswerThatIsLargerThanItsRequestRepeatsNothing) {
  requested(0s);
  receive(6 * piece, 2 * piece, 100ms);
  EXPECT_EQ(requested(100ms), 2 * piece);
}

TEST_F(SnapshotWindowTest, RepeatedRequestsDoNotEndTheSilence) {
  requested(0s);
  EXPECT_EQ(requested(1s), 4 * piece);
  EXPECT_EQ(requested(2s), 2 * piece);
  EXPECT_TRUE(window.silence(Instant(3s)) == 3s);
}

TEST_F(SnapshotWindowTest, ATinyBufferStillHoldsTheFirstWindow) {
  window = SnapshotWindow(64u << 20, {.buffered_bytes = 1, .timeout = 1s});
  EXPECT_EQ(requested(0s), 8 * piece);
}

TEST_F(SnapshotWindowTest, TinyAnswersCannotSplitItWithoutBound) {
  window = SnapshotWindow(piece + 4000, {.buffered_bytes = 1, .timeout = 1s});
  requested(0s);
  std::uint64_t offset = piece;
  for (; offset < piece + 2000 && window.next_deadline(); ++offset) {
    receive(offset, 1, 1ms);
    const std::vector<SnapshotWindow::Request> requests = window.take_requests(Instant(1ms));
    if (requests.empty() || requests.back().offset != offset + 1) break;
  }
  EXPECT_LT(offset, piece + 1100);
  EXPECT_EQ(requested(5s), piece / 2);
}

TEST_F(SnapshotWindowTest, ASenderIsNotSilentWhileNothingIsRequested) {
  window = SnapshotWindow(piece, {.buffered_bytes = 1, .timeout = 1s});
  requested(0s);
  receive(0, piece, 1ms);
  EXPECT_EQ(requested(1ms), 0u);
  EXPECT_TRUE(window.silence(Instant(1min)) == 0s);
}

TEST_F(SnapshotWindowTest, GrowsWithAPromptAnswerKeepsItsSizeWithASlowOneAndShrinksWithAQueuedOne) {
  const auto requested_after = [&](Duration queued) {
    window = SnapshotWindow(64u << 20, {.buffered_bytes = 8u << 20, .timeout = 1s});
    requested(0s);
    receive(0, piece, 0s);
    for (std::uint64_t number = 1; number < 8; ++number)
      receive(number * piece, piece, queued);
    return requested(queued);
  };
  EXPECT_EQ(requested_after(249ms), 16 * piece);
  // Once answers queue, the pieces are twice as large. The windows of 9 and 5.5 pieces are rounded up to whole ones.
  EXPECT_EQ(requested_after(250ms), 10 * piece);
  EXPECT_EQ(requested_after(500ms), 10 * piece);
  EXPECT_EQ(requested_after(501ms), 6 * piece);
}

TEST_F(SnapshotWindowTest, ALateAnswerToARequestThatWasGivenUpDoesNotRestoreTheWindow) {
  requested(0s);
  requested(1s);
  receive(7 * piece, piece, 1001ms);
  EXPECT_EQ(requested(1001ms), 0u);
}

TEST_F(SnapshotWindowTest, ProbesWithASmallWindowHoweverLargeItWas) {
  requested(0s);
  for (std::uint64_t number = 0; number < 8; ++number)
    receive(number * piece, piece, 1ms);
  EXPECT_EQ(requested(1ms), 16 * piece);
  EXPECT_EQ(requested(2s), 4 * piece);
}

TEST_F(SnapshotWindowTest, DoesNotOutgrowTheBuffer) {
  window = SnapshotWindow(64u << 20, {.buffered_bytes = 8 * piece, .timeout = 1s});
  requested(0s);
  for (std::uint64_t number = 0; number < 8; ++number) {
    receive(number * piece, piece, 1ms);
    (void)window.take_bytes(piece);
  }
  EXPECT_EQ(window.take_requests(Instant(1ms)).size(), 8u);
}

TEST_F(SnapshotWindowTest, AnAnswerThatIsFasterThanAllBeforeIsPromptAndSetsTheStandard) {
  requested(0s);
  receive(0, piece, 400ms);
  const std::vector<SnapshotWindow::Request> later = window.take_requests(Instant(400ms));
  receive(piece, 7 * piece, 400ms);  // measures nothing
  receive(later.at(0).offset, later.at(0).bytes, 410ms);
  const std::uint64_t grown = 9 * piece + later.at(0).bytes;
  EXPECT_GE(SnapshotWindow(window).take_requests(Instant(410ms)).at(0).bytes, grown / 8);
  receive(later.at(1).offset, later.at(1).bytes, 800ms);
  EXPECT_EQ(requested(800ms), grown);
}

}  // namespace
}  // namespace keel::test
