// Raft::skip_empty_output may drop only what `take_output` would not have used.
#include <array>
#include <deque>

#include <gtest/gtest.h>

#include "keel/raft/random.hpp"
#include "lone.hpp"

namespace keel::test {
namespace {

// Gives one random input to node 1, whose peers answer what it might have sent.
void give_random_input(Lone& node, std::deque<WriteId>& unwritten, Random& random, bool leads) {
  Raft& raft = *node.raft;
  const auto receive = [&](std::uint64_t from, MessageBody body) {
    raft.receive({.group = {}, .from = NodeId(from), .to = NodeId(1), .term = raft.term(), .body = std::move(body)});
  };
  const LogPosition last = raft.log().last();
  const std::uint64_t choice = random.next() % 12;
  if (choice < 4 && !unwritten.empty()) {
    raft.written(unwritten.front());
    unwritten.pop_front();
  } else if (choice == 4) {
    raft.advance(node.now += std::chrono::milliseconds(20));
  } else if (choice == 5) {
    (void)raft.read(ReadId(1 + random.next() % 1'000'000));
  } else if (!leads) {
    const Index commit = last.index - (random.next() % 2);
    receive(2, choice < 9 ? AppendRequest{last, commit, {Lone::entry(last.index.value() + 1, raft.term().value())}}
                          : AppendRequest{last, commit, {}});
  } else if (choice == 6) {
    raft.defer_commit_notices(random.next() % 2 == 0);
  } else if (choice == 7) {
    (void)node.propose("a");
  } else {
    receive(2 + (random.next() % 2), holds(last.index.value()));
    const auto* leader = std::get_if<Leader>(&raft.role_state());
    if (leader != nullptr && choice == 8) receive(2, HeartbeatReply{.round = leader->round});
  }
}

TEST(EmptyOutput, IsSkippedOnlyIfTakingItWouldChangeNothing) {
  std::array<int, 2> skipped{};
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    const bool leads = seed % 2 == 1;
    Lone node({}, HardState{Term(1), nobody});
    if (leads) node.lead();
    Random random(seed);
    std::deque<WriteId> unwritten;
    for (int step = 0; step < 100; ++step) {
      give_random_input(node, unwritten, random, leads);
      Raft skipping = *node.raft;
      node.raft->take_output(node.out);
      if (skipping.skip_empty_output()) {
        ++skipped.at(seed % 2);
        ASSERT_TRUE(node.out.empty()) << seed << " " << step;
        ASSERT_TRUE(skipping == *node.raft) << seed << " " << step;
        ASSERT_FALSE(skipping.has_output());
      }
      if (node.out.write) unwritten.push_back(node.out.write->id);
      if (!node.out.apply.empty()) node.raft->applied(node.out.apply.last);
    }
  }
  EXPECT_GT(skipped[0], 10);
  EXPECT_GT(skipped[1], 100);
}

}  // namespace
}  // namespace keel::test
