#include "job_test.hpp"

namespace keel::test {
namespace {

class CommandsTest : public JobTest {
 protected:
  void add(std::uint64_t term, std::uint64_t index, std::optional<Instant> deadline = {}) {
    commands.add({{Term(term), Index(index)}, caller.take(), nullptr, deadline});
  }
  void apply_at(std::uint64_t term, std::uint64_t index, bool has_reply = true) {
    Reply reply;
    commands.applied({Term(term), Index(index)}, has_reply ? &reply : nullptr, completions);
    completions.run_all();
  }
  void expire(Duration at) {
    commands.expire(Instant(at), completions);
    completions.run_all();
  }

  Commands commands;
  CompletionQueue completions;
  Answers<Applied> caller;
};

TEST_F(CommandsTest, ACommandThatTheMachineDidNotSeeHasNoReply) {
  add(2, 5);
  apply_at(2, 5, false);
  EXPECT_TRUE(caller.failed(ErrorCode::discarded));
}

TEST_F(CommandsTest, ADisplacedCommandIsDiscardedByALaterTermAtALowerIndex) {
  add(2, 7);
  add(4, 6);
  apply_at(3, 5);
  EXPECT_TRUE(caller.failed(ErrorCode::discarded));
}

TEST_F(CommandsTest, TheDeadlineOfACommandThatWasAppliedDoesNothing) {
  add(2, 5, Instant(1s));
  apply_at(2, 5);
  expire(1s);
  EXPECT_TRUE(caller.succeeded());
}

TEST_F(CommandsTest, ACommandThatHasTimedOutIsNotEndedAgainOrKept) {
  add(2, 5, Instant(1s));
  add(2, 6, Instant(1s));
  expire(1s);
  add(3, 6);
  EXPECT_EQ(commands.items_held(), 2u);
  commands.end_all({}, {}, {}, completions);
  completions.run_all();
  EXPECT_EQ(caller.all.size(), 3u);
}

TEST_F(CommandsTest, FindsCommandsBetweenOtherEntries) {
  for (const std::uint64_t index : {5, 7, 9, 11, 13})
    add(2, index, Instant(std::chrono::seconds(20 - index)));
  EXPECT_EQ(commands.context_at({Term(2), Index(99)}), nullptr);
  expire(1min);
  EXPECT_EQ(caller.all.size(), 5u);
}

TEST_F(CommandsTest, CommandsThatEndTogetherAreAnsweredInTheOrderOfTheLog) {
  Numbers order;
  for (const std::uint64_t index : {5, 6, 7})
    commands.add(
        {{Term(2), Index(index)}, [&order, index](const Result<Applied>&) { order.push_back(index); }, nullptr, {}});
  apply_at(3, 5);
  EXPECT_EQ(order, (Numbers{5, 6, 7}));
}

TEST_F(CommandsTest, AnOldDeadlineDoesNothingAfterAllCommandsWereRemoved) {
  add(2, 5, Instant(1min));
  for (std::uint64_t index = 6; index < 106; ++index)
    add(2, index, Instant(1s));
  apply_at(2, 5);
  expire(1s);
  EXPECT_EQ(commands.items_held(), 1u);
  expire(1min);
  EXPECT_EQ(caller.all.size(), 101u);
}

TEST_F(CommandsTest, DeadlinesOfAnsweredCommandsDoNotPileUpAfterCommandsWithoutOne) {
  for (std::uint64_t index = 1; index <= 500; ++index) {
    add(2, index, index > 100 ? std::optional(Instant(1h)) : std::nullopt);
    apply_at(2, index);
  }
  EXPECT_LT(commands.items_held(), 100u);
}

}  // namespace
}  // namespace keel::test
