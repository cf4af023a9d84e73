#include <limits>

#include <gtest/gtest.h>

#include "group.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

const PeerStatus& peer(const RaftStatus& status, std::uint64_t id) {
  return *std::ranges::find(status.peers, NodeId(id), &PeerStatus::id);
}
AppendReply lacks(std::uint64_t index, LogPosition hint) {
  return {.accepted = false, .index = Index(index), .hint = hint};
}

// A leader whose log starts after a snapshot of entries up to index 10, term 1, and has no other entries yet.
Lone compacted_leader(const std::function<void(RaftOptions&)>& adjust = {}) {
  Lone node({1, 1, 1, 1, 1, 1, 1, 1, 1}, {Term(1), nobody}, adjust);
  node.disk.compact(Index(10));
  node.start();
  node.lead();
  return node;
}

// Hundreds of commands without a reply: the appends in flight stay within the window.
TEST(Flow, WindowLimitsMessages) {
  Group group(3, [](RaftOptions& o) {
    o.max_inflight_messages = 4;
    o.max_append_entries = 2;
  });
  group.elect(1);
  for (int i = 0; i < 300; ++i)
    ASSERT_TRUE(group.propose(1, "x"));
  for (std::uint64_t to : {2, 3})
    EXPECT_EQ(group.under_way(of<AppendRequest>(1, to)), 4u);
  group.settle();
  EXPECT_EQ(group.raft(3).commit(), Index(302));
}

TEST(Flow, WindowLimitsBytes) {
  Group group(3, [](RaftOptions& o) {
    o.max_inflight_bytes = 1000;
    o.max_append_bytes = 300;
  });
  group.elect(1);
  for (int i = 0; i < 100; ++i)
    ASSERT_TRUE(group.propose(1, std::string(100, 'x')));
  std::size_t bytes = 0;
  for (const Message& message : group.network) {
    if (message.to != NodeId(2)) continue;
    for (const Entry& entry : std::get<AppendRequest>(message.body).entries)
      bytes += Log::cost(entry);
  }
  EXPECT_LT(bytes, 1000u + 300u) << "the last message may exceed the window";
  EXPECT_GE(bytes, 1000u);
  group.settle();
  EXPECT_EQ(group.raft(3).commit(), Index(102));
}

// An entry larger than the limits for messages and for the window is still sent, on its own.
TEST(Flow, OneEntryAlwaysFits) {
  Group group(3, [](RaftOptions& o) {
    o.max_append_bytes = 10;
    o.max_inflight_bytes = 10;
  });
  group.elect(1);
  for (int i = 0; i < 5; ++i)
    ASSERT_TRUE(group.propose(1, std::string(1000, 'x')));
  group.settle([](const Message& m) {
    EXPECT_LE(is<AppendRequest>(m) ? std::get<AppendRequest>(m.body).entries.size() : 0, 1u);
    return false;
  });
  EXPECT_EQ(group.raft(2).commit(), Index(7));
}

