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
    log.write(warning("refused"), Instant());
  log.write(warning("later"), Instant() + DefaultLog::period);
  const std::string text = read_until("later\n");
  EXPECT_THAT(text, testing::StartsWith("keel: warn: transport: refused\n"));
  EXPECT_THAT(text, testing::HasSubstr("refused\nkeel: 7 lines were dropped"));
  EXPECT_EQ(static_cast<std::size_t>(std::ranges::count(text, '\n')), DefaultLog::max_lines + 2);
}

TEST_F(DefaultLogTest, APipeThatNobodyReadsBlocksNobody) {
  DefaultLog log("", descriptor());
  const std::string text(10 * DefaultLog::max_line_bytes, 'x');
  Instant now;
  for (int i = 0; i < 1000; ++i)
    log.write(warning(text), now += DefaultLog::period);
  EXPECT_EQ(read_until("\n").size(), std::string_view("warn: transport: \n").size() + DefaultLog::max_line_bytes);
  // Each line that is read makes room, until one more is accepted.
  for (std::string line; !line.ends_with("end\n"); line = read_until("\n"))
    log.write(warning("end"), now += DefaultLog::period);
}

TEST_F(DefaultLogTest, NeverWritesIntoAFileThatHasTakenTheNumberOfStandardError) {
  ASSERT_EQ(::fcntl(descriptor(), F_SETFD, FD_CLOEXEC), 0);
  DefaultLog("", descriptor()).write(warning("refused"), Instant());
  ASSERT_EQ(::write(descriptor(), "data\n", 5), 5);
  EXPECT_EQ(read_until("\n"), "data\n");
}

}  // namespace
}  // namespace keel
