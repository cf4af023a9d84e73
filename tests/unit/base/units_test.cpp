#include "base/units.hpp"

#include <gtest/gtest.h>

namespace keel::units {
namespace {

using namespace std::chrono_literals;

TEST(Units, ParseTimes) {
  EXPECT_EQ(parse_duration("7ns"), 7ns);
  EXPECT_EQ(parse_duration("7us"), 7us);
  EXPECT_EQ(parse_duration("250MS"), 250ms);
  EXPECT_EQ(parse_duration("05s"), 5s);
  EXPECT_EQ(parse_duration("2m"), 2min);
  EXPECT_EQ(parse_duration("9223372036854775807ns"), Duration::max());
  for (const char* text : {"", "5", "s", "-5s", "+5s", "1.5s", "5 s", "5s ", "5h", "5kb", "9223372036854775808ns",
                           "9223372037s", "99999999999999999999s"})
    EXPECT_EQ(parse_duration(text), std::nullopt) << text;
}

TEST(Units, ParseSizes) {
  EXPECT_EQ(parse_size("0"), 0u);
  EXPECT_EQ(parse_size("3k"), 3u << 10);
  EXPECT_EQ(parse_size("3Kb"), 3u << 10);
  EXPECT_EQ(parse_size("3M"), 3u << 20);
  EXPECT_EQ(parse_size("3mb"), 3u << 20);
  EXPECT_EQ(parse_size("3G"), 3ull << 30);
  EXPECT_EQ(parse_size("3gb"), 3ull << 30);
  EXPECT_EQ(parse_size("18446744073709551615"), ~std::uint64_t{0});
  for (const char* text : {"", "kb", "-1", "1.5mb", "4 G", "4T", "5s", "17179869184g", "18446744073709551616"})
    EXPECT_EQ(parse_size(text), std::nullopt) << text;
}

TEST(Units, ShowAValueWithoutRounding) {
  EXPECT_EQ(duration_text(2s, {"s", "ms"}), "2s");
  EXPECT_EQ(duration_text(2s, {"ms"}), "2000ms");
  EXPECT_EQ(duration_text(2500ms, {"s", "ms"}), "2500ms");
  EXPECT_EQ(duration_text(1500ns, {"ms", "us"}), "1500ns");
  EXPECT_EQ(size_text(1u << 30, {"mb", "kb"}), "1024mb");
  EXPECT_EQ(size_text(1025, {"mb", "kb"}), "1025");
}

}  // namespace
}  // namespace keel::units
