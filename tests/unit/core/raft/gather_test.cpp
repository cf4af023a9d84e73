// RaftOptions::max_append_delay: commands that wait for the leader's disk are sent together.
#include <gtest/gtest.h>

#include "lone.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

// A leader that has sent entry 3 and is still writing it.
class Gathering : public testing::Test {
 protected:
  using Sizes = std::vector<std::size_t>;

  void SetUp() override {
    node_.lead();
    node_.receive(2, 2, holds(2));
    node_.receive(3, 2, holds(2));
    ASSERT_EQ(propose(), Sizes{1}) << "with an idle disk nothing waits";
    first_write_ = node_.out.write->id;
  }

  // The number of entries in each append to node 2. No write becomes durable.
  Sizes sent() {
    Sizes sizes;
    if (!raft().has_output()) return sizes;
    raft().take_output(node_.out);
    for (const Message& message : node_.out.send) {
      const auto* append = std::get_if<AppendRequest>(&message.body);
      if (append != nullptr && message.to == NodeId(2)) sizes.push_back(append->entries.size());
    }
    return sizes;
  }
  Sizes propose(std::size_t bytes = 1) {
    EXPECT_TRUE(node_.propose(std::string(bytes, 'x')));
    return sent();
  }
  void receive(std::uint64_t from, AppendReply reply) {
    raft().receive({.group = {}, .from = NodeId(from), .to = NodeId(1), .term = Term(2), .body = reply});
  }
  Raft& raft() { return *node_.raft; }

  Lone node_{{}, {Term(1), nobody}, [](RaftOptions& options) { options.max_append_delay = 2ms; }};
  WriteId first_write_;
};

TEST_F(Gathering, EndsWithTheLeadersWrite) {
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(propose(), Sizes{});
    EXPECT_TRUE(node_.out.write) << "only messages wait";
  }
  raft().written(first_write_);
  EXPECT_EQ(sent(), Sizes{3});
}

TEST_F(Gathering, EndsWhenThereIsEnoughForAMessage) {
  EXPECT_EQ(propose(40'000), Sizes{});
  EXPECT_EQ(propose(40'000), Sizes{2});
  EXPECT_EQ(propose(70'000), Sizes{1});
}

// Thesis 10.2.1.
TEST_F(Gathering, LetsFollowersCommitWhileTheLeadersDiskHangs) {
  raft().advance(node_.now + 1ms);
  EXPECT_EQ(propose(), Sizes{});
  EXPECT_EQ(raft().next_deadline(), node_.now + 2ms);
  raft().advance(node_.now + 2ms);
  EXPECT_EQ(sent(), Sizes{1});
  EXPECT_EQ(propose(), Sizes{1}) << "no more delay for this write";
  receive(2, holds(5));
  receive(3, holds(5));
  EXPECT_EQ(raft().commit(), Index(5));
}

TEST_F(Gathering, DoesNotDelayOlderEntries) {
  EXPECT_EQ(propose(), Sizes{});
  receive(2, {.accepted = false, .index = Index(3), .hint = Lone::at(2, 2)});
  EXPECT_EQ(sent(), Sizes{1});
}

TEST_F(Gathering, HasALongestDelay) {
  for (const Duration delay : {-1ms, 101ms}) {
    node_.options.max_append_delay = delay;
    EXPECT_FALSE(validate(node_.options));
  }
}

// If node 3 is down, node 2 needs this node's vote.
TEST_F(Gathering, EndsForTheSuccessorOfALeaderThatStepsDown) {
  EXPECT_EQ(propose(), Sizes{});
  raft().step_down();
  EXPECT_EQ(sent(), Sizes{1});
  EXPECT_TRUE(std::holds_alternative<TimeoutNow>(node_.out.send.back().body));
}

// A node prepares entries for its peers when it finds them in a write.
TEST_F(Gathering, SendsTheSuccessorNothingThatIsNeverWritten) {
  ASSERT_TRUE(node_.propose("x"));
  raft().lose_from(Index(3));
  EXPECT_EQ(sent(), Sizes{});
}

}  // namespace
}  // namespace keel::test
