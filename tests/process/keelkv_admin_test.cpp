// The admin port of real keelkv processes, and keelctl's commands for it.
#include <regex>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"
#include "server/admin/admin_client.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;

class AdminCluster : public testing::Test {
 protected:
  void SetUp() override {
    for (std::size_t node = 0; node < ports_.size(); ++node)
      ASSERT_TRUE(cluster_.start(node, [] {}, {"--admin", address(node)}));
    const auto leader = cluster_.await_leader();
    ASSERT_TRUE(leader);
    leader_ = *leader;
    for (std::size_t node = 0; node < ports_.size(); ++node)
      ASSERT_TRUE(becomes(node, "/ready", 200));
  }

  [[nodiscard]] std::string address(std::size_t node) const {
    return "127.0.0.1:" + std::to_string(ports_[node].number());
  }
  [[nodiscard]] Result<AdminReply> ask(std::size_t node, std::string_view target) const {
    return ask_admin({.host = "127.0.0.1", .port = std::to_string(ports_[node].number())}, target, {}, patience);
  }
  // Asks until the answer has this status.
  [[nodiscard]] testing::AssertionResult becomes(std::size_t node, std::string_view target, unsigned status) const {
    const SteadyTime deadline = in(patience);
    while (std::chrono::steady_clock::now() < deadline) {
      const auto reply = ask(node, target);
      if (reply && reply->status == status) return testing::AssertionSuccess();
      std::this_thread::yield();
    }
    return testing::AssertionFailure() << target << " of node " << node + 1 << " is never " << status;
  }
  [[nodiscard]] Ended keelctl(std::vector<std::string> words) const {
    words.insert(words.begin(), KEEL_APP_KEELCTL);
    words.insert(words.end(), {"--admin", address(0) + "," + address(1) + "," + address(2)});
    return run(std::move(words));
  }

  KeelkvCluster cluster_{3};
  std::vector<ReservedPort> ports_ = std::vector<ReservedPort>(3);
  std::size_t leader_ = 0;
};

TEST_F(AdminCluster, IsReadyAsLongAsThereIsAMajority) {
  const std::size_t survivor = (leader_ + 1) % 3;
  cluster_.kill((leader_ + 2) % 3);
  EXPECT_EQ(ask(survivor, "/ready")->status, 200u);
  cluster_.kill(leader_);
  EXPECT_TRUE(becomes(survivor, "/ready", 503));
  EXPECT_THAT(ask(survivor, "/ready")->body, HasSubstr("no leader known"));
  EXPECT_EQ(ask(survivor, "/health")->status, 200u) << "restarting it would not help";
  const Ended status = keelctl({"status"});
  EXPECT_EQ(status.status, 1) << status.err;
  EXPECT_THAT(status.out, AllOf(HasSubstr("no leader known"), HasSubstr(address(leader_) + ": ")));

  ASSERT_TRUE(cluster_.start(leader_, [] {}, {"--admin", address(leader_)}));
  EXPECT_TRUE(becomes(survivor, "/ready", 200));
}

