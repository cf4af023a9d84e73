// Clusters of keelkv on the data that earlier releases have written, with the answers that those gave.
#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "golden_data.hpp"
#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

class KeelkvUpgrade : public testing::Test {
 protected:
  static testing::AssertionResult keelctl_says(std::vector<std::string> words, int status, std::string_view text) {
    words.insert(words.begin(), KEEL_APP_KEELCTL);
    const Ended ended = run(std::move(words));
    if (ended.status == status && (ended.out + ended.err).contains(text)) return testing::AssertionSuccess();
    return testing::AssertionFailure() << ended.out << ended.err;
  }
  [[nodiscard]] std::filesystem::path file(const std::string& name) const {
    return std::filesystem::path(cluster_.data(0)).parent_path() / name;
  }
  [[nodiscard]] std::string admin(std::size_t node) const {
    return "127.0.0.1:" + std::to_string(admin_[node].number());
  }
  bool start(std::size_t node, std::vector<std::string> flags = {}) {
    flags.insert(flags.end(), {"--admin", admin(node)});
    return cluster_.start(node, [] {}, flags);
  }
  void expect_answers(std::size_t node, const std::string& answers = "answers",
                      const std::string& queries = "queries") {
    const Ended asked =
        run({"sh", "-c", R"(redis-cli --no-raw -p "$0" < "$1")", std::to_string(cluster_.port(node)), file(queries)});
    EXPECT_EQ(asked.out, whole_file(file(answers))) << "node " << node + 1;
  }
  void start_and_expect_answers() {
    ASSERT_TRUE(start(0) && start(1) && start(2));
    ASSERT_TRUE(cluster_.await_leader());
    ASSERT_TRUE(cluster_.await_same_state());
    for (const std::size_t node : {0, 1, 2})
      expect_answers(node);
  }
  void restore_and_expect_answers() {
    std::filesystem::remove_all(cluster_.data(0));
    cluster_.found_with(1);
    ASSERT_TRUE(keelctl_says({"restore", file("backup"), cluster_.data(0), "--id", "1", "--name", "keelkv", "--cluster",
                              "1=" + cluster_.peer_address(0)},
                             0, ""));
    ASSERT_TRUE(start(0));
    ASSERT_TRUE(cluster_.await_leader());
    expect_answers(0, "backup-answers");
  }

  KeelkvCluster cluster_{3, {"--election-timeout", "500ms", "--heartbeat", "50ms", "--command-timeout", "60s"}};
  std::vector<ReservedPort> admin_ = std::vector<ReservedPort>(3);
};

TEST_F(KeelkvUpgrade, ContinuesAClusterOfTheFirstRelease) {
  unpack_golden("0.1.0", "keelkv", file(""));
  const Ended refused = run(cluster_.command(0));
  EXPECT_NE(refused.status, 0);
  EXPECT_THAT(refused.err, testing::HasSubstr("keelctl upgrade DIR"));
  EXPECT_TRUE(keelctl_says({"log", "verify", cluster_.data(0)}, 2, "keelctl upgrade DIR"));
  for (const std::size_t node : {0, 1, 2})
    ASSERT_TRUE(keelctl_says({"upgrade", cluster_.data(node)}, 0, "First members: 1=127.0.0.1:27101,"));
  EXPECT_TRUE(keelctl_says({"upgrade", cluster_.data(0)}, 0, "nothing to do"));
  ASSERT_NO_FATAL_FAILURE(start_and_expect_answers());
  expect_answers(0, "rule-answers", "rule-queries");

  EXPECT_THAT(run({KEEL_APP_KEELCTL, "settings", "--admin", admin(0)}).out, testing::ContainsRegex("format_level +4 "));
  for (const std::size_t node : {0, 1})
    ASSERT_EQ(cluster_.client(node)->call({"SAVE"}).value().text, "OK");
  EXPECT_TRUE(
      keelctl_says({"backup", "--from", "127.0.0.1:" + std::to_string(cluster_.port(0)), file("backup")}, 0, ""));
  cluster_.kill(2);
  std::filesystem::remove_all(cluster_.data(2));
  ASSERT_TRUE(start(2, {"--join", admin(0) + "," + admin(1)}));
  ASSERT_TRUE(cluster_.await_same_state());
  expect_answers(2);
}

