#include "job_test.hpp"

namespace keel::test {
namespace {

class HeldAppendsTest : public JobTest {
 protected:
  void hold(std::uint64_t first, std::uint64_t last, std::uint64_t term = 2, const Payload& payload = {}) {
    AppendRequest request{{Term(2), Index(first - 1)}, {}, {}};
    for (std::uint64_t index = first; index <= last; ++index)
      request.entries.push_back({Index(index), Term(2), EntryKind::command, payload});
    held.hold({GroupId(), NodeId(2), NodeId(1), Term(term), std::move(request)});
  }
  [[nodiscard]] bool holds(std::uint64_t index, std::uint64_t term = 2) const {
    return held.holds({Term(term), Index(index)});
  }

  HeldAppends held;
};

TEST_F(HeldAppendsTest, ARepeatedRequestReplacesOnlyAShorterOne) {
  hold(5, 7);
  hold(5, 6);
  EXPECT_TRUE(holds(7));
  hold(5, 8);
  EXPECT_TRUE(holds(8));
}

TEST_F(HeldAppendsTest, HoldsOnlyItsOwnEntries) {
  hold(5, 6);
  EXPECT_FALSE(holds(4));
  EXPECT_TRUE(holds(5));
  EXPECT_FALSE(holds(5, 3));
  EXPECT_FALSE(holds(7));
}

TEST_F(HeldAppendsTest, AFullTableDropsTheLastRequestBecauseTheOthersComeFirst) {
  for (std::uint64_t index = 5 + HeldAppends::max_held; index >= 5; --index)
    hold(index, index);
  EXPECT_EQ(held.all().size(), HeldAppends::max_held);
  EXPECT_TRUE(holds(5));
  EXPECT_FALSE(holds(5 + HeldAppends::max_held));
}

TEST_F(HeldAppendsTest, OneRequestFitsWhateverItsSizeAndItsSpaceIsFreedWithIt) {
  const Payload large = Payload::with_size(1u << 20);
  hold(5, 40, 2, large);
  hold(41, 41);
  EXPECT_TRUE(holds(40));
  EXPECT_FALSE(holds(41));
  (void)held.take_first();
  hold(41, 41);
  hold(42, 42);
  EXPECT_TRUE(holds(42));
  hold(5, 40, 2, large);
  held.clear();
  hold(41, 41);
  hold(42, 42);
  EXPECT_TRUE(holds(42));
}

TEST_F(HeldAppendsTest, DropsOnlyRequestsOfEarlierTerms) {
  hold(5, 5, 2);
  hold(6, 6, 3);
  held.drop_before(Term(3));
  EXPECT_FALSE(holds(5));
  EXPECT_TRUE(holds(6));
}

}  // namespace
}  // namespace keel::test
