// Bugs that only appear after thousands of operations in one term, and waits that are longer than necessary.
#include <gtest/gtest.h>

#include "group.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t many = 70'000;  // does not fit in 16 bits

// A leader of three nodes in term 2, whose term-start entry has index 2. Without events, which would only use memory.
Lone lasting_leader(const std::function<void(RaftOptions&)>& adjust = {}) {
  Lone node({}, {Term(1), nobody}, [&](RaftOptions& options) {
    options.events = 0;
    if (adjust) adjust(options);
  });
  node.lead();
  node.receive(2, 2, AppendReply{.accepted = true, .index = Index(2), .hint = {}});
  return node;
}

// Each read gets its own heartbeat round and waits for the replies to it.
TEST(LongTerm, ConfirmsReadsAfterThousandsOfRounds) {  // hazard: H34
  Lone node = lasting_leader();
  for (std::uint64_t i = 1; i <= many; ++i) {
    ASSERT_TRUE(node.raft->read(ReadId(i)));
    const auto left = node.turn();
    ASSERT_FALSE(left.empty()) << i;
    ASSERT_EQ(node.reads.size(), i - 1) << "confirmed by an earlier reply";
    node.receive(2, 2, HeartbeatReply{.round = std::get<Heartbeat>(left.front().body).round});
    ASSERT_EQ(node.reads.size(), i);
  }
}

TEST(LongTerm, AnswersFollowerReadsAfterThousandsOfRequests) {
  Lone node({}, {Term(2), nobody}, [](RaftOptions& options) { options.events = 0; });
  node.receive(2, 2, Heartbeat{.commit = {}, .round = 1});
  for (std::uint64_t i = 1; i <= many; ++i) {
    ASSERT_TRUE(node.raft->read(ReadId(i)));
    const auto question = only<ReadIndexRequest>(node.turn());
    node.receive(2, 2, ReadIndexReply{.context = question.context, .confirmed = true, .index = Index(1)});
    ASSERT_EQ(node.reads.size(), i);
  }
}

// Once an entry is committed, all the bytes it counted for are released.
TEST(LongTerm, ReplicatesAfterThousandsOfEntries) {  // hazard: H52
  Lone node = lasting_leader([](RaftOptions& options) {
    options.max_uncommitted_bytes = options.max_inflight_bytes = 10'000;
    options.max_inflight_messages = 4;
    options.log_cache_bytes = 1000;
  });
  for (std::uint64_t i = 3; i <= 20'000; ++i) {
    const auto position = node.propose("x");
    ASSERT_TRUE(position) << i << ": " << position.error().message;
    const auto left = all<AppendRequest>(node.turn());
    ASSERT_FALSE(left.empty()) << i;
    for (const std::uint64_t peer : {2, 3})
      node.receive(peer, 2, AppendReply{.accepted = true, .index = Index(i), .hint = {}});
    ASSERT_EQ(node.raft->commit(), Index(i));
  }
  EXPECT_LT(node.raft->log().cache_bytes(), 11'000u);
}

// hazard: H53  A heartbeat is answered as soon as the term is durable, however many entries are being written.
TEST(NoLaterThanItMust, HeartbeatReplyWaitsForTermButNotForEntries) {
  Lone node({}, {Term(2), nobody});
  const auto receive = [&](MessageBody body) -> Output& {
    node.raft->receive({.group = {}, .from = NodeId(2), .to = NodeId(1), .term = Term(3), .body = std::move(body)});
    node.raft->take_output(node.out);
    return node.out;
  };
  const WriteId term = receive(Heartbeat{.commit = {}, .round = 1}).write->id;
  const WriteId entry = receive(AppendRequest{Lone::at(1, 1), {}, {Lone::entry(2, 3)}}).write->id;
  ASSERT_GT(entry, term);
  const Output& waits = receive(Heartbeat{.commit = {}, .round = 2});
  ASSERT_EQ(waits.send_after_write.size(), 1u);
  EXPECT_EQ(waits.send_after_write.front().after, term);
  node.raft->written(term);
  EXPECT_EQ(receive(Heartbeat{.commit = {}, .round = 3}).send.size(), 1u);
}

// A read needs what was committed when it was requested, not entries that are committed later.
TEST(NoLaterThanItMust, ReadDoesNotWaitForUncommittedEntries) {
  Lone node = lasting_leader();
  ASSERT_TRUE(node.propose("not committed yet"));
  node.turn();
  ASSERT_TRUE(node.raft->read(ReadId(1)));
  const auto left = all<Heartbeat>(node.turn());
  ASSERT_FALSE(left.empty());
  node.receive(2, 2, HeartbeatReply{.round = left.front().round});
  ASSERT_EQ(node.reads.size(), 1u);
  EXPECT_EQ(node.reads[0].index, Index(2));
}

// scenario: E-02  The first message after a commit announces it: an eager notice, or else the next heartbeat.
TEST(NoLaterThanItMust, FollowerLearnsCommitFromNextMessage) {
  for (const bool eager : {true, false}) {
    SCOPED_TRACE(eager ? "eager" : "with heartbeats");
    Lone node = lasting_leader([&](RaftOptions& options) { options.eager_commit = eager; });
    node.fire(Timer::heartbeat);
    ASSERT_TRUE(node.propose("x"));
    node.turn();
    auto left = node.receive(2, 2, AppendReply{.accepted = true, .index = Index(3), .hint = {}});
    ASSERT_EQ(node.raft->commit(), Index(3));
    if (!eager) left = node.fire(Timer::heartbeat);
    const auto to_peer = std::ranges::find(left, NodeId(2), &Message::to);
    ASSERT_NE(to_peer, left.end());
    EXPECT_EQ(std::get<Heartbeat>(to_peer->body).commit, Index(3));
  }
}

}  // namespace
}  // namespace keel::test
