#include "core/base/units.hpp"

#include <gtest/gtest.h>

namespace keel::units {
namespace {

using namespace std::chrono_literals;

TEST(Units, ParseNumbers) {
  for (const char* text : {"10", "010", "+10", "\t10 ", "1_0", "0xA"})
    EXPECT_EQ(parse_number(text), 10u) << text;
  for (const char* text : {"", "+", "-1", "+-1", "++1", "1 0", "1,000", "1.0", "_1", "1_", "1__0", "0x", "0x-1", "1k",
                           "18446744073709551616"})
    EXPECT_EQ(parse_number(text), std::nullopt) << text;
  EXPECT_EQ(parse_number(std::string(101, '0')), std::nullopt);
}

TEST(Units, ANumberAloneIsSecondsOnlyWhereThatIsExpected) {
  for (const char* text : {"90", "090", "90.0", "90s", "1.5m"})
    EXPECT_EQ(parse_seconds(text), 90s) << text;
  for (const char* text : {"", "1m30", "5ms5", "-1", "99999999999"})
    EXPECT_EQ(parse_seconds(text), std::nullopt) << text;
}

TEST(Units, ParseTimes) {
  EXPECT_EQ(parse_duration("7ns"), 7ns);
  EXPECT_EQ(parse_duration("7us"), 7us);
  EXPECT_EQ(parse_duration("250MS"), 250ms);
  EXPECT_EQ(parse_duration("05s"), 5s);
  EXPECT_EQ(parse_duration("2m"), 2min);
  EXPECT_EQ(parse_duration("9223372036854775807ns"), Duration::max());
  for (const char* text :
       {"1.5s", "1500 ms", " +1.500 Seconds\r", "1s500ms", "1 s 500 ms", "1_500\u00a0msec", ".025min", "1500000µs"})
    EXPECT_EQ(parse_duration(text), 1500ms) << text;
  EXPECT_EQ(parse_duration("1d 2h"), 26h);
  EXPECT_EQ(parse_duration("0"), 0s);
  for (const char* text : {"",
                           "5",
                           "1.5",
                           "s",
                           "-5s",
                           "1,5s",
                           "5.s",
                           "1.2.3s",
                           "1 5s",
                           "1m30",
                           "1s1s",
                           "1s1m",
                           "0.5ns",
                           "0.0000000001s",
                           "1e3ms",
                           "5kb",
                           "9223372036854775808ns",
                           "9223372037s",
                           "9223372036.9s",
                           "9223372036s900ms",
                           "99999999999999999999s"})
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
  for (const char* text : {"64 MiB", "64Mi", "64 MB ", "0.0625gb", "65_536 k", "67108864 bytes", "0x4000000"})
    EXPECT_EQ(parse_size(text), 64u << 20) << text;
  EXPECT_EQ(parse_size("1.5T"), 3ull << 39);
  EXPECT_EQ(parse_size("0.1kb"), 102u);
  for (const char* text : {"", "kb", "-1", "1.5", "1.000", "1,5mb", "1,000", "1g1m", "0.0001kb", "64 Mbit", "5s",
                           "17179869184g", "18446744073709551616"})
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