// hazard: H10  scenario: X-05
TEST(Flow, RecoversAfterLosingAllAppendsInFlight) {
  Group group(3, [](RaftOptions& o) {
    o.max_inflight_messages = 3;
    o.max_append_entries = 1;
  });
  group.elect(1);
  for (int i = 0; i < 10; ++i)
    ASSERT_TRUE(group.propose(1, "x"));
  group.lose();
  group.run(1s);
  for (std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(group.raft(id).commit(), Index(12)) << id;
}

// hazard: H10  Only the replies are lost: the peer has everything, and the window must open again.
TEST(Flow, RecoversAfterLosingAllReplies) {
  Group group(3, [](RaftOptions& o) {
    o.max_inflight_messages = 3;
    o.max_append_entries = 1;
  });
  group.elect(1);
  for (int i = 0; i < 10; ++i)
    ASSERT_TRUE(group.propose(1, "x"));
  group.settle(of<AppendReply>());
  group.run(1s);
  for (std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(group.raft(id).commit(), Index(12)) << id;
}

// hazard: H10  scenario: C-19
TEST(Flow, UpToDatePeerLeavesProbe) {
  Group group(3);
  group.fire(1, Timer::election);
  group.settle(of<AppendReply>());  // the replies to the probes
  group.run(500ms);
  for (std::uint64_t id : {2, 3})
    EXPECT_EQ(peer(group.raft(1).status(), id).state, ReplicationState::pipeline);
}

// hazard: H56  Appends in the window are reordered: one that arrives after a gap is refused, and replication restarts
// there.
TEST(Flow, ReorderedAppendsAreRepaired) {
  Group group(3, [](RaftOptions& o) { o.max_append_entries = 1; });
  group.elect(1);
  for (int i = 0; i < 8; ++i)
    ASSERT_TRUE(group.propose(1, std::to_string(i)));
  std::ranges::reverse(group.network);
  group.settle();
  group.run(500ms);
  for (std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(group.raft(id).commit(), Index(10)) << id;
  EXPECT_EQ(group.node(2).disk.entries, group.node(1).disk.entries);
}

// A dead peer costs one probe and one heartbeat per interval, however much is proposed.
TEST(Flow, DeadPeerGetsOneProbePerHeartbeat) {
  Group group(3);
  group.elect(1);
  group.crash(3);
  group.raft(1).unreachable(NodeId(3));
  group.pump(NodeId(1));
  std::size_t sent = 0;
  const auto count = [&](const Message& m) {
    sent += m.to == NodeId(3) && is<AppendRequest>(m) ? 1 : 0;
    return m.to == NodeId(3);
  };
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(group.propose(1, "x"));
    group.run(20ms, count);
  }
  EXPECT_LE(sent, 11u) << "in ten heartbeat intervals";
  EXPECT_EQ(group.raft(1).commit(), Index(52)) << "and does not slow down the others";
}

// hazard: H10  A peer that receives but does not reply, because of a slow disk or a broken link, gets its entries once,
// and afterwards only probes without entries. If the entries were lost, one round trip shows it.
TEST(Flow, SilentPeerGetsEntriesOnce) {
  Lone node({}, {Term(1), nobody});
  std::size_t entries = 0;
  std::size_t questions = 0;
  const auto count = [&](const std::vector<Message>& left) {
    for (const Message& message : left) {
      if (message.to != NodeId(3) || !is<AppendRequest>(message)) continue;
      ++questions;
      entries += std::get<AppendRequest>(message.body).entries.size();
    }
  };
  count(node.lead());
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(node.propose("x"));
    count(node.turn());
  }
  for (int i = 0; i < 40; ++i)
    count(node.fire(Timer::heartbeat));
  EXPECT_EQ(entries, 1u) << "the term-start entry, with the first probe";
  EXPECT_EQ(questions, 41u);
  EXPECT_EQ(only<AppendRequest>(node.receive(3, 2, holds(1))).entries.size(), 4u);
}

// After the transport lost its queue, sending restarts from the match index.
TEST(Flow, UnreachablePeerIsProbedFromMatchIndex) {
  Lone node({}, {Term(1), nobody});
  node.lead();
  node.receive(2, 2, holds(2));
  for (int i = 0; i < 3; ++i)
    ASSERT_TRUE(node.propose("x"));
  node.turn();
  node.raft->unreachable(NodeId(2));
  EXPECT_TRUE(all<AppendRequest>(node.turn()).empty()) << "not before the next heartbeat";
  EXPECT_EQ(peer(node.raft->status(), 2).state, ReplicationState::probe);
  std::vector<AppendRequest> probes;
  for (const Message& message : node.fire(Timer::heartbeat)) {
    if (message.to == NodeId(2) && is<AppendRequest>(message)) probes.push_back(std::get<AppendRequest>(message.body));
  }
  ASSERT_EQ(probes.size(), 1u);
  EXPECT_EQ(probes[0].previous, Lone::at(2, 2));
  EXPECT_TRUE(probes[0].entries.empty()) << "a silent peer gets no entries";
  EXPECT_EQ(only<AppendRequest>(node.receive(2, 2, holds(2))).entries.size(), 3u);
  node.raft->unreachable(NodeId(9));  // an unknown node
  EXPECT_TRUE(node.turn().empty());
}

// hazard: H11  The log is empty after the snapshot and nothing is proposed: an empty peer must still get the snapshot,
// once.
TEST(Flow, PeerBehindBaseGetsSnapshot) {
  Lone node = compacted_leader();
  EXPECT_TRUE(node.receive(2, 2, lacks(10, Lone::at(1, 1))).empty());
  EXPECT_EQ(node.wants_snapshot, (std::vector{NodeId(2)}));
  EXPECT_EQ(peer(node.raft->status(), 2).state, ReplicationState::snapshot);
  node.receive(2, 2, lacks(10, Lone::at(1, 1)));
  EXPECT_EQ(node.wants_snapshot.size(), 1u) << "a repeated refusal must not request a second snapshot";
}

// hazard: H11  A peer with a different entry at our base also gets the snapshot, after one probe there.
TEST(Flow, PeerThatDiffersAtBaseGetsSnapshot) {
  Lone node({1, 1, 3, 3}, {Term(3), nobody});
  node.disk.compact(Index(4));
  node.start();
  node.lead();  // its log: base 4@3, 5@3, 6@4
  const auto probe = only<AppendRequest>(node.receive(2, 4, lacks(5, Lone::at(4, 2))));
  EXPECT_EQ(probe.previous, Lone::at(4, 3));
  EXPECT_TRUE(node.receive(2, 4, lacks(4, Lone::at(4, 2))).empty());
  EXPECT_EQ(node.wants_snapshot, (std::vector{NodeId(2)}));
}

// hazard: H48  However the snapshot was transferred, the next heartbeat detects that it is installed, and appends
// continue.
TEST(Flow, DetectsInstalledSnapshot) {
  Lone node = compacted_leader();
  node.receive(2, 2, lacks(10, Lone::at(1, 1)));
  const auto asks = [&] {
    std::vector<AppendRequest> asked;
    for (const Message& message : node.fire(Timer::heartbeat)) {
      if (message.to == NodeId(2) && is<AppendRequest>(message)) asked.push_back(std::get<AppendRequest>(message.body));
    }
    return asked;
  };
  const auto first = asks();
  ASSERT_EQ(first.size(), 1u);
  EXPECT_EQ(first[0].previous, Lone::at(10, 1));
  EXPECT_TRUE(first[0].entries.empty());
  node.receive(2, 2, lacks(10, Lone::at(1, 1)));  // not yet
  EXPECT_EQ(peer(node.raft->status(), 2).state, ReplicationState::snapshot);
  asks();
  const auto next = only<AppendRequest>(node.receive(2, 2, holds(10)));
  EXPECT_EQ(peer(node.raft->status(), 2).state, ReplicationState::pipeline);
  EXPECT_EQ(next.entries.size(), 1u);
}

// Entries that are no longer in memory are fetched, one request at a time per peer, and sent in messages of limited
// size.
// scenario: C-13
TEST(Flow, LaggingPeerCatchesUpFromStore) {
  Group group(3, [](RaftOptions& o) {
    o.log_cache_bytes = 0;
    o.max_append_entries = 7;
    o.max_append_bytes = 500;
  });
  group.elect(1);
  group.crash(3);
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(group.propose(1, std::string(20, 'x')));
    group.settle();
  }
  group.restart(3);
  group.run(200ms);
  std::size_t fetches = 0;
  while (!group.node(1).fetches.empty()) {
    ASSERT_EQ(group.node(1).fetches.size(), 1u);
    EXPECT_EQ(group.node(1).fetches[0].peer, NodeId(3));
    ++fetches;
    group.finish_fetch(1);
    group.settle();
  }
  EXPECT_EQ(group.raft(3).commit(), Index(102));
  EXPECT_GE(fetches, 100u / 7u);
}

