// Splits and moves on disks that are too small for them.
#include "virtual_space.hpp"

namespace keel::test {
namespace {

TEST_P(GroupSpace, ASplitWhoseChildDoesNotFitIsRefusedAndChangesNothing) {
  begin(3, 1);
  grow(1, 300);
  for (std::uint64_t id = 2; id <= 3; ++id)
    leave_just_enough_for_commands(id);
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::overloaded);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    EXPECT_EQ(add(id, 1, key(7), 1min), std::to_string(id + 1));
    disk(id).heal();
  }
  run_for(3s);
  ASSERT_TRUE(split(1, {2, "m"}));
  EXPECT_EQ(add(3, 2, key(7)), "5");
}

TEST_P(GroupSpace, AHostWithoutSpaceForAChildGoesOnWithTheParent) {
  begin(3, 1);
  grow(1, 300);
  leave_just_enough_for_commands(3);
  ASSERT_TRUE(split(1, {2, "m"}));
  EXPECT_EQ(add(3, 1, key(7), 1min), "elsewhere");
  disk(3).heal();
  run_for(15s);
  EXPECT_EQ(add(3, 2, key(7)), "2");
}

TEST_P(GroupSpace, AChildLeavesTheSpaceThatDeletionsNeed) {
  begin(1, 1);
  grow(1, 300);
  leave_free(1, segment);
  leave_free(1, 8 * segment);
  (void)split(1, {2, "n0150"});
  run_for(30s);
  EXPECT_EQ(add(1, 1, "clear"), "done");
}

TEST_P(GroupSpace, ASplitOnAFullDiskIsRefused) {
  begin(1, 1);
  leave_free(1, 0);
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::overloaded);
  EXPECT_FALSE(list(1).groups.at(0).is_changing);
}

TEST_P(GroupSpace, AMoveWhoseTargetFillsUpCanBeCancelled) {
  begin(4, 1);
  ASSERT_TRUE(create({2, {1}}));
  leave_free(4, 4 * segment);
  on(1).move(GroupId(2), {1, 4}, 1s, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([&] {
    const auto target = replica(4, 2);
    return target != nullptr && target->raft() != nullptr && target->raft()->is_member();
  }));
  for (int number = 0; number < 60; ++number)
    begin_add(1, 2, key(number) + std::string(20'000, 'x'), 3s, [](const Result<std::string>&) {});
  run_for(20s);
  EXPECT_EQ(add(1, 2, "a"), "1");
  EXPECT_TRUE(move(2, {4, 1}));
}

}  // namespace
}  // namespace keel::test
