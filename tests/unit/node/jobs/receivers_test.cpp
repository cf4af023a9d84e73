#include "node/storage/receivers.hpp"

#include <array>
#include <chrono>
#include <functional>
#include <string_view>

#include <gtest/gtest.h>

namespace keel::test {
namespace {

using namespace std::chrono_literals;

// Node 2 has received the snapshot at 10, and has the log up to 20. Node 3 lags too, but has received nothing.
struct AfterTransfer {
  explicit AfterTransfer(Duration transfer = {}) {
    peers[0].id = NodeId(2);
    peers[1].id = NodeId(3);
    receivers.note_piece(NodeId(2), Index(10), facts);
    facts.now += transfer;
    receivers.note_piece(NodeId(2), Index(10), facts);
    peers[0].match = Index(20);
    peers[1].match = Index(15);
    peers[0].last_heard = peers[1].last_heard = facts.now;
  }
  Receivers::Needs needs(std::uint64_t recoverable) { return receivers.needs(Index(recoverable), facts); }

  std::array<Progress, 2> peers;
  Receivers::Facts facts{peers, Index(10), Index(100), Instant(1h), 1s};
  Receivers receivers;
};

TEST(SnapshotReceivers, HoldTheLogWhileTheyAreExpectedToCatchUp) {
  using Change = std::function<void(Progress&)>;
  const auto silent = [](Duration time) -> Change { return [time](Progress& peer) { peer.last_heard -= time; }; };
  const auto stands = [](Duration time, bool is_fit) -> Change {
    return [time, is_fit](Progress& peer) {
      peer.is_fit = is_fit;
      peer.standstill = {.match = peer.match, .since = peer.last_heard - time};
    };
  };
  const auto has = [](std::uint64_t match) -> Change { return [match](Progress& peer) { peer.match = Index(match); }; };
  struct Row {
    std::string_view name;
    Duration transfer;
    Change change;
    bool holds;
    bool is_behind;
  };
  const std::vector<Row> rows{
      {"briefly silent", 0s, silent(4s), true, true},
      {"silent", 0s, silent(5s), false, false},
      {"silent after a long transfer", 10s, silent(19s), true, true},
      {"silent for twice its transfer", 10s, silent(20s), false, false},
      {"silent for longer than any may be", 1h, silent(30s), false, false},
      {"on a slow link", 0s, stands(1min, true), true, true},
      {"loads a large snapshot", 10s, stands(19s, false), true, true},
      {"has a full or hung disk", 0s, stands(5s, false), false, false},
      {"has not installed the snapshot", 0s, has(9), false, true},
      {"has all that could be compacted", 0s, has(50), false, true},
      {"has caught up", 0s, has(100), false, false},
      {"was removed", 0s, [](Progress& peer) { peer.id = NodeId(4); }, false, false},
  };
  for (const Row& row : rows) {
    AfterTransfer after(row.transfer);
    row.change(after.peers[0]);
    EXPECT_EQ(after.receivers.is_any_behind(after.facts), row.is_behind) << row.name;
    EXPECT_EQ(after.needs(50), row.holds ? Receivers::Needs{Index(21)} : Receivers::Needs()) << row.name;
  }
}

TEST(SnapshotReceivers, ANeedMovesOnlyWithWhatCouldBeCompacted) {
  AfterTransfer after;
  EXPECT_EQ(after.needs(50).catching_up, Index(21));
  after.peers[0].match = Index(30);
  EXPECT_EQ(after.needs(50).catching_up, Index(21));
  EXPECT_EQ(after.needs(60).catching_up, Index(31));
}

TEST(SnapshotReceivers, OneWhoseLagDoublesIsFallingBehind) {
  AfterTransfer after;
  EXPECT_EQ(after.needs(50).catching_up, Index(21));
  after.facts.commit = Index(180);
  EXPECT_EQ(after.needs(60).catching_up, Index(21));
  after.facts.commit = Index(181);
  EXPECT_EQ(after.needs(70), Receivers::Needs{.falling_behind = Index(21)});
}

TEST(SnapshotReceivers, OneThatKeepsUpIsForgottenOnceItHoldsNothing) {
  AfterTransfer after;
  after.peers[0].synced_at = after.facts.now;
  for (int looks = 0; looks < 2; ++looks)
    EXPECT_EQ(after.needs(50).catching_up, Index(21));
  after.peers[0].match = Index(90);
  EXPECT_EQ(after.needs(50), Receivers::Needs());
  after.facts.now += 2s;
  EXPECT_EQ(after.needs(95), Receivers::Needs());
}

}  // namespace
}  // namespace keel::test
