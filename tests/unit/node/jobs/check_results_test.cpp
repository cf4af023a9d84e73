#include "job_test.hpp"

namespace keel::test {
namespace {

class CheckResultsTest : public JobTest {
 protected:
  void SetUp() override {
    for (const std::uint64_t id : {1, 2, 3})
      configuration.members.push_back({.id = NodeId(id)});
    cluster = Cluster(configuration);
    reports.set_members(configuration, NodeId(1), false);
  }
  void add(std::uint64_t member, std::uint64_t index, std::uint64_t value, std::uint32_t method = 1) {
    results.add(NodeId(member), Incarnation(10 * member), {Index(index), method, value});
  }
  void tell(std::uint64_t member, const MachineFacts& facts) {
    reports.receive(NodeId(member), from(member), {.number = ++reports_sent, .facts = facts});
  }
  static Sender from(std::uint64_t member) { return {{}, Incarnation(10 * member), {1, 1}, {}, {}}; }
  [[nodiscard]] CheckResults::Members members() const { return {configuration, cluster, reports}; }
  std::string verdicts(std::uint64_t index) {
    const StateCheck check = results.judge(Index(index), members());
    std::string text(to_string(check.outcome));
    for (const MemberCheck& member : check.members)
      text += " " + std::string(to_string(member.verdict));
    return text;
  }
  bool is_settled(std::uint64_t index) { return results.is_settled(Index(index), members()); }

  Configuration configuration;
  Cluster cluster;
  MachineReports reports{1};
  CheckResults results;
};

TEST_F(CheckResultsTest, AFullTableForgetsTheOldestCheckWheneverItWasReported) {
  for (const std::uint64_t index : {20, 30, 40, 50})
    add(1, index, 7);
  add(2, 10, 7);
  EXPECT_EQ(results.first_after(Index()).value(), 20u);
  add(1, 60, 7);
  EXPECT_EQ(results.first_after(Index()).value(), 30u);
  EXPECT_EQ(results.newest().value(), 60u);
}

TEST_F(CheckResultsTest, AReportWithoutACheckTakesNoPlace) {
  add(2, 0, 7);
  reports.publish({.is_applying = false});
  tell(3, {.is_applying = false});
  EXPECT_FALSE(results.latest(members()));
}

TEST_F(CheckResultsTest, AFullCheckTakesOnlyMembersThatItKnows) {
  add(1, 5, 6);
  for (std::uint64_t member = 10; member < 9 + 2 * max_members; ++member)
    add(member, 5, 7);
  add(2, 5, 7);
  EXPECT_EQ(verdicts(5), "incomplete agrees unknown unknown");
  add(1, 5, 7, MachineReport::no_digest);
  EXPECT_EQ(verdicts(5), "incomplete unknown unknown unknown");
}

TEST_F(CheckResultsTest, TheDigestOfAReplacedDirectoryDoesNotCount) {
  for (const std::uint64_t member : {1, 2, 3})
    add(member, 5, 7);
  configuration.members[1].directory = Incarnation(20);
  configuration.members[2].directory = Incarnation(31);
  EXPECT_EQ(verdicts(5), "incomplete agrees agrees unknown");
}

TEST_F(CheckResultsTest, DigestsOfDifferentMethodsDoNotContradict) {
  add(1, 5, 7);
  add(2, 5, 7);
  add(3, 5, 8, 2);
  EXPECT_EQ(verdicts(5), "incomplete agrees agrees unknown");
}

TEST_F(CheckResultsTest, AStateThatIsKnownToBeWrongOutvotesNoOther) {
  tell(3, {.differs_at = Index(5)});
  for (const std::uint64_t index : {4, 5, 6}) {
    add(1, index, 7);
    add(2, index, 8);
    add(3, index, 8);
  }
  EXPECT_EQ(verdicts(4), "differ differs agrees agrees");
  EXPECT_EQ(verdicts(5), "differ differs agrees differs");
  EXPECT_EQ(verdicts(6), "differ unknown unknown differs");
}

TEST_F(CheckResultsTest, ACheckIsSettledWhenNoFurtherDigestCanCome) {
  add(1, 5, 7);
  add(2, 5, 7);
  EXPECT_FALSE(is_settled(5));
  tell(3, {.restored_at = Index(4)});
  EXPECT_FALSE(is_settled(5));
  tell(3, {.restored_at = Index(5)});
  EXPECT_TRUE(is_settled(5));
  tell(3, {.is_applying = false});
  EXPECT_TRUE(is_settled(5));
  tell(3, {.check = {Index(6), 1, 7}});
  EXPECT_TRUE(is_settled(5));
}

TEST_F(CheckResultsTest, ADifferenceIsReportedOnceAndCountsAsTheLatestCheck) {
  add(1, 5, 7);
  tell(2, {.differs_at = Index(5)});
  EXPECT_FALSE(results.latest(members()));
  const std::vector<StatesDiffer> found = results.take_differences(members());
  ASSERT_EQ(found.size(), 1u);
  EXPECT_TRUE(found[0].member == NodeId(2) && found[0].stops);
  EXPECT_TRUE(results.take_differences(members()).empty());
  EXPECT_TRUE(results.latest(members()));
}

TEST_F(CheckResultsTest, ADifferenceWithoutAMajorityIsReportedOnceWhenTheNextCheckBegins) {
  add(1, 5, 7);
  add(2, 5, 8);
  EXPECT_TRUE(results.take_differences(members()).empty());
  add(1, 6, 7);
  const std::vector<StatesDiffer> found = results.take_differences(members());
  ASSERT_EQ(found.size(), 1u);
  EXPECT_TRUE(found[0].member == nobody && !found[0].stops);
  EXPECT_TRUE(results.take_differences(members()).empty());
}

TEST_F(CheckResultsTest, AMajorityWithoutDigestsSetsNoStandard) {
  add(1, 5, 7, MachineReport::no_digest);
  add(2, 5, 7);
  add(3, 5, 7);
  EXPECT_EQ(verdicts(5), "incomplete unknown agrees agrees");
  EXPECT_EQ(verdicts(6), "incomplete unknown unknown unknown");
  EXPECT_TRUE(results.latest(members()));
}

TEST_F(CheckResultsTest, ADifferenceWithoutAMajorityIsReportedOnceAllHaveReported) {
  for (const std::uint64_t member : {1, 2, 3})
    add(member, 5, member);
  EXPECT_EQ(results.take_differences(members()).size(), 1u);
}

}  // namespace
}  // namespace keel::test
