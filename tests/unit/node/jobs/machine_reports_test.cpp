#include "job_test.hpp"

namespace keel::test {
namespace {

class MachineReportsTest : public JobTest {
 protected:
  void SetUp() override { set_members({1, 2}); }
  void set_members(const Numbers& ids, bool keep_others = false) {
    Configuration configuration;
    for (const std::uint64_t id : ids)
      configuration.members.push_back({.id = NodeId(id)});
    reports.set_members(configuration, NodeId(1), keep_others);
  }
  bool receive(const MachineReport& report, std::uint32_t start = 1, std::uint64_t directory = 20,
               std::uint64_t id = 2) {
    return reports.receive(NodeId(id), {{}, Incarnation(directory), {start, 1}, {}, {}}, report);
  }
  std::size_t due() { return reports.take_due(now(), 1s).size(); }
  void confirm() { receive({.number = 1, .confirmed = reports.unconfirmed_by(NodeId(2))->number}); }
  void repeat(int times) {
    for (int i = 0; i < times; ++i) {
      executor.advance(*reports.next_deadline() - now());
      EXPECT_EQ(due(), 1u);
    }
  }

  MachineReports reports{1};
};

TEST_F(MachineReportsTest, OnlyALaterReportOrAnotherDirectoryIsNews) {
  EXPECT_TRUE(receive({.number = 5, .facts = {.version = 5}}, 2));
  EXPECT_FALSE(receive({.number = 5, .facts = {.version = 5}}, 2));
  EXPECT_FALSE(receive({.number = 4}, 2));
  EXPECT_FALSE(receive({.number = 9}, 1));
  EXPECT_EQ(reports.of({.id = NodeId(2)})->version, 5u);
  EXPECT_TRUE(receive({.number = 5}, 2, 21));
  EXPECT_TRUE(receive({.number = 1}, 1, 22));
}

TEST_F(MachineReportsTest, HasNoFactsOfAMemberWhoseDirectoryHasNotReported) {
  EXPECT_EQ(reports.of({.id = NodeId(2)}), nullptr);
  receive({.number = 1});
  EXPECT_EQ(reports.of({.id = NodeId(2), .directory = Incarnation(21)}), nullptr);
}

TEST_F(MachineReportsTest, AConfirmationLastsUntilTheMemberRestarts) {
  EXPECT_EQ(due(), 1u);
  confirm();
  receive({.number = 2});
  EXPECT_FALSE(reports.unconfirmed_by(NodeId(2)));
  receive({.number = 1}, 2);
  EXPECT_EQ(due(), 1u);
}

TEST_F(MachineReportsTest, AConfirmationDoesNotPassToAnotherDirectory) {
  confirm();
  receive({.number = 1}, 1, 21);
  EXPECT_TRUE(reports.unconfirmed_by(NodeId(2)));
}

TEST_F(MachineReportsTest, AnswersOnceAlsoIfALaterReportAsksForNothing) {
  confirm();
  receive({.number = 2, .wants_answer = true});
  receive({.number = 3});
  EXPECT_EQ(due(), 1u);
  EXPECT_FALSE(reports.next_deadline());
}

TEST_F(MachineReportsTest, AnAnswerDoesNotMoveTheNextRepetition) {
  receive({.number = 1});
  EXPECT_EQ(due(), 1u);
  executor.advance(500ms);
  receive({.number = 2});
  EXPECT_EQ(due(), 0u);
  receive({.number = 3, .wants_answer = true});
  EXPECT_EQ(due(), 1u);
  EXPECT_TRUE(reports.next_deadline() == now() + 500ms);
}

TEST_F(MachineReportsTest, RepeatsLessOftenToASilentMemberUntilItReports) {
  receive({.number = 1});
  repeat(30);
  EXPECT_TRUE(reports.next_deadline() == now() + 17s);
  reports.publish({.version = 2});
  EXPECT_EQ(due(), 0u);
  receive({.number = 2});
  EXPECT_EQ(due(), 1u);
  reports.publish({.version = 3});
  EXPECT_EQ(due(), 1u);
}

TEST_F(MachineReportsTest, TheEarliestRepetitionIsTheDeadline) {
  EXPECT_EQ(due(), 1u);
  executor.advance(300ms);
  set_members({1, 2, 3});
  EXPECT_EQ(due(), 1u);
  EXPECT_TRUE(reports.next_deadline() == now() + 700ms);
  executor.advance(700ms);
  EXPECT_EQ(due(), 1u);
  EXPECT_TRUE(reports.next_deadline() == now() + 300ms);
}

TEST_F(MachineReportsTest, InformsNoFormerMemberAndKeepsItsFactsOnlyWhileJoining) {
  receive({.number = 1});
  set_members({1}, true);
  EXPECT_EQ(due(), 0u);
  EXPECT_FALSE(reports.unconfirmed_by(NodeId(2)) || reports.unconfirmed_by(NodeId(9)));
  EXPECT_NE(reports.of({.id = NodeId(2)}), nullptr);
  set_members({1});
  EXPECT_EQ(reports.of({.id = NodeId(2)}), nullptr);
}

TEST_F(MachineReportsTest, AFullTableTakesOnlyReportsOfNodesThatItKnows) {
  for (std::uint64_t id = 10; id < 9 + 2 * max_members; ++id)
    ASSERT_TRUE(receive({.number = 1}, 1, 20, id));
  EXPECT_FALSE(receive({.number = 1}, 1, 20, 9));
  EXPECT_TRUE(receive({.number = 1}));
}

TEST_F(MachineReportsTest, NothingIsDueOnceAllHaveConfirmed) {
  confirm();
  EXPECT_EQ(due(), 0u);
  executor.advance(1h);
  EXPECT_EQ(due(), 0u);
}

TEST_F(MachineReportsTest, AnAnswerDoesNotCountTowardsAMembersSilence) {
  confirm();
  receive({.number = 2, .wants_answer = true});
  EXPECT_EQ(due(), 1u);
  reports.publish({.version = 2});
  repeat(3);
  EXPECT_FALSE(reports.is_silent(NodeId(2)));
  repeat(1);
  EXPECT_TRUE(reports.is_silent(NodeId(2)));
}

TEST_F(MachineReportsTest, ALateReportOfARemovedMemberDoesNotCountForItsSuccessor) {
  set_members({1});
  receive({.number = 1, .facts = {.version = 2}});
  Configuration again;
  again.members = {{.id = NodeId(1)}, {.id = NodeId(2), .added = Index(9)}};
  reports.set_members(again, NodeId(1), false);
  EXPECT_EQ(reports.of(again.members[1]), nullptr);
  EXPECT_EQ(due(), 1u);
  receive({.number = 1}, 1, 21);
  reports.set_members(again, NodeId(1), false);
  EXPECT_NE(reports.of(again.members[1]), nullptr);
}

}  // namespace
}  // namespace keel::test
