#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/admin/configuration_text.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::Pair;

std::string refusal(std::string_view text) {
  const auto changed = change_settings({}, text);
  return changed ? "accepted" : changed.error().message;
}

TEST(AdminTexts, ChangeSettings) {
  const ClusterSettings current{.heartbeat_interval = 50ms, .pre_vote = false};
  const auto next = change_settings(current,
                                    "election_timeout=2s, heartbeat_interval=default,write_stall_timeout=0ms, "
                                    "max_uncommitted_bytes=64mb, format_level=2");
  ASSERT_TRUE(next) << next.error().message;
  EXPECT_EQ(
      *next->settings,
      (ClusterSettings{
          .election_timeout = 2s, .write_stall_timeout = 0s, .pre_vote = false, .max_uncommitted_bytes = 64u << 20}));
  EXPECT_THAT(texts_of(*next->settings),
              ElementsAre(Pair("election_timeout", "2s"), Pair("max_uncommitted_bytes", "64mb"), Pair("pre_vote", "no"),
                          Pair("write_stall_timeout", "0s")));
}

TEST(AdminTexts, EveryShownValueCanBeSet) {
  const ClusterSettings odd{.election_timeout = 1234567ns, .heartbeat_interval = 90s, .max_uncommitted_bytes = 1000};
  std::string text;
  for (const std::string_view part :
       {"election_timeout=1234567ns", "heartbeat_interval=90s", "max_uncommitted_bytes=1000"})
    text += (text.empty() ? "" : ",") + std::string(part);
  EXPECT_EQ(*change_settings({}, text)->settings, odd);
  EXPECT_THAT(texts_of(odd), ElementsAre(Pair("election_timeout", "1234567ns"), Pair("heartbeat_interval", "90s"),
                                         Pair("max_uncommitted_bytes", "1000")));
}

TEST(AdminTexts, RefuseWhatIsNotASetting) {
  EXPECT_EQ(refusal(""),
            "unknown setting '': expected one of format_level, election_timeout, heartbeat_interval, "
            "write_stall_timeout, pre_vote, "
            "eager_commit, max_uncommitted_bytes, lease");
  EXPECT_EQ(refusal("pre_vote"), "'' is not a value for pre_vote: expected yes or no, or default");
  EXPECT_EQ(refusal("lease 2s"), "'lease 2s' is not a change: expected NAME=VALUE, as in lease=2s");
  EXPECT_EQ(refusal("pre_vote=2"), "'2' is not a value for pre_vote: expected yes or no, or default");
  for (const char* text : {"election_timeout=2", "election_timeout=-2s", "election_timeout=99999999999999999999s",
                           "election_timeout=99999999999999s", "max_uncommitted_bytes=5s"})
    EXPECT_NE(refusal(text), "accepted") << text;
}

TEST(AdminTexts, ChangePriorities) {
  const auto changes = parse_member_changes("4 voter 10.0.0.4:7101 priority=0, 2 priority=255");
  ASSERT_TRUE(changes) << changes.error().message;
  EXPECT_EQ((*changes)[0].priority, 0);
  EXPECT_EQ((*changes)[1], (MemberChange{.id = NodeId(2), .priority = 255}));
  for (const char* text : {"3 Priority = 0100", "3 priority= 100", "3 priority =100"})
    EXPECT_EQ(parse_member_changes(text).value().front().priority, 100) << text;
  for (const char* text : {"2 priority=256", "2 priority=", "2 priority=1 priority=2", "2 priority=-1"})
    EXPECT_FALSE(parse_member_changes(text)) << text;
}

TEST(AdminTexts, TakeSettingsAsPeopleTypeThem) {
  const auto next = change_settings({.heartbeat_interval = 50ms},
                                    " Election-Timeout = 1.5 s ,\nPRE_VOTE=False, max-uncommitted-bytes=64 MiB, "
                                    "heartbeat_interval=Default, format-level=02,");
  ASSERT_TRUE(next) << next.error().message;
  EXPECT_EQ(
      *next,
      (ClusterChange{ClusterSettings{.election_timeout = 1500ms, .pre_vote = false, .max_uncommitted_bytes = 64u << 20},
                     2}));
  EXPECT_THAT(refusal("heartbeat=50ms"), testing::EndsWith("; did you mean 'heartbeat_interval'?"));
}

TEST(AdminTexts, TakeChangesAsPeopleTypeThem) {
  EXPECT_THAT(parse_member_changes(" 010  Voter\t10.0.0.4:7101 ,\n3 NONE, 2 Priority=010,").value(),
              ElementsAre(MemberChange{.id = NodeId(10), .role = MemberRole::voter, .address = "10.0.0.4:7101"},
                          MemberChange{.id = NodeId(3), .role = MemberRole::none},
                          MemberChange{.id = NodeId(2), .priority = 10}));
  EXPECT_EQ(parse_member_changes("4 voter a:07101").value().front().address, "a:7101");
  EXPECT_THAT(parse_member_changes("3 leaner").error().message, testing::EndsWith("; did you mean 'learner'?"));
  for (const char* text : {"", " , ", "3", "0 none", "-3 none", "3 voter none", "3 a\x1b:1", "3 10.0.0.010:1"})
    EXPECT_FALSE(parse_member_changes(text)) << text;
}

TEST(AdminTexts, KnowWhichChangesAreInForce) {
  Configuration now{.members = {{.id = NodeId(1), .address = "a:1"},
                                {.id = NodeId(2), .role = MemberRole::learner, .wanted_role = MemberRole::voter}}};
  const auto holds = [&](const char* text) { return is_in_force(parse_member_changes(text).value().front(), now); };
  for (const char* text : {"1 voter", "1 a:1 priority=100", "3 none"})
    EXPECT_TRUE(holds(text)) << text;
  for (const char* text :
       {"1 none", "1 voter b:1", "1 priority=1", "2 learner", "2 voter", "3 voter", "3 priority=100"})
    EXPECT_FALSE(holds(text)) << text;
  EXPECT_TRUE(is_in_force(ClusterChange{ClusterSettings{}, 1}, now));
  EXPECT_FALSE(is_in_force(ClusterChange{.format_level = 2}, now));
  EXPECT_FALSE(is_in_force(ClusterChange{ClusterSettings{.pre_vote = true}}, now));
  now.joint = true;
  EXPECT_FALSE(holds("1 voter")) << "the change may still be undone";
}

}  // namespace
}  // namespace keel::test