// Each line is a comment, or a name, labels and a number; no metric comes twice.
TEST_F(AdminCluster, MetricsAreInPrometheusFormat) {
  ASSERT_EQ(cluster_.client(leader_)->call({"SET", "k", "v"})->text, "OK");
  const std::string metrics = ask(leader_, "/metrics")->body;
  const std::regex comment(R"(# (HELP|TYPE) [a-z_]+ .+)");
  const std::regex sample(R"re(([a-z_]+(\{[a-z_]+="[^"]*"(,[a-z_]+="[^"]*")*\})?) -?[0-9.e+-]+)re");
  std::set<std::string> names;
  std::istringstream lines(metrics);
  for (std::string line; std::getline(lines, line);) {
    std::smatch match;
    if (std::regex_match(line, comment)) continue;
    ASSERT_TRUE(std::regex_match(line, match, sample)) << line;
    EXPECT_TRUE(names.insert(match[1]).second) << line;
  }
  const std::string peer = std::to_string((leader_ + 1) % 3 + 1);
  for (const std::string& name :
       {std::string("keel_log_sync_seconds_count"), "keel_peer_lag_entries{peer=\"" + peer + "\"}",
        std::string("keelkv_errors_total{reason=\"protocol\"}")})
    EXPECT_TRUE(names.contains(name)) << name;
  EXPECT_THAT(metrics, AllOf(HasSubstr("\nkeelkv_keys 1\n"), HasSubstr("\nkeelkv_writes_total 1\n")));
}

TEST_F(AdminCluster, KeelctlShowsTheClusterAndMovesItsLeadership) {
  const Ended status = keelctl({"status"});
  EXPECT_EQ(status.status, 0) << status.err << status.out;
  EXPECT_THAT(status.out, ContainsRegex("^ node  role +term +commit +lag +disk +free  version   state\n"
                                        "    1  (leader|follower) .* ready\n    2  .* ready\n    3  .* ready\n"
                                        "\nfailures tolerated: [01]\ncan be stopped now"));
  EXPECT_THAT(status.out, testing::Not(HasSubstr("disk space left")));
  const Ended saved = keelctl({"snapshot", "save"});
  EXPECT_EQ(saved.status, 0) << saved.err;
  EXPECT_THAT(saved.out, ContainsRegex("^(node [123] has a snapshot at entry [0-9]+, [0-9.]+ k?B\n){3}$"));
  const Ended members = keelctl({"members"});
  EXPECT_EQ(members.status, 0) << members.err;
  EXPECT_THAT(members.out, ContainsRegex("^ node  role     priority  address +state\n"
                                         "    1  voter         100  127.0.0.1:[0-9]+ +(leads|connected)\n"));
  const std::string target = std::to_string((leader_ + 1) % 3 + 1);
  const Ended transfer = keelctl({"transfer", "--to", target});
  EXPECT_EQ(transfer.status, 0) << transfer.err;
  EXPECT_EQ(transfer.out, "node " + target + " leads now\n");
  const Ended again = keelctl({"transfer", "--to", target, "--json"});
  EXPECT_EQ(again.out, "{\"leader\":" + target + "}\n") << again.err;
  const Ended nobody = keelctl({"transfer", "--to", "9"});
  EXPECT_EQ(nobody.status, 2) << nobody.out;
  EXPECT_THAT(nobody.err, HasSubstr("keelctl: 127.0.0.1:"));

  const Ended events = keelctl({"events"});
  EXPECT_EQ(events.status, 0) << events.err;
  EXPECT_THAT(events.out, ContainsRegex("Z  node " + std::to_string(leader_ + 1) +
                                        "  TransferStarted +this node hands its leadership over to node " + target));
  EXPECT_THAT(keelctl({"events", "--json"}).out,
              HasSubstr(R"("text":"TransferStarted to node )" + target +
                        R"(","name":"TransferStarted","sentence":"this node hands )"));
}

TEST_F(AdminCluster, KeelctlChangesSettingsAndPriorities) {
  const Ended wrong = keelctl({"settings", "election_timeout=soon"});
  EXPECT_EQ(wrong.status, 2) << wrong.out;
  EXPECT_THAT(wrong.err, HasSubstr("'soon' is not a value for election_timeout: expected 500ms or 2s, or default"));
  const Ended changed = keelctl({"settings", "election_timeout=300ms", "pre_vote=yes"});
  EXPECT_EQ(changed.out, "done: election_timeout=300ms, pre_vote=yes\n") << changed.err;
  EXPECT_THAT(keelctl({"settings"}).out,
              AllOf(ContainsRegex("election_timeout +300ms +shared\n"),
                    ContainsRegex("eager_commit +yes +each node's own\n"), ContainsRegex("format_level +5 +shared\n")));

  const std::size_t preferred = (leader_ + 1) % 3;
  const Ended priority = keelctl({"priority", std::to_string(preferred + 1), "200"});
  EXPECT_EQ(priority.status, 0) << priority.err;
  const SteadyTime deadline = in(patience);
  while (ask(preferred, "/status")->body.find(R"("role":"leader")") == std::string::npos)
    ASSERT_LT(std::chrono::steady_clock::now(), deadline) << "the preferred node never leads";
}

