#include "core/base/words.hpp"

#include <array>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel::typed {
namespace {

TEST(Words, AListMayHaveBlanksLinesAndEmptyItems) {
  for (const char* list : {"a,b c", "a, b c", " a ,\tb c , ", "a,,b c,", "a\r\nb c\r\n", "a,\u00a0b c\u00a0"})
    EXPECT_THAT(items_of(list), testing::ElementsAre("a", "b c")) << list;
  EXPECT_THAT(items_of(" , \n"), testing::IsEmpty());
}

TEST(Words, ANameHasAnyCaseAndEitherDash) {
  EXPECT_TRUE(same_name(" Election_Timeout", "election-timeout"));
  EXPECT_FALSE(same_name("electiontimeout", "election-timeout"));
  EXPECT_EQ(plain_name("STALE_READS\r"), "stale-reads");
}

TEST(Words, TheNearestNameIsSuggested) {
  constexpr std::array<std::string_view, 7> names{
      "status", "remove", "move", "restore", "--admin", "--token-file", "heartbeat_interval"};
  for (const auto& [word, meant] :
       std::initializer_list<std::pair<std::string, std::string>>{{"stauts", "status"},
                                                                  {"stat", "status"},
                                                                  {"remvoe", "remove"},
                                                                  {"mvoe", "move"},
                                                                  {"RESTOR", "restore"},
                                                                  {"-admin", "--admin"},
                                                                  {"--token", "--token-file"},
                                                                  {"--tokenfile", "--token-file"},
                                                                  {"heartbeat", "heartbeat_interval"},
                                                                  {"remove-node", "remove"}})
    EXPECT_EQ(suggestion(word, names), "; did you mean '" + meant + "'?") << word;
  for (const std::string& far : {std::string("colour"), std::string(), std::string("x"), std::string(100'000, 's')})
    EXPECT_EQ(suggestion(far, names), "") << far.substr(0, 10);
}

TEST(Words, Booleans) {
  for (const char* text : {"yes", "YES", "y", "True", "on", "1", " yes\r"})
    EXPECT_EQ(parse_boolean(text), std::optional(true)) << text;
  for (const char* text : {"no", "NO", "n", "false", "Off", "0"})
    EXPECT_EQ(parse_boolean(text), std::optional(false)) << text;
  for (const char* text : {"", "2", "-1", "maybe", "yes no"})
    EXPECT_EQ(parse_boolean(text), std::nullopt) << text;
}

}  // namespace
}  // namespace keel::typed