// Release 0.4 has version 3, and only database 0.
TEST_F(KeelkvUpgrade, GivesAnOldClusterMoreDatabases) {
  unpack_golden("0.4.0", "keelkv", file(""));
  ASSERT_NO_FATAL_FAILURE(start_and_expect_answers());
  const std::size_t node = (cluster_.await_leader().value() + 1) % 3;
  const auto follower = cluster_.client(node);
  ASSERT_TRUE(keelctl_says({"verify", "--admin", admin(0)}, 0, ""));  // so all members have reported
  EXPECT_EQ(follower->call({"SET", "new", "zero"}).value().text, "OK");
  EXPECT_EQ(follower->call({"SELECT", "1"}).value().text, "OK");
  EXPECT_EQ(follower->call({"SET", "new", "one"}).value().text, "OK");
  EXPECT_EQ(follower->call({"SAVE"}).value().text, "OK");

  cluster_.kill(node);
  ASSERT_TRUE(start(node));
  ASSERT_TRUE(cluster_.await_same_state());
  const auto again = cluster_.client(node);
  EXPECT_EQ(again->call({"GET", "new"}).value().text, "zero");
  EXPECT_EQ(again->call({"SELECT", "1"}).value().text, "OK");
  EXPECT_EQ(again->call({"GET", "new"}).value().text, "one");
}

TEST_F(KeelkvUpgrade, StatusSaysWhatTheFormatLevelLacksUntilItIsRaised) {
  unpack_golden("0.6.0", "keelkv", file(""));
  ASSERT_NO_FATAL_FAILURE(start_and_expect_answers());
  const std::string leader = admin(cluster_.await_leader().value());
  const auto status = [&] { return run({KEEL_APP_KEELCTL, "status", "--admin", leader}).out; };
  ASSERT_TRUE(keelctl_says({"verify", "--admin", leader}, 0, ""));  // so all members have reported
  EXPECT_THAT(status(), testing::HasSubstr("keelctl settings format_level=5"));
  ASSERT_TRUE(keelctl_says({"settings", "--admin", leader, "format_level=5"}, 0, ""));
  EXPECT_THAT(status(), testing::Not(testing::HasSubstr("format level")));
  for (const std::size_t node : {0, 1, 2})
    expect_answers(node);
}

class KeelkvDatabasesData : public KeelkvUpgrade, public testing::WithParamInterface<std::string_view> {};
INSTANTIATE_TEST_SUITE_P(Keelkv, KeelkvDatabasesData, testing::Values("0.5.0", "0.6.0"));

TEST_P(KeelkvDatabasesData, ContinuesWithSeveralDatabases) {
  unpack_golden(GetParam(), "databases", file(""));
  start_and_expect_answers();
}

TEST_P(KeelkvDatabasesData, RestoresSeveralDatabasesFromTheirBackup) {
  unpack_golden(GetParam(), "databases", file(""));
  restore_and_expect_answers();
}

// The parameter is the folder and the archive.
class KeelkvScriptsData : public KeelkvUpgrade,
                          public testing::WithParamInterface<std::pair<std::string, std::string>> {};
INSTANTIATE_TEST_SUITE_P(Keelkv, KeelkvScriptsData,
                         testing::Values(std::pair("keelkv", "version-3"), std::pair("0.4.0", "scripts"),
                                         std::pair("0.5.0", "scripts"), std::pair("0.6.0", "scripts")));

// Node 3 withdraws its old subscribers when it starts.
TEST_P(KeelkvScriptsData, ContinuesWithStreamsScriptsAndSubscribers) {
  unpack_golden(GetParam().first, GetParam().second, file(""));
  ASSERT_TRUE(start(0) && start(1));
  ASSERT_TRUE(cluster_.await_leader());
  expect_answers(0, "subscriber-answers", "subscriber-queries");
  ASSERT_TRUE(start(2));
  for (const std::size_t node : {0, 1, 2})
    expect_answers(node);
}

class KeelkvReleasedData : public KeelkvUpgrade, public testing::WithParamInterface<std::string_view> {};

TEST_P(KeelkvReleasedData, ContinuesFromSnapshotsAndLogs) {
  unpack_golden(GetParam(), "keelkv", file(""));
  start_and_expect_answers();
}

TEST_P(KeelkvReleasedData, IsRestoredFromItsBackup) {
  unpack_golden(GetParam(), "keelkv", file(""));
  restore_and_expect_answers();
}

INSTANTIATE_TEST_SUITE_P(Keelkv, KeelkvReleasedData, testing::ValuesIn(releases));

}  // namespace
}  // namespace keel::test
