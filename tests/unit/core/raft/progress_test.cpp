#include "keel/raft/progress.hpp"

#include <gtest/gtest.h>

#include "lone.hpp"

namespace keel::test {
namespace {

// A log with one entry for each of `terms`, after `base`.
Log log_with(const std::vector<std::uint64_t>& terms, LogPosition base = {}) {
  Recovered recovered;
  recovered.base.position = base;
  recovered.last = base.index;
  Log log(recovered);
  for (const std::uint64_t term : terms)
    log.append(Lone::entry(log.last().index.next().value(), term, "x"));
  return log;
}

// A peer that is probed, starting with the entry `next`.
Progress probed(std::uint64_t next) {
  Progress peer;
  peer.become_probe(Index(next));
  return peer;
}

AppendReply refusal(std::uint64_t index, LogPosition hint) { return {.index = Index(index), .hint = hint}; }

Entries entries(std::uint64_t first, std::uint64_t last) {
  Entries some;
  for (std::uint64_t index = first; index <= last; ++index)
    some.push_back(Lone::entry(index, 1, "x"));
  return some;
}

// hazard: H6  The example at AppendReply.
TEST(Progress, FollowsHintsToLastCommonEntry) {
  const Log leader = log_with({1, 1, 1, 4, 4, 4});
  const Log follower = log_with({1, 1, 2, 2, 2, 2});
  Progress peer = probed(7);
  std::vector<Index> probes;
  while (true) {
    const Index previous = peer.next.previous();
    const Term term = leader.term_at(previous).value();
    probes.push_back(previous);
    if (follower.has({term, previous})) break;
    peer.on_sent({});
    ASSERT_TRUE(peer.on_refused(refusal(previous.value(), follower.last_not_above(previous, term)), leader));
  }
  EXPECT_EQ(probes, (std::vector{Index(6), Index(3), Index(2)}));
}

TEST(Progress, ProbesOneAppendAtATime) {
  const RaftOptions options{.seed = 0};
  Progress peer;
  EXPECT_TRUE(peer.can_send(options));
  EXPECT_FALSE(peer.needs_reminder());
  peer.on_sent(entries(1, 2));
  EXPECT_FALSE(peer.can_send(options));
  EXPECT_TRUE(peer.needs_reminder());
  EXPECT_EQ(peer.next, Index(1)) << "the entries may be refused";

  ASSERT_TRUE(peer.on_accepted(Index(2)));
  EXPECT_EQ(peer.state, ReplicationState::pipeline);
  EXPECT_EQ(peer.match, Index(2));
  EXPECT_EQ(peer.next, Index(3));
  EXPECT_TRUE(peer.can_send(options));
}

TEST(Progress, RemindsAPeerWhoseLateReplyHasEndedTheSnapshotState) {
  Progress peer;
  peer.become_snapshot(Index(7));
  ASSERT_TRUE(peer.on_accepted(Index(5)));
  peer.acked_since_heartbeat = false;
  EXPECT_TRUE(peer.needs_reminder());
  ASSERT_TRUE(peer.on_accepted(Index(6)));
  peer.acked_since_heartbeat = false;
  EXPECT_FALSE(peer.needs_reminder());
}

TEST(Progress, PipelineIsLimitedByWindow) {
  RaftOptions options{.seed = 0};
  options.max_inflight_messages = 2;
  Progress peer;
  peer.become_pipeline();
  peer.on_sent(entries(1, 3));
  EXPECT_TRUE(peer.can_send(options));
  peer.on_sent(entries(4, 4));
  EXPECT_FALSE(peer.can_send(options));
  EXPECT_EQ(peer.next, Index(5));

  ASSERT_TRUE(peer.on_accepted(Index(3)));
  EXPECT_TRUE(peer.can_send(options));
  EXPECT_EQ(peer.inflight.size(), 1u);
  options.max_inflight_bytes = peer.inflight_bytes;
  EXPECT_FALSE(peer.can_send(options));
}

// hazard: H6
TEST(Progress, IgnoresOutdatedReplies) {
  const Log log = log_with({1, 1, 1, 1, 1});
  Progress peer = probed(6);
  ASSERT_TRUE(peer.on_accepted(Index(4)));
  const Progress before = peer;
  EXPECT_FALSE(peer.on_accepted(Index(3)));
  EXPECT_FALSE(peer.on_refused(refusal(4, {}), log));
  EXPECT_EQ(peer, before);

  peer.become_probe(Index(5));
  EXPECT_FALSE(peer.on_refused(refusal(5, {}), log)) << "the current probe asks for entry 4";
}

// hazard: H11
TEST(Progress, ConflictBeforeBaseNeedsSnapshot) {
  const Log log = log_with({3, 3}, {Term(2), Index(10)});
  Progress peer = probed(13);
  ASSERT_TRUE(peer.on_refused(refusal(12, {Term(1), Index(4)}), log));
  EXPECT_EQ(peer.next, log.base().index) << "compacted, so that the peer gets a snapshot";

  peer.become_snapshot(Index(11));
  EXPECT_FALSE(peer.can_send(RaftOptions{.seed = 0}));
  EXPECT_TRUE(peer.needs_reminder());
  ASSERT_TRUE(peer.on_accepted(Index(10)));
  EXPECT_EQ(peer.state, ReplicationState::pipeline);
}

TEST(Progress, LostEntriesNoLongerCount) {
  const Log log = log_with({1, 1, 1});
  Progress peer;
  ASSERT_TRUE(peer.on_accepted(Index(3)));
  const AppendReply lost{.lost = true, .index = Index(3), .hint = {Term(1), Index(1)}};
  ASSERT_TRUE(peer.on_lost(lost, log));
  EXPECT_EQ(peer.match, Index(0));
  EXPECT_EQ(peer.next, Index(2));
  EXPECT_FALSE(peer.on_lost(lost, log)) << "a duplicate";
}

}  // namespace
}  // namespace keel::test
