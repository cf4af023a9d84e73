#include "keelkv/config/toml_text.hpp"

#include <algorithm>
#include <array>
#include <random>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv/config/settings.hpp"

namespace keelkv {
namespace {

// The value that the setting gets, or the error.
std::string read_toml_value(const std::string& written) {
  const auto entries = parse_config("# é 'é\nname = " + written + " # \"ü\n", "file");
  return entries ? entries->at(0).value : entries.error().message;
}

TEST(TomlInAscii, EveryKindOfStringKeepsItsValue) {
  EXPECT_EQ(read_toml_value(R"("é\\é\"あ😀")"), R"(é\é"あ😀)");
  EXPECT_EQ(read_toml_value(R"('é\n"\é\')"), R"(é\n"\é\)");
  EXPECT_EQ(read_toml_value("\"\"\"\né\\\n   é\"\"\"\""), "éé\"");
  EXPECT_EQ(read_toml_value("'''\né\\\n\"\"\"'é'''''"), "é\\\n\"\"\"'é''");
  EXPECT_EQ(read_toml_value("['é', 1_0, \"é\", 1.50]"), "é,1_0,é,1.50");
}

TEST(TomlInAscii, OtherCharactersAreRefusedWithTheirPlace) {
  for (const char* const written : {"“a”", "é", "\u00a0\"a\"", "\"a\"\u00a0", "1é", "trueé", "\"\\é\""}) {
    EXPECT_THAT(read_toml_value(written), testing::ContainsRegex("^file:2:[0-9]+: invalid TOML: .* not ASCII"))
        << written;
  }
  EXPECT_THAT(read_toml_value("'é' x"), testing::StartsWith("file:2: invalid TOML: "));
  for (const char* const written : {"'é", "'''é", "\"é", "'\xe9'", "1\"é\""}) {
    EXPECT_THAT(read_toml_value(written), testing::HasSubstr("invalid TOML: ")) << written;
  }
}

TEST(TomlInAscii, AnyTextBecomesAsciiWithTheSameLines) {
  const std::array pieces = {"é", "😀", "'", "'''", "\"", R"(""")", "\\", "#", "\n", "a = "};
  for (unsigned seed = 0; seed < 1000; ++seed) {
    std::minstd_rand random(seed);
    std::string text;
    while (text.size() < 24)
      text += pieces.at(random() % pieces.size());
    const std::string ascii = toml_in_ascii(text);
    ASSERT_TRUE(std::ranges::all_of(ascii, [](unsigned char c) { return c < 0x80; })) << text;
    ASSERT_EQ(std::ranges::count(ascii, '\n'), std::ranges::count(text, '\n')) << text;
  }
}

}  // namespace
}  // namespace keelkv
