#include "keelkv/server/logs.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "temporary_directory.hpp"

namespace keelkv {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;

// What a node writes at `levels` if it logs this line so many times.
std::vector<std::string> written(const LogLevels& levels, const LogLine& line, int times = 1) {
  const test::TemporaryDirectory folder;
  const std::string path = (folder.path() / "log").string();
  {
    LineWriter writer(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600),
                      {.patience = std::chrono::minutes(1)});
    Logs logs(NodeId(7), levels, writer);
    for (int i = 0; i < times; ++i)
      logs.write(line);
  }
  std::ifstream file(path);
  std::vector<std::string> all;
  for (std::string text; std::getline(file, text);)
    all.push_back(text);
  return all;
}

TEST(Logs, ALineHasNodeSubjectAndLevel) {
  const LogLine line{LogSubject::snapshot, LogLevel::warn, "no space"};
  EXPECT_THAT(written(LogLevels(), line), ElementsAre(AllOf(HasSubstr(" keelkv 7 snapshot "), EndsWith(": no space"))));
  EXPECT_THAT(written(LogLevel::error, line), ElementsAre());
}

TEST(Logs, DoNotRepeatThemselvesWithoutEnd) {
  EXPECT_EQ(written(LogLevels(), {LogSubject::log, LogLevel::error, "entry 5 is damaged"}, 1000).size(), 5u);
}

}  // namespace
}  // namespace keelkv