// Through each node, because a follower may learn of a change later than the one who asked for it.
TEST_F(AdminCluster, RepeatingAChangeSucceeds) {
  const std::string id = std::to_string((leader_ + 1) % 3 + 1);
  const auto post = [&](std::size_t node, std::string_view target, const std::string& body) {
    return ask_admin({.host = "127.0.0.1", .port = std::to_string(ports_[node].number())}, target, body, patience)
        .value();
  };
  for (const std::vector<std::string>& change : std::vector<std::vector<std::string>>{
           {"demote", id}, {"promote", id}, {"priority", id, "7"}, {"settings", "pre_vote=yes"}}) {
    EXPECT_THAT(keelctl(change).out, AllOf(HasSubstr("done: "), testing::Not(HasSubstr("already")))) << change[0];
    EXPECT_THAT(keelctl(change).out, HasSubstr("already so; nothing was changed")) << change[0];
  }
  ASSERT_EQ(keelctl({"remove", "9"}).status, 0);
  for (std::size_t node = 0; node < 3; ++node) {
    EXPECT_THAT(
        post(node, "/members", R"({"changes":"9 none, )" + id + R"( priority=7","settings":"format_level=5"})").body,
        HasSubstr(R"("changed":false)"));
    EXPECT_EQ(post(node, "/members", R"({"changes":"9 priority=7"})").status, 400u) << "no such member";
    EXPECT_EQ(post(node, "/transfer", "{\"to\":" + std::to_string(leader_ + 1) + "}").status, 200u);
  }
  EXPECT_THAT(post(leader_, "/members", R"({"changes":"9 none, )" + id + R"( none"})").body,
              HasSubstr(R"("changed":true)"));
  EXPECT_THAT(keelctl({"demote", "8"}).err, HasSubstr("member 8 does not exist"));
  const Ended again = keelctl({"remove", id});
  EXPECT_EQ(again.status, 0) << again.err;
  EXPECT_EQ(again.out, "done: " + id + " none (already so; nothing was changed)\n");
}

TEST_F(AdminCluster, RemoveSaysThatItHolds) {
  const std::string id = std::to_string((leader_ + 1) % 3 + 1);
  const Ended mistyped = keelctl({"remove", "9"});
  EXPECT_EQ(mistyped.status, 0);
  EXPECT_THAT(mistyped.err, HasSubstr("node 9 is not a member; the members are 1, 2, 3"));
  EXPECT_EQ(keelctl({"admit", "9"}).out, "done: 9 admit\n");
  EXPECT_THAT(keelctl({"remove", id}).err, HasSubstr("until you run 'keelctl admit " + id + "'"));
  EXPECT_THAT(keelctl({"remove", id, "--hold"}).err, HasSubstr("until you run 'keelctl admit " + id + "'"));
  EXPECT_THAT(keelctl({"remove", id}).err, AllOf(HasSubstr("not a member"), HasSubstr("is held out")));
  for (const char* command : {"members", "status"})
    EXPECT_THAT(keelctl({command}).out, HasSubstr("held out until 'keelctl admit': " + id)) << command;
  EXPECT_EQ(keelctl({"admit", id}).out, "done: " + id + " admit\n");
  EXPECT_THAT(keelctl({"members"}).out, testing::Not(HasSubstr("held out")));
}

TEST_F(AdminCluster, AMemberCanBeNamedByItsHost) {
  const std::string id = std::to_string((leader_ + 1) % 3 + 1);
  EXPECT_THAT(keelctl({"remove", "kv-1"}).err, HasSubstr("no member has the host name 'kv-1'"));
  const ReservedPort unused;
  ASSERT_EQ(keelctl({"move", id, "localhost:" + std::to_string(unused.number())}).status, 0);
  EXPECT_EQ(keelctl({"remove", "localhost"}).out, "done: " + id + " none\n");
}