class Fetching : public testing::Test {
 protected:
  // Node 2 lacks entries 2 to 4, which a restarted leader only has in its store.
  Fetching() : node({1, 1, 1}, {Term(1), nobody}) {
    node.lead();
    node.receive(2, 2, lacks(4, Lone::at(1, 1)));
    node.receive(2, 2, holds(1));
  }
  [[nodiscard]] std::vector<Entry> stored(std::uint64_t first, std::uint64_t last) const {
    std::vector<Entry> found;
    for (; first <= last; ++first)
      found.push_back(*node.disk.find(Index(first)));
    return found;
  }
  [[nodiscard]] PeerStatus lagging() const { return peer(node.raft->status(), 2); }

  Lone node;
};

TEST_F(Fetching, RequestsDurableEntriesThatAreNotInMemory) {
  ASSERT_EQ(node.fetches.size(), 1u);
  const Fetch& fetch = node.fetches[0];
  EXPECT_EQ(fetch.peer, NodeId(2));
  EXPECT_EQ(fetch.term, Term(2));
  EXPECT_EQ(fetch.range, (IndexRange{Index(2), Index(4)}));
  EXPECT_EQ(fetch.max_bytes, node.options.max_append_bytes);
  ASSERT_TRUE(node.propose("more"));
  node.turn();
  EXPECT_EQ(node.fetches.size(), 1u) << "one at a time";
}

