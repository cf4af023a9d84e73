#include "job_test.hpp"

namespace keel::test {
namespace {

class ProposerTest : public JobTest {
 protected:
  Proposer& proposer() { return jobs().proposer; }
  void begin_founding() {
    options.start = Start::new_cluster;
    start();
    win_election();
  }
  void wait(std::size_t bytes = 1) {
    proposer().hold(bytes, [this] { ++resumed; });
  }
  std::size_t size_of(EntryKind kind, std::uint64_t session = 0) {
    EXPECT_TRUE(proposer().propose(kind, Payload::copy_of(Bytes(1)), {.session = session}, {}));
    settle();
    return log.image.entries().back().payload.size();
  }

  int resumed = 0;
};

TEST_F(ProposerTest, CommandsWaitForTheFoundingUntilTheFirstOnesDeadline) {
  begin_founding();
  wait();
  pass(400ms);
  wait();
  EXPECT_TRUE(works_after(proposer(), 600ms, [&] { return resumed == 2; }));
  EXPECT_FALSE(proposer().propose(EntryKind::command, Payload::with_size(0), {}, {}));
}

TEST_F(ProposerTest, CommandsDoNotWaitOnANodeThatDoesNotLead) {
  begin_founding();
  wait();
  follow(2, 4);
  EXPECT_FALSE(proposer().holds_commands());
  run(proposer());
  EXPECT_EQ(resumed, 1);
}

TEST_F(ProposerTest, ACommandThatIsReleasedDoesNotWaitAgain) {
  begin_founding();
  bool must_wait = true;
  proposer().hold(1, [&] { must_wait = proposer().holds_commands(); });
  proposer().release_all();
  EXPECT_FALSE(must_wait);
}

TEST_F(ProposerTest, BoundedBytesAndCommandsWait) {
  begin_founding();
  wait(64u << 20);
  EXPECT_FALSE(proposer().holds_commands());
  proposer().release_all();
  EXPECT_TRUE(proposer().holds_commands());
  for (unsigned i = 0; i < 1u << 16; ++i)
    wait();
  EXPECT_FALSE(proposer().holds_commands());
}

TEST_F(ProposerTest, OnlyAnEntryThatOpensASessionGetsTheTerms) {
  machine.has_sessions = true;
  start();
  raise_level();
  lead();
  EXPECT_EQ(size_of(EntryKind::session), 1 + machine.sessions.terms().size());
  EXPECT_EQ(size_of(EntryKind::session, 5), 1u);
  EXPECT_EQ(size_of(EntryKind::command), 1u);
}

TEST_F(ProposerTest, AnEntryOfLevelOneGetsNoTerms) {
  machine.has_sessions = true;
  start();
  lead();
  EXPECT_EQ(size_of(EntryKind::session), 1u);
}

TEST_F(ProposerTest, CommandsGoOnAsSoonAsTheClusterIsFounded) {
  begin_founding();
  wait();
  jobs().founding.learn(5);
  run(proposer());
  EXPECT_EQ(resumed, 0) << "that founding names no format level";
  configure([](Configuration& next) { next.format_level = oldest_served_format; });
  run(proposer());
  EXPECT_EQ(resumed, 1);
}

TEST_F(ProposerTest, RefusesCommandsWhileItsMachineIsFarBehind) {
  options.raft.max_uncommitted_bytes = 1;
  options.raft.max_entry_bytes = 8u << 20;
  start();
  lead();
  const auto propose = [&] { return proposer().propose(EntryKind::command, Payload::with_size(8u << 20), {}, {}); };
  for (int i = 0; i < 16; ++i) {
    ASSERT_TRUE(propose());
    settle();
    acknowledge(2);
  }
  EXPECT_EQ(propose().error().code, ErrorCode::overloaded);
  apply();
  EXPECT_TRUE(propose());
}

}  // namespace
}  // namespace keel::test
