#include "job_test.hpp"

namespace keel::test {
namespace {

class DeadlinesTest : public JobTest {
 protected:
  // Adds this many keys, which then end before their deadlines, oldest first.
  void end_early(int count) {
    for (int key = 0; key < count; ++key)
      deadlines.add(Instant(1s), key);
    for (int ended = 0; ended < count; ++ended) {
      deadlines.removed([&](int key) {
        ++questions;
        return key > ended;
      });
    }
  }

  Deadlines<int> deadlines;
  int questions = 0;
};

TEST_F(DeadlinesTest, RemovingKeysTakesLinearTime) {
  end_early(1000);
  EXPECT_LT(questions, 3000);
}

TEST_F(DeadlinesTest, DeadKeysThatExpireDoNotEndTheRemovalOfOthers) {
  end_early(50);
  deadlines.expire(Instant(1s), [](int /*key*/) { return false; });
  for (int i = 0; i < 1000; ++i)
    end_early(1);
  EXPECT_LT(deadlines.size(), 100u);
}

}  // namespace
}  // namespace keel::test
