#include "server/replica/default_log.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel {
namespace {

class DefaultLogTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_EQ(::pipe(ends_.data()), 0); }
  void TearDown() override {
    for (const int end : ends_)
      ::close(end);
  }
  [[nodiscard]] int descriptor() const { return ends_[1]; }
  static LogLine warning(std::string_view text) { return {LogSubject::transport, LogLevel::warn, text}; }
  std::string read_until(std::string_view end) {
    std::string text;
    for (char next = 0; !text.ends_with(end) && ::read(ends_[0], &next, 1) == 1;)
      text += next;
    return text;
  }

 private:
  std::array<int, 2> ends_{};
};

TEST_F(DefaultLogTest, WritesSoManyLinesInAPeriodAndThenSaysWhatItHasDropped) {
  DefaultLog log("keel: ", descriptor());
  for (std::size_t i = 0; i < DefaultLog::max_lines + 7; ++i)
    log.write(warning("refused"), Instant(), WallTime());
  log.write(warning("later"), Instant() + DefaultLog::period, WallTime());
  const std::string text = read_until("later\n");
  EXPECT_THAT(text, testing::StartsWith("1970-01-01T00:00:00.000Z keel: warn: transport: refused\n"));
  EXPECT_THAT(text, testing::HasSubstr("refused\n1970-01-01T00:00:00.000Z keel: 7 lines were dropped"));
  EXPECT_EQ(static_cast<std::size_t>(std::ranges::count(text, '\n')), DefaultLog::max_lines + 2);
}

TEST_F(DefaultLogTest, LimitsOnlyWarningsAndErrors) {
  DefaultLog log("", descriptor());
  const WallTime time(std::chrono::milliseconds(86'400'012));
  for (std::size_t i = 0; i < 2 * DefaultLog::max_lines; ++i)
    log.write({LogSubject::election, LogLevel::debug, "vote"}, Instant(), time);
  log.write(warning("last"), Instant(), time);
  const std::string text = read_until("last\n");
  EXPECT_THAT(text, testing::StartsWith("1970-01-02T00:00:00.012Z debug: election: vote\n"));
  EXPECT_EQ(static_cast<std::size_t>(std::ranges::count(text, '\n')), 2 * DefaultLog::max_lines + 1);
}

TEST(DefaultLevels, AreWarningsUnlessASubjectIsBelowInfo) {
  EXPECT_EQ(levels_for_default_log(LogLevel::info).of(LogSubject::election), LogLevel::warn);
  EXPECT_EQ(levels_for_default_log(LogLevel::off).of(LogSubject::election), LogLevel::off);
  EXPECT_EQ(levels_for_default_log(LogLevel::debug).of(LogSubject::election), LogLevel::debug);
  const LogLevels some = LogLevels::parse("error,transport=debug,election=info").value();
  EXPECT_EQ(levels_for_default_log(some).text(), some.text());
}

TEST_F(DefaultLogTest, APipeThatNobodyReadsBlocksNobody) {
  DefaultLog log("", descriptor());
  const std::string text(10 * DefaultLog::max_line_bytes, 'x');
  Instant now;
  for (int i = 0; i < 1000; ++i)
    log.write(warning(text), now += DefaultLog::period, WallTime());
  EXPECT_EQ(read_until("\n").size(),
            std::string_view("1970-01-01T00:00:00.000Z warn: transport: \n").size() + DefaultLog::max_line_bytes);
  // Each line that is read makes room, until one more is accepted.
  for (std::string line; !line.ends_with("end\n"); line = read_until("\n"))
    log.write(warning("end"), now += DefaultLog::period, WallTime());
}

TEST_F(DefaultLogTest, NeverWritesIntoAFileThatHasTakenTheNumberOfStandardError) {
  ASSERT_EQ(::fcntl(descriptor(), F_SETFD, FD_CLOEXEC), 0);
  DefaultLog("", descriptor()).write(warning("refused"), Instant(), WallTime());
  ASSERT_EQ(::write(descriptor(), "data\n", 5), 5);
  EXPECT_EQ(read_until("\n"), "data\n");
}

}  // namespace
}  // namespace keel