// Stores limit the size of payloads; Raft also counts the overhead per entry, so that empty entries are limited too.
TEST(Flow, FetchLimitsEntriesAndCost) {
  const auto lagging = [](const std::function<void(RaftOptions&)>& adjust) {
    Lone node({1, 1, 1}, {Term(1), nobody}, adjust);
    node.lead();
    node.receive(2, 2, lacks(4, Lone::at(1, 1)));
    node.receive(2, 2, holds(1));
    return node;
  };
  const Lone few = lagging([](RaftOptions& o) { o.max_append_entries = 2; });
  ASSERT_EQ(few.fetches.size(), 1u);
  EXPECT_EQ(few.fetches[0].range, (IndexRange{Index(2), Index(3)}));

  const Lone all_of_them =
      lagging([](RaftOptions& o) { o.max_append_entries = std::numeric_limits<std::size_t>::max(); });
  ASSERT_EQ(all_of_them.fetches.size(), 1u);
  EXPECT_EQ(all_of_them.fetches[0].range, (IndexRange{Index(2), Index(4)}));

  Lone small = lagging([](RaftOptions& o) { o.max_append_bytes = 2 * Log::entry_overhead; });
  ASSERT_EQ(small.fetches.size(), 1u);
  small.raft->fetched(small.fetches[0],
                      {*small.disk.find(Index(2)), *small.disk.find(Index(3)), *small.disk.find(Index(4))});
  EXPECT_EQ(only<AppendRequest>(small.turn()).entries.size(), 2u);
  ASSERT_EQ(small.fetches.size(), 2u);
  EXPECT_EQ(small.fetches[1].range, (IndexRange{Index(4), Index(4)}));
}

TEST_F(Fetching, SendsFetchedEntriesAndContinuesFromMemory) {
  node.raft->fetched(node.fetches[0], stored(2, 4));
  const auto sent = all<AppendRequest>(node.turn());
  ASSERT_EQ(sent.size(), 2u);
  EXPECT_EQ(sent[0].entries, stored(2, 4));
  EXPECT_EQ(sent[1].previous, Lone::at(4, 1));
  EXPECT_EQ(sent[1].entries.size(), 1u) << "the term-start entry, from memory";
}

TEST_F(Fetching, RequestsRestAfterPartialResult) {
  node.raft->fetched(node.fetches[0], stored(2, 2));
  EXPECT_EQ(all<AppendRequest>(node.turn()).size(), 1u);
  ASSERT_EQ(node.fetches.size(), 2u);
  EXPECT_EQ(node.fetches[1].range, (IndexRange{Index(3), Index(4)}));
}

// Results of an outdated request: a different request, term or role.
TEST_F(Fetching, IgnoresOutdatedResults) {
  const Fetch old = node.fetches[0];
  node.raft->fetched(old, stored(2, 2));
  node.turn();
  const Index next = lagging().next;
  node.raft->fetched(old, stored(2, 2));
  node.raft->fetch_failed(old, {ErrorCode::compacted, ""});
  EXPECT_TRUE(node.turn().empty());
  EXPECT_EQ(lagging().next, next);
  EXPECT_TRUE(node.wants_snapshot.empty());
  node.receive(3, 9, Heartbeat{.commit = {}});
  node.raft->fetched(node.fetches[1], stored(3, 4));
  node.raft->fetch_failed(node.fetches[1], {ErrorCode::io, ""});
  EXPECT_TRUE(node.turn().empty());
}

