#include "job_test.hpp"

namespace keel::test {
namespace {

class ForwardsTest : public JobTest {
 protected:
  std::uint64_t add(std::uint64_t term, Duration deadline = 1min) {
    return forwards
        .add({NodeId(2), Term(term), caller.take(), {}, nullptr, Instant(deadline), {}, 0, false, Incarnation(20)}, {})
        .tag;
  }
  void confirm(std::uint64_t tag, std::uint64_t sender = 2, std::uint64_t term = 2) {
    forwards.appended(NodeId(sender), tag, {Term(term), Index(5)}, completions);
  }
  std::size_t answers() {
    completions.run_all();
    return caller.all.size();
  }

  Forwards forwards{1, 1s};
  CompletionQueue completions;
  Answers<Applied> caller;
};

TEST_F(ForwardsTest, OnlyTheNodeThatWasAskedCanConfirmOrRefuse) {
  const std::uint64_t tag = add(2);
  confirm(tag, 3);
  confirm(tag, 2, 3);
  forwards.refused(NodeId(3), tag, {}, completions);
  EXPECT_EQ(answers(), 0u);
  EXPECT_EQ(forwards.unconfirmed(Instant(1s)).size(), 1u);
}

TEST_F(ForwardsTest, AnotherDirectoryMaySayWhereACommandIsButCannotRefuseIt) {
  const std::uint64_t tag = add(2);
  EXPECT_TRUE(forwards.may_answer({tag, {Term(2), Index(5)}}, Incarnation(21)));
  EXPECT_FALSE(forwards.may_answer({tag, {}}, Incarnation(21)));
}

TEST_F(ForwardsTest, NothingThatFollowsTheEndOfACommandAnswersItAgain) {
  const std::uint64_t tag = add(2);
  forwards.applied(tag, {Term(2), Index(5)}, {}, completions);
  EXPECT_TRUE(forwards.may_answer({tag, {}}, Incarnation(21)));
  EXPECT_EQ(forwards.context_of(tag, Term(2)), nullptr);
  confirm(tag);
  forwards.refused(NodeId(2), tag, {}, completions);
  forwards.applied(tag, {Term(2), Index(6)}, {}, completions);
  forwards.expire(Instant(1h), completions);
  EXPECT_TRUE(forwards.unconfirmed(Instant(1h)).empty());
  EXPECT_EQ(answers(), 1u);
}

TEST_F(ForwardsTest, AnEntryDiscardsOnlyCommandsOfEarlierTermsInAnyOrder) {
  for (const std::uint64_t term : {3, 2, 4})
    add(term);
  forwards.term_applied({Term(3), Index(5)}, completions);
  EXPECT_EQ(answers(), 1u);
}

TEST_F(ForwardsTest, TheEarlierOfDeadlineAndRepetitionCounts) {
  add(2);
  EXPECT_TRUE(forwards.next_deadline() == Instant(1s));
  add(2, 300ms);
  EXPECT_TRUE(forwards.next_deadline() == Instant(300ms));
}

TEST_F(ForwardsTest, ManyConfirmationsDoNotLoseTheRepetitionOfAnotherCommand) {
  add(2);
  for (int i = 0; i < 200; ++i) {
    const std::uint64_t tag = add(2);
    confirm(tag);
    confirm(tag);
    if (i % 2 == 0) forwards.applied(tag, {Term(2), Index(5)}, {}, completions);
  }
  EXPECT_EQ(forwards.unconfirmed(Instant(1s)).size(), 1u);
}

TEST_F(ForwardsTest, RepetitionsDoNotPileUpEvenIfCommandsAreConfirmedTwice) {
  for (int second = 0; second < 300; ++second) {
    forwards.set_patience(std::chrono::seconds(second));
    const std::uint64_t tag = add(2, 1h);
    confirm(tag);
    confirm(tag);
  }
  EXPECT_TRUE(forwards.next_deadline() > Instant(200s));
}

TEST_F(ForwardsTest, CommandsOfOneMomentAreRepeatedInTheirOrder) {
  for (int count = 0; count < 20; ++count)
    add(1);
  const std::vector<Forwards::Resend> again = forwards.unconfirmed(Instant(1s));
  EXPECT_EQ(again.size(), 20u);
  EXPECT_TRUE(std::ranges::is_sorted(again, {}, [](const Forwards::Resend& each) { return each.request.tag; }));
}

TEST_F(ForwardsTest, ACommandMayTimeOutBeforeItsFirstRepetition) {
  add(2, 300ms);
  forwards.expire(Instant(300ms), completions);
  EXPECT_TRUE(forwards.next_deadline().value_or(Instant::max()) > Instant(300ms));
  EXPECT_TRUE(forwards.unconfirmed(Instant(1s)).empty());
  EXPECT_EQ(answers(), 1u);
}

}  // namespace
}  // namespace keel::test
