// What keelctl status makes of a leader's report.
#include <gmock/gmock.h>

#include "held_admin_port.hpp"
#include "keel/replica/report.hpp"

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class KeelctlStatus : public testing::Test {
 protected:
  KeelctlStatus() {
    report_.id = report_.leader = 1;
    report_.role = "leader";
    report_.ready = true;
    report_.space = {{.use = "command", .floor_bytes = 1000, .room_bytes = 1001}};
    for (std::uint64_t id = 1; id <= 3; ++id) {
      MemberReport& member = report_.members.emplace_back();
      member.id = id;
      member.role = "voter";
      member.can_stop = false;
    }
  }
  [[nodiscard]] std::string shown(std::vector<std::string> flags = {}) const {
    HeldAdminPort port;
    flags.insert(flags.begin(), {KEEL_APP_KEELCTL, "status", "--admin", port.address()});
    ChildProcess status(flags);
    EXPECT_TRUE(port.await_request());
    port.answer(to_json(report_));
    EXPECT_TRUE(status.wait(in(patience)));
    return all_said(status.out()) + all_said(status.err());
  }

  NodeReport report_;
};

TEST_F(KeelctlStatus, ShowsTheRowsOfSpaceOnlyWhenItIsShort) {
  EXPECT_THAT(shown(), AllOf(HasSubstr("ready"), Not(HasSubstr("disk space left"))));
  report_.space.front().room_bytes = 0;
  EXPECT_THAT(shown(), testing::ContainsRegex("disk space left for +node 1\n  command +none\n"));
}

TEST_F(KeelctlStatus, SaysWhyANodeHasFailed) {
  report_.ready = false;
  report_.not_ready = "this node has failed; its log and its status say why";
  report_.failure = "the disk is gone";
  EXPECT_THAT(shown(), AllOf(HasSubstr("failed: the disk is gone"), Not(HasSubstr("say why"))));
}

TEST_F(KeelctlStatus, SaysYesOrNoToARollback) {
  EXPECT_THAT(shown(), Not(HasSubstr("rollback")));
  report_.machine_version = 2;
  EXPECT_THAT(shown(), HasSubstr("rollback to version 1 of the state machine: yes"));
  report_.cluster_machine_version = 2;
  EXPECT_THAT(shown(), HasSubstr("rollback to version 1 of the state machine: no"));
  report_.used_machine_version = 1;
  EXPECT_THAT(shown(), HasSubstr("rollback to version 1 of the state machine: yes"));
}

TEST_F(KeelctlStatus, NamesTheNodeThatKeepsAnotherFromStopping) {
  report_.members.back().replication = "snapshot";
  EXPECT_THAT(shown({"--can-stop", "2"}), HasSubstr("node 2 must not be stopped now: node 3 is catching up"));
  report_.members.back().connected = false;
  EXPECT_THAT(shown({"--can-stop", "2"}), AllOf(HasSubstr("node 3 is down"), Not(HasSubstr("space"))));
}

}  // namespace
}  // namespace keel::test
