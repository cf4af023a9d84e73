#include "job_test.hpp"

namespace keel::test {
namespace {

class SnapshotRequestsTest : public JobTest {
 protected:
  void add(std::uint64_t peer, std::uint64_t offset, std::uint64_t checksum = 1, std::uint32_t max_bytes = 10) {
    requests.add(NodeId(peer), {{{}, checksum}, offset, max_bytes});
  }
  // In the order of their answers.
  Numbers offsets() {
    Numbers all;
    while (const auto due = requests.take({}, 0)) {
      all.push_back(due->request.offset);
      requests.answered(due->peer);
    }
    return all;
  }
  std::uint32_t granted(std::uint64_t bytes_per_second) {
    add(2, 0, 1, 5u << 20);
    requests.answered(NodeId(2));
    executor.advance(1h);
    return requests.take(now(), bytes_per_second).value().request.max_bytes;
  }

  SnapshotRequests requests;
};

TEST_F(SnapshotRequestsTest, PeersTakeTurns) {
  for (const std::uint64_t offset : {20, 21, 30, 31, 40, 41})
    add(offset / 10, offset);
  EXPECT_EQ(offsets(), (Numbers{20, 30, 40, 21, 31, 41}));
}

TEST_F(SnapshotRequestsTest, ARepeatedRequestReplacesTheWaitingOne) {
  for (const std::uint64_t offset : {0, 1, 0})
    add(2, offset);
  EXPECT_EQ(offsets(), (Numbers{1, 0}));
}

TEST_F(SnapshotRequestsTest, ARequestForAnotherSnapshotReplacesAllOfThatPeer) {
  add(2, 0);
  add(2, 1, 2);
  EXPECT_EQ(offsets(), Numbers{1});
}

TEST_F(SnapshotRequestsTest, AFullQueueDropsFurtherRequests) {
  for (std::uint64_t offset = 0; offset <= SnapshotRequests::max_per_peer; ++offset)
    add(2, offset);
  const Numbers all = offsets();
  EXPECT_EQ(all.size(), SnapshotRequests::max_per_peer);
  EXPECT_EQ(all.front(), 0u);
}

TEST_F(SnapshotRequestsTest, APieceIsNeitherHugeNorTiny) {
  EXPECT_EQ(granted(0), SnapshotWindow::most_piece);
  EXPECT_EQ(granted(800'000), 100'000u);
  EXPECT_EQ(granted(8), SnapshotWindow::least_piece);
}

}  // namespace
}  // namespace keel::test
