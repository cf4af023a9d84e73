#include "core/base/json.hpp"

#include <cmath>
#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

namespace keel {
namespace {

TEST(Json, AnObjectHasItsFieldsInTheOrderOfTheCalls) {
  EXPECT_EQ(JsonObject().text(), "{}");
  const JsonObject inner = JsonObject().add("ready", true).add("none", std::optional<int>());
  EXPECT_EQ(JsonObject()
                .add("z<", "a \"word\"")
                .add("least", INT64_MIN)
                .add("most", UINT64_MAX)
                .add("one", std::optional(1))
                .add("inner", inner)
                .add("list", std::vector{inner, inner})
                .add("lists", std::vector<std::vector<std::string>>{{"1", "[", "3"}, {}})
                .text(),
            R"({"z\u003c":"a \"word\"","least":-9223372036854775808,"most":18446744073709551615,"one":1,)"
            R"("inner":{"ready":true},"list":[{"ready":true},{"ready":true}],"lists":[["1","[","3"],[]]})");
}

TEST(Json, KnowsNoInfinity) {
  EXPECT_EQ(JsonObject().add("n", std::vector{HUGE_VAL, 1.5, 123456789.5, 3.0}).text(),
            R"({"n":[null,1.5,123456789.5,3]})");
}

// Commands and replies may contain any bytes; the JSON must still be valid.
TEST(Json, StringsAreUtf8WhateverComes) {
  EXPECT_EQ(json_string("a\"b\\c\n\x7f"), R"("a\"b\\c\u000a\u007f")");
  EXPECT_EQ(json_string("3→1 ü 😀"), R"("3→1 ü 😀")");
  EXPECT_EQ(json_string("</script>"), R"("\u003c/script>")");
  EXPECT_EQ(json_string("\xff\xc3"), R"("\ufffd\ufffd")");
  EXPECT_EQ(json_string("\xc0\xaf"), R"("\ufffd\ufffd")") << "overlong";
  EXPECT_EQ(json_string("\xed\xa0\x80x"), R"("\ufffd\ufffd\ufffdx")") << "a surrogate";
  EXPECT_EQ(json_string("\xf4\x90\x80\x80"), R"("\ufffd\ufffd\ufffd\ufffd")") << "beyond the last Unicode character";
}

}  // namespace
}  // namespace keel
