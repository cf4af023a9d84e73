#include "core/base/text.hpp"

#include <gtest/gtest.h>

namespace keel {
namespace {

TEST(Text, NothingThatSteersATerminalIsLeft) {
  using namespace std::string_literals;
  EXPECT_EQ(escape_controls("a\nb\r\t\x1b[2J\x7f\0"s), R"(a\nb\r\t\x1b[2J\x7f\x00)");
  EXPECT_EQ(escape_controls("\xc2\x9b \x9b \xff \xc3"), R"(\u009b \x9b \xff \xc3)");
  EXPECT_EQ(escape_controls("a\xe2\x80\xa8z"), R"(a\u2028z)");
}

TEST(Text, OrdinaryTextStays) {
  for (const std::string text : {"", "shop 1", "München 東京 🙂", R"(C:\new "x" \x1b)"})
    EXPECT_EQ(escape_controls(text), text);
}

TEST(Text, AnExcerptIsShort) {
  EXPECT_EQ(excerpt("a\n"), "a\\n");
  EXPECT_EQ(excerpt(std::string(1'000'000, 'x')), std::string(300, 'x') + "...");
}

TEST(Text, FilesFromWindowsAreDecoded) {
  using namespace std::string_literals;
  EXPECT_EQ(decode_text("aü€🙂"), "aü€🙂");
  EXPECT_EQ(decode_text("\xef\xbb\xbf"s + "aü"), "aü");
  EXPECT_EQ(decode_text("\xff\xfe\x61\x00\xfc\x00\xac\x20\x3d\xd8\x42\xde"s), "aü€🙂");
  EXPECT_EQ(decode_text("\xfe\xff\x00\x61\x00\xfc\x20\xac\xd8\x3d\xde\x42"s), "aü€🙂");
}

TEST(Text, OnlyTheBeginningOfAFileIsRead) {
  EXPECT_EQ(read_beginning("/dev/zero", 3).value(), std::string(3, '\0'));
  EXPECT_EQ(read_beginning("/", 3).error().message, "Is a directory");
}

}  // namespace
}  // namespace keel
