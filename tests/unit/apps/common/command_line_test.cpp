#include "common/command_line.hpp"

#include <cstdlib>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sample_tool.hpp"

namespace keel::apps {
namespace {

using Words = std::vector<std::string>;

test::SampleTool accepted(const Words& words) {
  test::SampleTool tool(words);
  EXPECT_EQ(tool.error, "");
  return tool;
}
std::string refusal_of(const Words& words) { return test::SampleTool(words).error; }

TEST(CommandLine, ANumberIsNeverOctalAndNeverWraps) {
  for (const char* ten : {"10", "010", "+10", " 10 ", "1_0", "0xa"})
    EXPECT_EQ(accepted({"remove", ten}).id, 10u) << ten;
  EXPECT_EQ(accepted({"remove", "08"}).id, 8u);
  EXPECT_EQ(accepted({"log", "dump", "--from", "-010"}).from, -10);
  for (const std::string wrong : {"-1", "18446744073709551616", "1.5", "1,000", "1e3", "ten"})
    EXPECT_EQ(refusal_of({"remove", wrong}), "ID: invalid value '" + wrong + "': expected a whole number");
  EXPECT_NE(refusal_of({"log", "dump", "--from", "9223372036854775808"}), "");
}

TEST(CommandLine, SecondsMayHaveAUnit) {
  EXPECT_EQ(accepted({"remove", "1", "--timeout", "090"}).timeout, 90u);
  EXPECT_EQ(accepted({"remove", "--timeout", "1.5", "min", "1"}).timeout, 90u);
  EXPECT_THAT(refusal_of({"remove", "1", "--timeout", "1.5s"}), testing::HasSubstr("expected whole seconds"));
  for (const char* half : {"0.5", "500ms", "500 ms", "5e-1"})
    EXPECT_EQ(accepted({"log", "dump", "--seconds", half}).seconds, 0.5) << half;
  EXPECT_NE(refusal_of({"log", "dump", "--seconds", "nan"}), "");
}

TEST(CommandLine, AFlagMayStandBeforeItsCommand) {
  const auto tool = accepted({"--json", "--admin", "log", "--token-file=remove", "remove", "3"});
  EXPECT_TRUE(tool.json);
  EXPECT_EQ(tool.admin, "log") << "a value, although it is named like a command";
  EXPECT_EQ(tool.path, "remove");
  EXPECT_EQ(tool.id, 3u);
  EXPECT_EQ(accepted({"--from", "1", "log", "--seconds", "2", "dump"}).seconds, 2);
  EXPECT_EQ(refusal_of({"--json", "log", "dump"}), "unknown flag '--json'");
  EXPECT_EQ(refusal_of({"--admin", "a:1"}), "A subcommand is required");
}

TEST(CommandLine, NamesHaveAnyCaseAndEitherDashButValuesStay) {
  EXPECT_EQ(accepted({"Remove", "1", "--TOKEN_FILE=My_Token"}).path, "My_Token");
  EXPECT_EQ(accepted({"remove", "1", "--token_file", "--my_token"}).path, "--my_token");
  EXPECT_EQ(accepted({"log", "dump", "--", "--my_data"}).path, "--my_data");
  EXPECT_FALSE(accepted({"remove", "1", "--json=NO"}).json);
}

TEST(CommandLine, AnEmptyValueDoesNotTakeTheNextWord) {
  const auto tool = accepted({"remove", "1", "--token-file=", "--json"});
  EXPECT_EQ(tool.path, "");
  EXPECT_TRUE(tool.json);
}

TEST(CommandLine, AListMayHaveASpaceAfterACommaWithoutQuotes) {
  EXPECT_EQ(accepted({"--admin", "a:1,", "b:2,", "http://c:3/", "remove", "3"}).admin, "a:1, b:2, http://c:3/");
  EXPECT_EQ(accepted({"remove", "--admin", "a:1,", "3"}).id, 3u);
}

TEST(CommandLine, EveryPathKnowsTheHomeDirectory) {
  ::setenv("HOME", "/home/ada", 1);
  EXPECT_EQ(accepted({"remove", "1", "--token-file=~/token"}).path, "/home/ada/token");
  EXPECT_EQ(accepted({"log", "dump", "~/kv"}).path, "/home/ada/kv");
}

TEST(CommandLine, AMistypedNameIsRefusedWithTheNearest) {
  EXPECT_EQ(refusal_of({"remvoe", "1"}), "unknown command 'remvoe'; did you mean 'remove'?");
  EXPECT_EQ(refusal_of({"log", "dmp"}), "unknown command 'dmp'; did you mean 'dump'?");
  EXPECT_EQ(refusal_of({"\x1b[2J"}), "unknown command '\\x1b[2J': expected one of remove, log");
  EXPECT_EQ(refusal_of({"remove", "--amdin", "a:1"}), "unknown flag '--amdin'; did you mean '--admin'?");
  EXPECT_EQ(refusal_of({"-admin=a:1", "remove"}), "unknown flag '-admin'; did you mean '--admin'?");
}

TEST(CommandLine, HelpIsThatOfTheCommand) {
  for (const Words& words : {Words{"remove", "-h"}, Words{"--help", "remove"}, Words{"help", "remove"}})
    EXPECT_THAT(refusal_of(words), testing::HasSubstr("--token-file"));
}

}  // namespace
}  // namespace keel::apps
