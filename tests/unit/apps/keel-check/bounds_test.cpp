#include "keel-check/bounds.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel::check {
namespace {

using testing::HasSubstr;

std::string complaint(const Bounds& bounds) {
  const Result<void> good = validate(bounds);
  return good ? "" : good.error().message;
}

TEST(Bounds, TheDefaultsAreGood) { EXPECT_EQ(complaint({}), ""); }

TEST(Bounds, EachIsNamedWithWhatIsAllowed) {
  EXPECT_EQ(complaint({.nodes = 0}), "invalid --nodes 0: expected 1 to 5");
  EXPECT_EQ(complaint({.nodes = 6}), "invalid --nodes 6: expected 1 to 5");
  EXPECT_EQ(complaint({.terms = 8}), "invalid --terms 8: expected 1 to 7");
  EXPECT_EQ(complaint({.inflight = 33}), "invalid --inflight 33: expected 1 to 32");
  EXPECT_EQ(complaint({.nodes = 2, .learners = 2}), "invalid --learners 2: expected 0 to 1");
  Bounds bounds;
  bounds.of(Budget::crashes) = 16;
  EXPECT_EQ(complaint(bounds), "invalid --crashes 16: expected 0 to 15");
  bounds.of(Budget::crashes) = 15;
  bounds.of(Budget::reads) = 5;
  EXPECT_EQ(complaint(bounds), "invalid --reads 5: expected 0 to 4");
  bounds.of(Budget::reads) = 4;
  bounds.of(Budget::quorum_checks) = 1;
  bounds.check_quorum = false;
  EXPECT_THAT(complaint(bounds), HasSubstr("--quorum-checks and --no-check-quorum are mutually exclusive"));
  EXPECT_THAT(complaint({.memory = 1000}), HasSubstr("invalid --memory 1000 bytes: expected at least 1M"));
  EXPECT_THAT(complaint({.seconds = -1}), HasSubstr("--seconds"));
}

TEST(Bounds, MemoryHasUnits) {
  EXPECT_EQ(parse_memory("4G"), std::uint64_t{4} << 30);
  EXPECT_EQ(parse_memory("512M"), std::uint64_t{512} << 20);
  EXPECT_EQ(parse_memory("2048K"), std::uint64_t{2} << 20);
  EXPECT_EQ(parse_memory("1048576"), std::uint64_t{1} << 20);
  for (const char* wrong : {"", "G", "four", "4X", "4,5G", "-1", "99999999999999999999", "18446744073709551615G"}) {
    const Result<std::uint64_t> bytes = parse_memory(wrong);
    ASSERT_FALSE(bytes) << wrong;
    EXPECT_THAT(bytes.error().message, HasSubstr("invalid --memory '" + std::string(wrong) + "'")) << wrong;
  }
}

TEST(Bounds, AreRepeatedAsFlags) {
  EXPECT_EQ(flags_of({.nodes = 2,
                      .learners = 1,
                      .terms = 1,
                      .inflight = 4,
                      .budgets = {1, 2, 3, 4, 5, 6, 7, 4, 9, 10, 11, 12, 13, 14, 15, 3},
                      .pre_vote = false}),
            "--nodes 2 --learners 1 --terms 1 --inflight 4 --elections 1 --heartbeats 2 --quorum-checks 3 --stalls 4 "
            "--transfers 5 "
            "--step-downs 6 --unreachables 7 --reads 4 --commands 9 --losses 10 --duplicates 11 --crashes 12 "
            "--late-notices 13 --lost-tails 14 --snapshots 15 --changes 3 --no-pre-vote");
}

}  // namespace
}  // namespace keel::check
