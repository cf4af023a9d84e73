// Every other test relies on these macros, so GoogleTest's own checker of failures judges them.
#include "thin_macros.hpp"

#include <optional>
#include <stdexcept>
#include <string>

#include <gtest/gtest-spi.h>

namespace {

// Expects one failure with this text from EXPECT_<kind>, and one from ASSERT_<kind>, which must also return.
#define BOTH_FAIL(text, kind, ...)                           \
  EXPECT_NONFATAL_FAILURE(EXPECT_##kind(__VA_ARGS__), text); \
  EXPECT_FATAL_FAILURE(ASSERT_##kind(__VA_ARGS__); ADD_FAILURE(), text)

TEST(ThinMacros, ConditionsFailWhenTheyShould) {
  BOTH_FAIL("std::optional<int>() is true", TRUE, std::optional<int>());
  BOTH_FAIL("is false", FALSE, std::optional(0));
  BOTH_FAIL("the reason", TRUE, testing::AssertionFailure() << "the reason");
  BOTH_FAIL("the reason", FALSE, testing::AssertionSuccess() << "the reason");
}

TEST(ThinMacros, ComparisonsFailWhenTheyShould) {
  BOTH_FAIL("1 + 1 == 3\n    Left: 2\n   Right: 3", EQ, 1 + 1, 3);
  BOTH_FAIL("Left: \"b\"", EQ, std::string("b"), "a");
  BOTH_FAIL("2 != 2", NE, 2, 2);
  BOTH_FAIL("2 < 2", LT, 2, 2);
  BOTH_FAIL("3 < 2", LT, 3, 2);
  BOTH_FAIL("3 <= 2", LE, 3, 2);
  BOTH_FAIL("2 > 2", GT, 2, 2);
  BOTH_FAIL("1 > 2", GT, 1, 2);
  BOTH_FAIL("1 >= 2", GE, 1, 2);
  BOTH_FAIL("Actual: \"a\"\n  Wanted: has substring \"b\"", THAT, std::string("a"), testing::HasSubstr("b"));
}

TEST(ThinMacros, ArgumentsAreEvaluatedOnceAndNotesOnlyAfterAFailure) {
  int calls = 0;
  const auto call = [&] { return ++calls; };
  EXPECT_TRUE(call()) << call();
  EXPECT_LE(call(), 2) << call();
  EXPECT_THAT(call(), 3) << call();
  EXPECT_NONFATAL_FAILURE(EXPECT_EQ(call(), 0) << "call " << call(), "call 5");
}

TEST(ThinMacros, AnExceptionLeavesTheCheck) { EXPECT_THROW(EXPECT_EQ(std::string().at(1), 'a'), std::out_of_range); }

class ThinFixture : public testing::Test {
 protected:
  static void SetUpTestSuite() { steps = "suite"; }  // NOLINT(readability-identifier-naming): GoogleTest's name
  void SetUp() override { steps += ", set-up"; }
  void TearDown() override { GTEST_ASSERT_EQ(steps, "suite, set-up, body"); }

  static inline std::string steps;
};

TEST_F(ThinFixture, RunsItsHooksAroundTheBody) { steps += ", body"; }

}  // namespace
