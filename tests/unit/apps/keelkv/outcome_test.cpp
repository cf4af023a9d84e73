#include "keelkv/server/outcome.hpp"

#include <fstream>
#include <set>

#include <gmock/gmock.h>

namespace keelkv {
namespace {

using testing::HasSubstr;
using testing::Not;

// All codes, up to the last one that to_string knows.
std::vector<ErrorCode> every_code() {
  std::vector<ErrorCode> codes;
  for (int number = 0; number <= static_cast<int>(ErrorCode::reply_lost); ++number)
    codes.push_back(static_cast<ErrorCode>(number));
  return codes;
}

std::string word_of(const std::string& error) { return error.substr(0, error.find(' ')); }

// The row for this word in the documentation's table.
std::string row_of(const std::string& word) {
  std::ifstream file(KEEL_SOURCE_DIR "/docs/reference/keelkv.md");
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("| `" + word + "`")) return line;
  }
  return {};
}

TEST(Outcome, ErrorCodesEndWhereTheTestsThinkTheyDo) {
  EXPECT_NE(to_string(ErrorCode::reply_lost), "unknown");
  EXPECT_EQ(to_string(static_cast<ErrorCode>(static_cast<int>(ErrorCode::reply_lost) + 1)), "unknown");
}

// If the outcome is unknown, the client must be told so. If a write did not take effect, it must learn that it can
// retry.
TEST(Outcome, TheFirstWordOfAWritesErrorTellsItsClass) {
  const std::set<std::string> not_written = {"CLUSTERDOWN", "TRYAGAIN", "BUSY", "ERR"};
  for (const ErrorCode code : every_code()) {
    SCOPED_TRACE(to_string(code));
    const std::string error = write_failure({code, "why"});
    if (outcome_of(code) == Outcome::unknown) {
      EXPECT_EQ(word_of(error), "TIMEOUT");
      EXPECT_THAT(error, HasSubstr("may or may not have been applied"));
      EXPECT_THAT(error, HasSubstr(std::string(to_string(code))));
    } else {
      EXPECT_TRUE(not_written.contains(word_of(error))) << error;
      EXPECT_THAT(error, testing::AnyOf(HasSubstr("nothing was written"), HasSubstr("never be applied")));
    }
  }
}

TEST(Outcome, TheClassOfEachCodeThatACommandEndsWithIsDocumentedInItsWordsRow) {
  for (const ErrorCode code :
       {ErrorCode::not_leader, ErrorCode::no_leader, ErrorCode::overloaded, ErrorCode::too_large, ErrorCode::wrong_term,
        ErrorCode::stopping, ErrorCode::invalid, ErrorCode::discarded, ErrorCode::timed_out, ErrorCode::leadership_lost,
        ErrorCode::storage_failed, ErrorCode::failed}) {
    const std::string word = word_of(write_failure({code, "why"}));
    EXPECT_THAT(row_of(word), HasSubstr("`" + std::string(to_string(code)) + "`")) << word;
  }
}

TEST(Outcome, AnOutageIsWhatClusterdownAndTryagainReport) {
  const std::set<std::string> words = {"CLUSTERDOWN", "TRYAGAIN"};
  for (const ErrorCode code : every_code()) {
    EXPECT_EQ(is_outage_for_write(code), words.contains(word_of(write_failure({code, "why"})))) << to_string(code);
    EXPECT_EQ(is_outage_for_read(code), words.contains(word_of(read_failure({code, "why"})))) << to_string(code);
  }
}

TEST(Outcome, AnOvertakenWriteIsNotBlamedOnTheLeadership) {
  EXPECT_THAT(write_failure({ErrorCode::wrong_term, "why"}),
              testing::AllOf(HasSubstr("later writes"), Not(HasSubstr("leadership"))));
}

// A read changes nothing, so its outcome is never unknown.
TEST(Outcome, AReadsErrorIsAlwaysSafeToTryAgain) {
  const std::set<std::string> again = {"CLUSTERDOWN", "TRYAGAIN", "BUSY"};
  for (const ErrorCode code : every_code()) {
    const std::string error = read_failure({code, "why"});
    EXPECT_TRUE(again.contains(word_of(error))) << error;
    EXPECT_THAT(error, Not(HasSubstr("written")));
  }
}

}  // namespace
}  // namespace keelkv
