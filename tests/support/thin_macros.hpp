// GoogleTest's most used macros, with the same meaning and less code to compile. An original check builds and destroys
// three objects in place. Here it is one call, and only a failure builds a message. Tests get this header through their
// precompiled one, so they must also work with the originals, which clang-tidy reads.
#pragma once
#pragma GCC system_header  // as GoogleTest's are: comparing a signed with an unsigned number gives no warning

#include <memory>
#include <sstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace thin_macros {

// The text of a failed check, to which the test may add; null if the check has passed. `Report` deletes it, because a
// destructor at each check is the code that this header saves.
using Failure = testing::Message*;

struct Report {
  const char* file;
  int line;
  bool is_fatal;

  // An operator that binds less tightly than <<.
  [[gnu::noinline]] void operator&(testing::Message& failure) const {
    const std::unique_ptr<testing::Message> owned(&failure);
    if (is_fatal) {
      GTEST_FAIL_AT(file, line) << failure;
    } else {
      ADD_FAILURE_AT(file, line) << failure;
    }
  }
};

[[gnu::noinline]] inline Failure failure(const char* check) {
  return &(*new testing::Message << "Expected: " << check << "\n");
}

template <class T>
[[gnu::noinline]] Failure with_value(Failure failed, const char* label, const T& value) {
  return &(*failed << label << testing::PrintToString(value) << "\n");
}

[[gnu::noinline]] inline Failure is(bool wanted, const char* check, const testing::AssertionResult& result) {
  return static_cast<bool>(result) == wanted ? nullptr : &(*failure(check) << result.message() << "\n");
}

template <class T>
Failure is(bool wanted, const char* check, const T& condition) {
  return static_cast<bool>(condition) == wanted ? nullptr : failure(check);
}

#define THIN_COMPARISON(name, op)                                                                                     \
  template <class Left, class Right>                                                                                  \
  [[gnu::noinline]] Failure name(const char* check, const Left& left, const Right& right) {                           \
    return left op right ? nullptr : with_value(with_value(failure(check), "    Left: ", left), "   Right: ", right); \
  }
THIN_COMPARISON(eq, ==)
THIN_COMPARISON(ne, !=)
THIN_COMPARISON(lt, <)
THIN_COMPARISON(le, <=)
THIN_COMPARISON(gt, >)
THIN_COMPARISON(ge, >=)

template <class T>
[[gnu::noinline]] Failure match(const char* check, const T& value, const testing::Matcher<const T&>& matcher) {
  if (matcher.Matches(value)) return nullptr;
  std::ostringstream explanation;
  matcher.DescribeTo(&explanation);
  explanation << "\n";
  matcher.ExplainMatchResultTo(value, &explanation);
  return &(*with_value(failure(check), "  Actual: ", value) << "  Wanted: " << explanation.str() << "\n");
}

template <class T, class Matcher>
[[gnu::noinline]] Failure matches(const char* check, const T& value, Matcher matcher) {
  return match<T>(check, value, testing::SafeMatcherCast<const T&>(matcher));
}

// Instantiated once per fixture. The original has a factory class per test.
template <class Fixture>
[[gnu::noinline]] bool add_test(const char* suite, const char* name, const char* file, int line, Fixture* (*make)()) {
  return testing::RegisterTest(suite, name, nullptr, nullptr, file, line, make) != nullptr;
}

}  // namespace thin_macros

// The switch keeps a compiler from warning about the `else` in `if (...) EXPECT_TRUE(...);`.
#define THIN_UNLESS_PASSED(call)                                      \
  switch (0)                                                          \
  case 0:                                                             \
  default:                                                            \
    if (const auto thin_failure = ::thin_macros::call; !thin_failure) \
      ;                                                               \
    else
#define THIN_EXPECT(call) THIN_UNLESS_PASSED(call)(::thin_macros::Report{__FILE__, __LINE__, false}) & *thin_failure
#define THIN_ASSERT(call) \
  THIN_UNLESS_PASSED(call) return (::thin_macros::Report{__FILE__, __LINE__, true}) & *thin_failure

#define THIN_TEST(suite, name, fixture)                                      \
  class suite##_##name##_Test : public fixture {                             \
    void TestBody() override;                                                \
    static fixture* thin_make() { return new suite##_##name##_Test; }        \
    [[maybe_unused]] static const bool thin_is_added;                        \
  };                                                                         \
  const bool suite##_##name##_Test::thin_is_added =                          \
      ::thin_macros::add_test(#suite, #name, __FILE__, __LINE__, thin_make); \
  void suite##_##name##_Test::TestBody()

#undef TEST
#define TEST(suite, name) THIN_TEST(suite, name, ::testing::Test)
#undef TEST_F
#define TEST_F(fixture, name) THIN_TEST(fixture, name, fixture)

#undef EXPECT_TRUE
#define EXPECT_TRUE(condition) THIN_EXPECT(is(true, #condition " is true", condition))
#undef EXPECT_FALSE
#define EXPECT_FALSE(condition) THIN_EXPECT(is(false, #condition " is false", condition))
#undef EXPECT_EQ
#define EXPECT_EQ(left, right) THIN_EXPECT(eq(#left " == " #right, left, right))
#undef EXPECT_NE
#define EXPECT_NE(left, right) THIN_EXPECT(ne(#left " != " #right, left, right))
#undef EXPECT_LT
#define EXPECT_LT(left, right) THIN_EXPECT(lt(#left " < " #right, left, right))
#undef EXPECT_LE
#define EXPECT_LE(left, right) THIN_EXPECT(le(#left " <= " #right, left, right))
#undef EXPECT_GT
#define EXPECT_GT(left, right) THIN_EXPECT(gt(#left " > " #right, left, right))
#undef EXPECT_GE
#define EXPECT_GE(left, right) THIN_EXPECT(ge(#left " >= " #right, left, right))
#undef EXPECT_THAT
#define EXPECT_THAT(value, matcher) THIN_EXPECT(matches(#value " matches", value, matcher))

#undef ASSERT_TRUE
#define ASSERT_TRUE(condition) THIN_ASSERT(is(true, #condition " is true", condition))
#undef ASSERT_FALSE
#define ASSERT_FALSE(condition) THIN_ASSERT(is(false, #condition " is false", condition))
#undef ASSERT_EQ
#define ASSERT_EQ(left, right) THIN_ASSERT(eq(#left " == " #right, left, right))
#undef ASSERT_NE
#define ASSERT_NE(left, right) THIN_ASSERT(ne(#left " != " #right, left, right))
#undef ASSERT_LT
#define ASSERT_LT(left, right) THIN_ASSERT(lt(#left " < " #right, left, right))
#undef ASSERT_LE
#define ASSERT_LE(left, right) THIN_ASSERT(le(#left " <= " #right, left, right))
#undef ASSERT_GT
#define ASSERT_GT(left, right) THIN_ASSERT(gt(#left " > " #right, left, right))
#undef ASSERT_GE
#define ASSERT_GE(left, right) THIN_ASSERT(ge(#left " >= " #right, left, right))
#undef ASSERT_THAT
#define ASSERT_THAT(value, matcher) THIN_ASSERT(matches(#value " matches", value, matcher))