TEST(KeelkvAdmin, NeedsATokenOutsideThisMachine) {
  const ReservedPort port;
  KeelkvCluster cluster(1);
  auto command = cluster.command(0);
  command.insert(command.end(), {"--admin", "0.0.0.0:" + std::to_string(port.number())});
  const Ended refused = run(command);
  EXPECT_EQ(refused.status, 1);
  EXPECT_THAT(refused.err, HasSubstr("a token is required: make one with"));
}

TEST_F(AdminCluster, IsBackedUpThroughItsAdminPortsAndRestoredWithHigherIndexes) {
  const TemporaryDirectory folder;
  const std::string file = folder.path() / "backup";
  ASSERT_EQ(cluster_.client(leader_)->call({"SET", "k", "v"}).value().text, "OK");
  const Ended backup = keelctl({"backup", file});
  ASSERT_EQ(backup.status, std::optional(0)) << backup.err;
  EXPECT_THAT(keelctl({"backup", file}).err, HasSubstr("File exists"));

  KeelkvCluster fresh(1, {"--name", "restored"});
  const std::vector<std::string> start = fresh.command(0);
  const Ended restored = run(
      {KEEL_APP_KEELCTL, "restore", file, fresh.data(0), start[1], start[2], start[3], start[4], "--name", "restored"});
  ASSERT_EQ(restored.status, std::optional(0)) << restored.err;
  ASSERT_TRUE(fresh.start(0));
  ASSERT_TRUE(fresh.await_leader());
  EXPECT_EQ(fresh.client(0)->call({"GET", "k"}).value().text, "v");
  EXPECT_EQ(fresh.client(0)->call({"SET", "k", "w"}).value().text, "OK");
  ASSERT_EQ(fresh.stop(0), std::optional(0));
  EXPECT_THAT(run({KEEL_APP_KEELCTL, "recover", fresh.data(0)}).out, testing::ContainsRegex("last entry +[0-9]{13,} "));
}

TEST_F(AdminCluster, ComparesItsMembersAndFindsOneThatHadAppliedASkippedCommand) {
  ASSERT_EQ(cluster_.client(leader_)->call({"SET", "k", "v"}).value().text, "OK");
  const Ended equal = keelctl({"verify"});
  EXPECT_EQ(equal.status, std::optional(0)) << equal.out << equal.err;
  EXPECT_THAT(ask(leader_, "/metrics").value().body, HasSubstr("keel_states_differ 0"));

  // Only the log has the command's index, because the leader may append entries of its own at any time.
  const std::array others{(leader_ + 1) % 3, (leader_ + 2) % 3};
  ASSERT_EQ(cluster_.stop(others[0]), std::optional(0));
  const Ended log = run({KEEL_APP_KEELCTL, "log", "dump", cluster_.data(others[0])});
  std::smatch command;
  ASSERT_TRUE(std::regex_search(log.out, command, std::regex(R"(\n *([0-9]+) .* SET k v\n)"))) << log.out << log.err;
  ASSERT_EQ(::setenv("KEEL_SKIP_ENTRY", command.str(1).c_str(), 1), 0);
  for (const std::size_t node : others) {
    if (cluster_.runs(node)) cluster_.kill(node);
    EXPECT_TRUE(cluster_.start(node, [] {}, {"--admin", address(node)}));
  }
  ::unsetenv("KEEL_SKIP_ENTRY");
  for (const std::size_t node : others)
    ASSERT_TRUE(becomes(node, "/ready", 200));
  const Ended differ = keelctl({"verify"});
  EXPECT_EQ(differ.status, std::optional(1)) << differ.out << differ.err;
  EXPECT_THAT(differ.out, HasSubstr("differs"));
  EXPECT_TRUE(becomes(leader_, "/ready", 503));
  EXPECT_TRUE(becomes(leader_, "/health", 200));
}

}  // namespace
}  // namespace keel::test
