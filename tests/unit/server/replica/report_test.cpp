// Reports and configurations as JSON, and back.
#include "keel/replica/report.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

std::string refused_configuration(std::string_view json) {
  const auto parsed = parse_configuration(json);
  return parsed ? "accepted" : parsed.error().message;
}

Configuration all_kinds_of_members() {
  Configuration configuration;
  configuration.joint = true;
  configuration.format_level = 7;
  configuration.settings = {.election_timeout = 2s, .pre_vote = false, .max_uncommitted_bytes = 1001};
  configuration.members = {{.id = NodeId(1), .old_role = MemberRole::voter, .address = "10.0.0.1:7101", .priority = 0},
                           {.id = NodeId(2), .role = MemberRole::witness, .data = "10.0.0.2:6379"},
                           {.id = NodeId(3), .role = MemberRole::learner, .data = "\xff\x01\"", .added = Index(41)},
                           {.id = NodeId(~0ull), .role = MemberRole::none, .old_role = MemberRole::voter}};
  return configuration;
}

// mission: 30
TEST(Report, AConfigurationSurvivesAsJson) {
  const Configuration before = all_kinds_of_members();
  ASSERT_TRUE(validate(before)) << validate(before).error().message;
  const auto after = parse_configuration(to_json(before));
  ASSERT_TRUE(after) << after.error().message;
  EXPECT_EQ(*after, before);
}

TEST(Report, AConfigurationWrittenByHandNeedsOnlyWhatDiffersFromTheDefaults) {
  const auto parsed =
      parse_configuration(R"( {"members": [{"id": 2, "address": "b:1"}, {"id": 1, "address": "a:1"}]} )");
  ASSERT_TRUE(parsed) << parsed.error().message;
  EXPECT_EQ(parsed->members,
            (std::vector<Member>{{.id = NodeId(1), .address = "a:1"}, {.id = NodeId(2), .address = "b:1"}}));
  EXPECT_EQ(parsed->settings, ClusterSettings());
}

TEST(Report, WhatIsNoConfigurationIsRefused) {
  EXPECT_THAT(refused_configuration("[1]"), HasSubstr("JSON object"));
  EXPECT_THAT(refused_configuration(R"({"members": 3})"), HasSubstr("'members'"));
  EXPECT_THAT(refused_configuration(R"({"members": [{"id": -1}]})"), HasSubstr("'members'"));
  EXPECT_THAT(refused_configuration(R"({"members": [{"id": 1, "priority": 256}]})"), HasSubstr("'members'"));
  EXPECT_THAT(refused_configuration(R"({"members": [{"id": 1, "role": "king"}]})"),
              HasSubstr("member 1: a role is one of none, learner"));
  EXPECT_THAT(refused_configuration(R"({"members": [{"id": 1, "data_hex": "0"}]})"), HasSubstr("hexadecimal"));
  EXPECT_THAT(refused_configuration(R"({"members": [{"id": 1}], "settings": {"speed": "1"}})"),
              HasSubstr("unknown setting 'speed'"));
  EXPECT_NE(refused_configuration(R"({"members": []})"), "accepted");
  EXPECT_NE(refused_configuration(R"({"members": [{"id": 1}, {"id": 1}]})"), "accepted");
}

// mission: 30
TEST(Report, ANodesReportSurvivesAsJson) {
  NodeReport before;
  before.cluster = "orders \"1\"";
  before.id = 3;
  before.ready = true;
  before.failure = "the disk is gone";
  before.term = ~0ull;
  before.commit_times = {.sum_us = 5, .counts = {0, 1, 2}};
  before.settings = {{"election_timeout", "1s"}};
  before.members.resize(2);
  before.members[1].connected = false;
  before.members[1].silent_ms = 0;
  const std::string json = to_json(before);
  const auto after = parse_report(json);
  ASSERT_TRUE(after) << after.error().message;
  EXPECT_EQ(*after, before);
  EXPECT_EQ(to_json(*after), json);
}

TEST(Report, FieldsOfOtherVersionsAreNoError) {
  const auto report = parse_report(R"({"id": 2, "invented_later": {"x": [1]}})");
  ASSERT_TRUE(report) << report.error().message;
  EXPECT_EQ(report->id, 2u);
  EXPECT_FALSE(parse_report(R"({"id": "2"})"));
}

}  // namespace
}  // namespace keel::test
