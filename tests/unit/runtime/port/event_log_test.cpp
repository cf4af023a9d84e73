#include "keel/port/event_log.hpp"

#include <stdexcept>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// One by one: GCC needs minutes to optimize an initializer list of these variants.
std::vector<NodeEvent> some_events() {
  std::vector<NodeEvent> all;
  all.emplace_back(NodeStarted{});
  all.emplace_back(LeaderChanged{NodeId(1), Term(2)});
  all.emplace_back(StorageStalled{true});
  all.emplace_back(StorageStalled{false});
  all.emplace_back(EntrySkipped{Index(5), EntryKind(200)});
  all.emplace_back(MachineFailed{Index(9), {ErrorCode::failed, "ouch"}});
  return all;
}

std::vector<std::string> lines(LogLevels levels) {
  std::vector<std::string> all;
  EventLog log(
      [&all](const LogLine& line) {
        all.push_back(std::string(to_string(line.subject)) + " " + std::string(to_string(line.level)) + ": " +
                      std::string(line.text));
      },
      levels);
  for (const NodeEvent& event : some_events())
    log.on_event({.number = 1, .at = {}, .what = event});
  return all;
}

TEST(EventLog, WarnsOnlyOfWhatAPersonShouldLookAt) {
  EXPECT_THAT(
      lines(LogLevel::warn),
      ElementsAre(HasSubstr("log warn: a disk write takes too long"), "log warn: the disk responds again",
                  HasSubstr("log error: entry 5 has unknown kind 200"),
                  "log error: the state machine has failed at entry 9, and no more commands are applied: ouch"));
}

TEST(EventLog, EachSubjectHasALevel) {
  LogLevels levels(LogLevel::off);
  EXPECT_THAT(lines(levels), IsEmpty());
  levels.set(LogSubject::election, LogLevel::info);
  EXPECT_THAT(lines(levels), ElementsAre("election info: node 1 leads in term 2"));
}

// Otherwise each heartbeat would create events that nobody reads.
TEST(EventLog, WantsOnlyTheEventsThatItLogs) {
  const LogSink nowhere = [](const LogLine&) {};
  EXPECT_EQ(EventLog(nowhere, LogLevel::info).wants() & bit_of<CommitAdvanced>(), 0u);
  EXPECT_NE(EventLog(nowhere, LogLevel::trace).wants() & bit_of<CommitAdvanced>(), 0u);
  EXPECT_EQ(EventLog({}, LogLevel::trace).wants(), 0u) << "there is no log";
}

TEST(EventLog, SurvivesASinkThatThrows) {
  EventLog log([](const LogLine&) { throw std::runtime_error("the disk is full"); });
  EXPECT_NO_THROW(log.on_event({.number = 1, .at = {}, .what = NodeStopped{}}));
}

TEST(LogLevels, AreWrittenAsTheyAreParsed) {
  const auto levels = LogLevels::parse("info,election=debug,transport=off");
  ASSERT_TRUE(levels);
  EXPECT_EQ(levels->text(), "info,election=debug,transport=off");
  EXPECT_TRUE(levels->include(LogSubject::election, LogLevel::debug));
  EXPECT_FALSE(levels->include(LogSubject::transport, LogLevel::error));
  EXPECT_THAT(LogLevels::parse("x=info").error().message, HasSubstr("unknown subject 'x': expected one of election,"));
  EXPECT_EQ(LogLevels::parse("INFO, Election = Debug, log=WARNING,").value().text(), "info,election=debug,log=warn");
  EXPECT_THAT(LogLevels::parse("loud").error().message, HasSubstr("unknown level 'loud'"));
}

}  // namespace
}  // namespace keel
