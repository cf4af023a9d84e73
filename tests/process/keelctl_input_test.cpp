// keelctl and keelkv with input as people type it, and with their usual mistakes.
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "held_admin_port.hpp"
#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

std::string local_address(std::uint16_t port) { return "127.0.0.1:" + std::to_string(port); }

// One node, with a token, a password, and a name that would steer a terminal.
class KeelctlInput : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.start(0, [] {}, {"--admin", "http://" + admin_, "--admin_token_file", token_}));
    ASSERT_TRUE(cluster_.await_leader());
  }
  [[nodiscard]] std::string file_with(const std::string& name, const std::string& text) const {
    std::ofstream(folder_.path() / name, std::ios::binary) << text;
    return folder_.path() / name;
  }
  static Ended tool(std::vector<std::string> words) {
    words.insert(words.begin(), KEEL_APP_KEELCTL);
    return run(std::move(words));
  }
  // The message of a command that must end with status 2.
  static std::string complaint(std::vector<std::string> words) {
    const Ended ended = tool(std::move(words));
    EXPECT_EQ(ended.status, std::optional(2)) << ended.out << ended.err;
    return ended.err;
  }
  // The output of a command for this node, which must succeed.
  [[nodiscard]] std::string answer(std::vector<std::string> words) const {
    words.insert(words.begin(), {"--admin", "http://" + admin_ + "/,", admin_, "--token_file", token_});
    const Ended ended = tool(std::move(words));
    EXPECT_EQ(ended.status, std::optional(0)) << ended.out << ended.err;
    return ended.out;
  }

  TemporaryDirectory folder_;
  ReservedPort admin_port_;
  const std::string admin_ = local_address(admin_port_.number());
  const std::string token_ = file_with("token", "\xef\xbb\xbf" + std::string(20, 't') + " \r\n");
  KeelkvCluster cluster_{1, {"--name", "shop\n\x1b[2J", "--requirepass", "[open sesame] "}};
};

TEST_F(KeelctlInput, TakesOrdinaryForms) {
  EXPECT_EQ(answer({"priority", "01", "010"}), "done: 1 priority=10\n");
  EXPECT_THAT(answer({"--json", "members"}), HasSubstr(R"("priority":10)"));
  EXPECT_EQ(
      answer({"settings", "Election-Timeout", "=", "1.5", "s,", "pre_vote=FALSE", "max_uncommitted_bytes=64 MiB"}),
      "done: Election-Timeout = 1.5 s, pre_vote=FALSE, max_uncommitted_bytes=64 MiB\n");
  EXPECT_EQ(answer({"settings", "--json"}),
            R"({"election_timeout":"1500ms","max_uncommitted_bytes":"64mb","pre_vote":"no"})"
            "\n");
  EXPECT_THAT(answer({"verify", "--timeout", "1.5 min"}), HasSubstr("all members have the same state"));
}

TEST_F(KeelctlInput, NamesTheCauseOfAMistake) {
  EXPECT_THAT(complaint({"stauts"}), HasSubstr("unknown command 'stauts'; did you mean 'status'?"));
  EXPECT_THAT(complaint({"status", "--amdin", admin_}), HasSubstr("unknown flag '--amdin'; did you mean '--admin'?"));
  EXPECT_THAT(complaint({"status", "--admin", "https://" + admin_}), HasSubstr("needs --tls-dir"));
  EXPECT_THAT(complaint({"move", "1", "a:1, 2 none", "--admin", admin_}), HasSubstr("invalid address"));

  const std::string backup = folder_.path() / "backup";
  const std::string wrong = file_with("wrong", std::string(20, 'w'));
  EXPECT_THAT(complaint({"status", "--admin", admin_}),
              HasSubstr("a token is required: name its file in --token-file"));
  EXPECT_THAT(complaint({"status", "--admin", admin_, "--token-file", wrong}),
              AllOf(HasSubstr("wrong token"), HasSubstr(wrong)));
  EXPECT_THAT(complaint({"backup", backup, "--admin", admin_, "--token-file", wrong}), HasSubstr("wrong token"));
  EXPECT_THAT(complaint({"status", "--admin", admin_, "--token-file", wrong + "x"}), HasSubstr("No such file"));

  const std::string clients = local_address(cluster_.port(0));
  EXPECT_THAT(complaint({"backup", backup, "--from", clients, "--password-file", "/dev/zero"}), HasSubstr("too large"));
  for (const std::string& other : {clients, cluster_.peer_address(0)})
    EXPECT_THAT(complaint({"status", "--admin", other}), AllOf(HasSubstr("an admin port"), HasSubstr("clients")));
  for (const std::string& other : {admin_, "http://" + admin_, cluster_.peer_address(0)})
    EXPECT_THAT(complaint({"backup", backup, "--from", other}), HasSubstr("--from takes the port for Redis clients"));
}

TEST_F(KeelctlInput, ShowsANameAsTextAndKeepsAPasswordWithABlank) {
  const std::string backup = folder_.path() / "backup";
  const std::string password = file_with("password", "[open sesame] \r\n");
  const auto is_text = AllOf(HasSubstr(R"(shop\n\x1b[2J)"), Not(HasSubstr("\x1b")));
  EXPECT_THAT(tool({"backup", backup, "--from", local_address(cluster_.port(0)), "--password-file", password}).out,
              is_text);
  EXPECT_THAT(tool({"snapshot", "verify", backup}).out, is_text);
  ASSERT_EQ(cluster_.stop(0), std::optional(0));
  EXPECT_THAT(tool({"log", "verify", cluster_.data(0)}).out, is_text);
  std::vector<std::string> renamed = cluster_.command(0);
  *std::next(std::ranges::find(renamed, "--name")) = "other";
  EXPECT_THAT(run(renamed).err, is_text);
}

// One after the other, keelctl would give up on the first node before it asks the second.
TEST(KeelctlEvents, AsksAllNodesAtOnceAndShowsTheirWordsAsText) {
  HeldAdminPort first;
  HeldAdminPort second;
  ChildProcess events({KEEL_APP_KEELCTL, "events", "--admin", first.address(), "--admin", second.address()});
  ASSERT_TRUE(first.await_request());
  ASSERT_TRUE(second.await_request());
  first.answer(R"({"id":1,"events":[{"number":1,"time_ms":2000,"text":"late\n\u001b[2J"}]})");
  second.answer(R"({"id":2,"events":[{"number":1,"time_ms":1000,"text":"early"}]})");
  EXPECT_EQ(events.wait(in(patience)), std::optional(0)) << all_said(events.err());
  EXPECT_EQ(all_said(events.out()),
            "1970-01-01 00:00:01.000Z  node 2  early\n1970-01-01 00:00:02.000Z  node 1  late\\n\\x1b[2J\n");
}

TEST(ServiceUnit, WorksAsTheGuideSaysUnderItsOwnUser) {
  if (run({"unshare", "--mount", "setpriv", "--reuid=61234", "true"}).status != 0)
    GTEST_SKIP() << "requires root, for private mounts and another user";
  const std::string source = KEEL_SOURCE_DIR;
  const Ended ended = run({source + "/tests/package/service", std::filesystem::path(KEEL_APP_KEELKV).parent_path(),
                           source + "/packaging/systemd/keelkv.service.in", source + "/apps/keelkv/keelkv.toml"});
  EXPECT_EQ(ended.status, std::optional(0)) << ended.err;
}

}  // namespace
}  // namespace keel::test
