// The directory of a host that a release has written (tests/golden/writers/host.cpp), and the format levels of its groups.
#include <fstream>

#include <gtest/gtest.h>

#include "golden_data.hpp"
#include "keel/host.hpp"
#include "key_counters.hpp"
#include "reserved_port.hpp"
#include "server/admin/admin_client.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class ReleasedHost : public testing::Test {
 protected:
  static constexpr CallOptions patient{.timeout = std::chrono::minutes(2)};

  explicit ReleasedHost(std::string_view release = "0.3.0") { unpack_golden(release, "host", folder_.path()); }

  [[nodiscard]] Host open(const std::string& directory = "host") const { return try_open(directory).value(); }
  [[nodiscard]] Result<Host> try_open(const std::string& directory = "host") const {
    HostOptions options{.cluster = "shop",
                        .id = 1,
                        .hosts = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                        .directory = folder_.path() / directory};
    options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
    options.sessions = sessions_;
    options.start = Start::new_cluster;
    options.log_levels = LogLevel::off;
    options.segment_bytes = 64u << 10;
    options.admin.listen = "127.0.0.1:0";
    return Host::open(options);
  }
  static std::string count_of(const Host& host, std::uint64_t group, const std::string& key) {
    const auto query = [&](const Counters& counters) { return counters.get(key); };
    return host.group(group).value().read<Counters>(query, {.timeout = patient.timeout}).get().value();
  }
  // After a command, which wakes the group.
  static std::uint32_t level_of(const Host& host, std::uint64_t id) {
    const Group group = host.group(id).value();
    group.submit("0", patient).get().value();
    return group.status().get().value().members->format_level;
  }
  static void raise_level(const Host& host) {
    const std::string address = host.admin_address();
    const AdminAddress port{.host = "127.0.0.1",
                            .port = address.substr(address.find(':') + 1),
                            .user = "root",
                            .password = "password of root"};
    const std::string change = R"({"settings":"format_level=)" + std::to_string(newest_format) + R"("})";
    const AdminReply reply = ask_admin(port, "/members", change, patient.timeout).value();
    ASSERT_EQ(reply.status, 200u) << reply.body;
  }
  static void expect_whole(const Host& host) {
    EXPECT_EQ(count_of(host, 1, "a"), "60");
    EXPECT_EQ(count_of(host, 1, "z"), "elsewhere");
    EXPECT_EQ(count_of(host, 2, "z"), "2");
    EXPECT_EQ(count_of(host, 4, "a"), "61");
    const NodeStatus status = host.group(1)->status().get().value();
    EXPECT_EQ(status.timers, 1u);
    ASSERT_TRUE(status.consumers.contains("export"));
    EXPECT_EQ(host.group(1)->follow(status.consumers.at("export")).next().get().value().at(0).text(), "c");
    EXPECT_FALSE(host.group(3));
  }
  void raise_and_expect_whole() const {
    Host host = open();
    ASSERT_TRUE(host.create_group({.id = 5, .voters = {1}}, patient).get());
    ASSERT_NO_FATAL_FAILURE(raise_level(host));
    ASSERT_TRUE(host.create_group({.id = 6, .voters = {1}}, patient).get());
    EXPECT_EQ(level_of(host, 6), newest_format) << "from its first command on";
    for (const std::uint64_t group : {1, 2, 4, 5}) {
      while (level_of(host, group) != newest_format) {  // the timeout of the test ends it
      }
    }
    host.close();
    expect_whole(open());
  }
  void expect_whole_at_level_four() const {
    Host host = open();
    expect_whole(host);
    EXPECT_EQ(host.create_group({.id = 3, .voters = {1}}, patient).get().error().code, ErrorCode::exists);
    ASSERT_TRUE(host.create_group({.id = 5, .voters = {1}}, patient).get());
    ASSERT_TRUE(host.import_group({.id = 6, .voters = {1}}, folder_.path() / "backup", {}, patient).get());
    EXPECT_EQ(count_of(host, 6, "a"), "60");
    EXPECT_EQ(host.group(6)->status().get().value().timers, 1u);
    for (const std::uint64_t group : {1, 2, 4, 5, 6})
      EXPECT_EQ(level_of(host, group), 4u) << "group " << group;
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
  std::optional<SessionLimits> sessions_ = SessionLimits();
};

class ReleasedHostOfLevel3 : public ReleasedHost {
 protected:
  ReleasedHostOfLevel3() : ReleasedHost("0.4.0") {}
};

class ReleasedHostOfLevel4 : public ReleasedHost {
 protected:
  ReleasedHostOfLevel4() : ReleasedHost("0.5.0") {}
};

class ReleasedHostOf060 : public ReleasedHost {
 protected:
  ReleasedHostOf060() : ReleasedHost("0.6.0") {}
};

TEST_F(ReleasedHostOf060, NeedsItsOptionOfSessionsOnlyUntilLevelFiveWhichAlsoReachesIdleGroups) {
  sessions_.reset();
  EXPECT_THAT(try_open().error().message, testing::HasSubstr("HostOptions::sessions"));
  sessions_.emplace();
  Host host = open();
  expect_whole(host);
  ASSERT_NO_FATAL_FAILURE(raise_level(host));
  while (host.group(2)->status().get().value().members->format_level != newest_format) {  // the test's timeout ends it
  }
  ASSERT_TRUE(host.create_group({.id = 5, .voters = {1}}, patient).get());
  host.close();
  sessions_.reset();
  expect_whole(open());
}

TEST_F(ReleasedHost, HasLevelFourInOldAndNewGroups) { expect_whole_at_level_four(); }
TEST_F(ReleasedHostOfLevel3, HasLevelFourInOldAndNewGroups) { expect_whole_at_level_four(); }
TEST_F(ReleasedHostOfLevel4, HasLevelFourInOldAndNewGroups) { expect_whole_at_level_four(); }
TEST_F(ReleasedHostOf060, HasLevelFourInOldAndNewGroups) { expect_whole_at_level_four(); }

TEST_F(ReleasedHostOfLevel3, TakesAFloorForAGroupAtOnce) {
  EXPECT_TRUE(open().create_group({.id = 5, .voters = {1}, .min_election_voters = 1}, patient).get());
}

TEST_F(ReleasedHost, SurvivesADamagedBlockInEachOldSegmentAfterItsFirstStart) {
  open().close();
  for (const auto& file : std::filesystem::directory_iterator(folder_.path() / "host")) {
    if (file.path().filename().string().starts_with("groups.log-")) std::fstream(file.path()) << std::string(4096, 'x');
  }
  expect_whole(open());
}

TEST_F(ReleasedHost, RaisesEveryGroupWithTheCatalogue) { raise_and_expect_whole(); }
TEST_F(ReleasedHostOf060, RaisesEveryGroupWithTheCatalogue) { raise_and_expect_whole(); }

TEST_F(ReleasedHost, ImportsNoBackupOfAHigherFormatLevelBeforeItIsRaised) {
  const std::filesystem::path backup = folder_.path() / "newer-backup";
  Host host = open("newer");
  ASSERT_TRUE(host.create_group({.id = 1, .voters = {1}}, patient).get());
  ASSERT_EQ(level_of(host, 1), newest_format);
  ASSERT_TRUE(host.group(1)->backup(backup).get());
  host.close();

  host = open();
  const auto refused = host.import_group({.id = 5, .voters = {1}}, backup, {}, patient).get();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::wrong_version);
  ASSERT_NO_FATAL_FAILURE(raise_level(host));
  EXPECT_TRUE(host.import_group({.id = 5, .voters = {1}}, backup, {}, patient).get());
}

}  // namespace
}  // namespace keel::test