// hazard: H49
TEST_F(Fetching, ReadErrorPausesUntilNextHeartbeat) {
  node.raft->fetch_failed(node.fetches[0], {ErrorCode::io, "segment 7"});
  EXPECT_TRUE(node.turn().empty());
  ASSERT_EQ(node.count<FetchFailed>(), 1u) << "and is reported";
  EXPECT_EQ(describe(node.events.back()), "PeerStateChanged node 2 probe");
  EXPECT_EQ(describe(node.events[node.events.size() - 2]), "FetchFailed 2..4 for node 2: io, segment 7");
  EXPECT_EQ(lagging().state, ReplicationState::probe);
  EXPECT_EQ(lagging().next, Index(2));
  node.fire(Timer::heartbeat);
  node.receive(2, 2, holds(1));
  EXPECT_EQ(node.fetches.size(), 2u);
}

// hazard: H49  If the store returns wrong entries or none, they are not sent, and the request is not repeated at once.
TEST_F(Fetching, DoesNotSendEntriesThatLogDoesNotHave) {
  auto other_term = stored(2, 4);
  other_term[1].term = Term(2);
  auto gap = stored(2, 4);
  gap.erase(gap.begin() + 1);
  for (const auto& wrong : {other_term, gap, stored(3, 4), std::vector<Entry>{}}) {
    const std::size_t asked = node.fetches.size();
    node.raft->fetched(node.fetches.back(), wrong);
    EXPECT_TRUE(node.turn().empty());
    EXPECT_EQ(node.count<FetchFailed>(), asked) << "once per attempt";
    EXPECT_EQ(node.fetches.size(), asked);
    node.fire(Timer::heartbeat);
    node.receive(2, 2, holds(1));
    ASSERT_EQ(node.fetches.size(), asked + 1);
  }
}

// hazard: H11
TEST_F(Fetching, CompactedEntriesNeedSnapshot) {
  node.raft->fetch_failed(node.fetches[0], {ErrorCode::compacted, ""});
  node.turn();
  EXPECT_EQ(node.count<FetchFailed>(), 0u) << "this is not an error";
  EXPECT_EQ(node.wants_snapshot, (std::vector{NodeId(2)}));
  EXPECT_EQ(lagging().state, ReplicationState::snapshot);
}

TEST_F(Fetching, EntriesThatWereCompactedMeanwhileAreNoDamage) {
  const std::vector<Entry> read = stored(2, 4);
  node.receive(2, 2, holds(5));
  node.raft->compact(node.raft->base_at(Index(5)));
  node.turn();
  node.raft->fetched(node.fetches[0], read);
  ASSERT_TRUE(node.propose("more"));
  EXPECT_GT(std::ranges::count(node.turn(), NodeId(2), &Message::to), 0);
  EXPECT_EQ(node.count<FetchFailed>(), 0u);
}

TEST_F(Fetching, UnreachablePeerAbandonsFetch) {
  node.raft->unreachable(NodeId(2));
  node.raft->fetched(node.fetches[0], stored(2, 4));
  EXPECT_TRUE(all<AppendRequest>(node.turn()).empty());
  EXPECT_EQ(lagging().next, Index(2));
}

// Memory is limited, but entries that are not yet committed and durable are never dropped.
TEST(Flow, CacheSizeIsLimited) {
  Group group(3, [](RaftOptions& o) { o.log_cache_bytes = 1000; });
  group.elect(1);
  group.node(1).instant_disk = false;
  for (int i = 0; i < 50; ++i)
    ASSERT_TRUE(group.propose(1, std::string(100, 'x')));
  EXPECT_GT(group.raft(1).log().cache_bytes(), 8000u);
  group.settle();
  group.finish_writes(std::uint64_t{1});
  group.settle();
  for (std::uint64_t id : {1, 2, 3})
    EXPECT_LE(group.raft(id).log().cache_bytes(), 1000u) << id;
}

}  // namespace
}  // namespace keel::test
