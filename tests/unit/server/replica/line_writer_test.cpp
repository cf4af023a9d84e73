#include "runtime/events/line_writer.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <sstream>

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace keel {
namespace {

class LineWriterTest : public testing::Test {
 protected:
  LineWriterTest() {
    if (::pipe2(ends_.data(), O_CLOEXEC) != 0) throw std::runtime_error("pipe");
  }
  ~LineWriterTest() override { close_reader(); }
  void close_reader() {
    if (ends_[0] >= 0) ::close(std::exchange(ends_[0], -1));
  }
  // The write end, for a LineWriter, which closes it.
  [[nodiscard]] int pipe() const { return ends_[1]; }
  // Reads until the writer has closed its end.
  [[nodiscard]] std::string read_all() const {
    std::string text;
    std::array<char, 4096> bytes{};
    for (ssize_t size = 0; (size = ::read(ends_[0], bytes.data(), bytes.size())) > 0;)
      text.append(bytes.data(), static_cast<std::size_t>(size));
    return text;
  }
  static std::string gap(std::uint64_t dropped) { return fmt::format("{} dropped", dropped); }

 private:
  std::array<int, 2> ends_{};
};

TEST_F(LineWriterTest, WritesEverythingBeforeItEnds) {
  std::string expected;
  {
    LineWriter writer(pipe());
    for (int i = 0; i < 1000; ++i) {
      writer.write(std::to_string(i));
      expected += std::to_string(i) + "\n";
    }
  }
  EXPECT_EQ(read_all(), expected);
}

TEST_F(LineWriterTest, NeverWaitsForAReaderAndCountsWhatItDrops) {
  std::uint64_t dropped = 0;
  const std::string line(1000, '.');
  {
    LineWriter writer(pipe(), {.max_waiting = 100'000, .patience = std::chrono::milliseconds(1), .gap = gap});
    for (int i = 0; i < 1000; ++i)
      writer.write(line);
    dropped = writer.dropped();
    EXPECT_GT(dropped, 500u);
  }
  const std::string text = read_all();  // reading unblocks the writer's thread
  EXPECT_TRUE(text.starts_with(line + "\n"));
  std::uint64_t told = 0;  // in one gap or more, anywhere: the writer's thread may make space at any time
  std::istringstream lines(text);
  for (std::string each; std::getline(lines, each);)
    told += each == line ? 0 : std::stoull(each);
  EXPECT_EQ(told, dropped);
}

TEST_F(LineWriterTest, TellsTheErrorWhenNobodyCanRead) {
  const auto before = std::signal(SIGPIPE, SIG_IGN);  // as keelkv does
  close_reader();
  {
    LineWriter writer(pipe());
    const auto late = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (writer.error() == 0 && std::chrono::steady_clock::now() < late)
      writer.write("line");
    EXPECT_EQ(writer.error(), EPIPE);
  }
  std::signal(SIGPIPE, before);
}

TEST_F(LineWriterTest, WaitsWhereSomebodyElseMadeThePipeNonBlocking) {
  ::fcntl(pipe(), F_SETFL, O_NONBLOCK);
  const std::string line(1000, '.');
  {
    LineWriter writer(pipe(), {.patience = std::chrono::milliseconds(1)});
    for (int i = 0; i < 200; ++i)
      writer.write(line);
  }
  EXPECT_EQ(read_all().size(), 200 * (line.size() + 1));
}

}  // namespace
}  // namespace keel
