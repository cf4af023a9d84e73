// The warning about a state machine that blocks the loop.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/port/session_machine.hpp"
#include "keel/port/threaded_machine.hpp"
#include "machines.hpp"
#include "server/group/stall_watch.hpp"
#include "test_executor.hpp"

namespace {
struct Audit final : keel::ForwardingMachine {
  using ForwardingMachine::ForwardingMachine;
};
}  // namespace

namespace keel::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

class Stalls : public testing::Test {
 protected:
  Stalls() {
    machine_.on_call = [this](const std::string&) { executor_.advance(cost_); };
    watch_.start([] { return StallWatch::Timeouts{100ms, 1s}; });
  }
  void apply(Duration cost) {
    cost_ = cost;
    Command command = command_at(7, "x");
    watch_.apply({&command, 1}, Index(7), [](const Result<Replies>&) {});
  }

  TestExecutor executor_;
  Duration cost_ = 3s;
  Scroll machine_;
  SessionMachine sessions_{machine_};
  std::vector<std::string> lines_;
  EventLog log_{[this](const LogLine& line) { lines_.emplace_back(line.text); }, LogLevel::warn};
  StallWatch watch_{sessions_, executor_, log_};
};

TEST_F(Stalls, TheWarningNamesMachineCallEntryTimeAndRemedy) {
  apply(449ms);
  EXPECT_THAT(lines_, ElementsAre());
  apply(3s);
  EXPECT_THAT(lines_,
              ElementsAre(AllOf(HasSubstr("machine keel::test::Scroll blocked"), HasSubstr("3000 ms in `apply`"),
                                HasSubstr("entry 7"), HasSubstr("use `keel::ThreadedMachine`"))));
}

TEST_F(Stalls, AreReportedOncePerMinuteUnlessTheyGetMuchWorse) {
  for (int i = 0; i < 4; ++i)
    apply(1s);
  apply(2s);
  executor_.advance(1min);
  apply(500ms);
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("1000 ms"), HasSubstr("3 more times"), HasSubstr("500 ms")));
}

TEST_F(Stalls, SnapshotsRestoresDigestsAndQueriesAreTimedToo) {
  auto source = watch_.snapshot();
  executor_.advance(1min);
  watch_.restore(std::move(source.value()), Index(7), [](const Result<void>&) {});
  executor_.advance(1min);
  (void)watch_.quick_digest();
  executor_.advance(1min);
  watch_.run_read_query({}, [this](ReadPoint) { executor_.advance(1s); }, [] {});
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("`save`"), HasSubstr("`load`"), HasSubstr("digest"), HasSubstr("query")));
}

TEST_F(Stalls, TheNameHasOnlyWhatRunsOnTheLoop) {
  Audit audit(sessions_);
  EXPECT_EQ(name_of_machine(audit), "keel::test::Scroll inside Audit");
  ThreadedMachine threaded(machine_, executor_);
  Audit outer(threaded);
  EXPECT_EQ(name_of_machine(outer), "Audit");
}

}  // namespace
}  // namespace keel::test
