// keelctl with hosts of many groups, which run in this process.
#include <array>

#include <gmock/gmock.h>

#include "keel/host.hpp"
#include "keelkv_cluster.hpp"
#include "key_counters.hpp"

namespace keel::test {
namespace {

class KeelctlGroups : public testing::Test {
 protected:
  void SetUp() override {
    HostOptions options{.cluster = "shop", .hosts = {}, .directory = {}};
    for (const ReservedPort& port : ports_)
      options.hosts.emplace(options.hosts.size() + 1, "127.0.0.1:" + std::to_string(port.number()));
    options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
    options.start = Start::new_cluster;
    options.admin.listen = "127.0.0.1:0";
    options.log_levels = LogLevel::off;
    options.segment_bytes = 1u << 20;
    for (options.id = 1; options.id <= ports_.size(); ++options.id) {
      options.directory = folder_.path() / std::to_string(options.id);
      admin_ += hosts_.emplace_back(Host::open(options).value()).admin_address() + ",";
    }
  }
  // The exit status, a blank, and all that it has printed.
  [[nodiscard]] std::string tool(std::vector<std::string> words) const {
    words.insert(words.begin(), KEEL_APP_KEELCTL);
    words.insert(words.end(), {"--admin", admin_});
    const Ended ended = run(std::move(words));
    return std::to_string(ended.status.value_or(-1)) + " " + ended.out + ended.err;
  }

  TemporaryDirectory folder_;
  std::array<ReservedPort, 3> ports_;
  std::vector<Host> hosts_;
  std::string admin_;
};

TEST_F(KeelctlGroups, CreatesMovesBacksUpImportsShowsAndRemovesThem) {
  using testing::AllOf;
  using testing::HasSubstr;
  using testing::StartsWith;
  const CallOptions patient{.timeout = patience};
  const std::string file = folder_.path() / "backup";
  ASSERT_EQ(tool({"groups", "create", "7", "--voters", "1, 2", "--data", "a\x1b[2J"}), "0 done: created group 7\n");
  ASSERT_TRUE(hosts_[0].group(7)->submit("a", patient).get());
  EXPECT_THAT(tool({"groups", "move", "7", "--from", "1", "--to", "3", "--timeout", "2 min"}), StartsWith("0 done"));
  EXPECT_THAT(tool({"groups", "move", "8", "--from", "1", "--to", "3"}),
              AllOf(StartsWith("2"), HasSubstr("no group 8")));
  EXPECT_THAT(tool({"backup", file}), AllOf(StartsWith("2"), HasSubstr("--group")));
  EXPECT_THAT(tool({"backup", file, "--group", "6"}), AllOf(StartsWith("2"), HasSubstr("has group 6")));
  EXPECT_THAT(tool({"backup", file, "--group", "7"}), AllOf(StartsWith("0"), HasSubstr("backup of group 7")));
  EXPECT_THAT(tool({"groups", "import", "8", file, "--host", "1", "--voters", "1,2,3"}), StartsWith("0 done"));
  EXPECT_EQ(hosts_[0].group(8)->submit("a", patient).get().value().reply, "2");
  EXPECT_THAT(tool({"groups", "--all"}), AllOf(testing::ContainsRegex("7  2,3 .*8  1,2,3"), Not(HasSubstr("\x1b"))));
  EXPECT_THAT(tool({"verify", "--group", "8"}), AllOf(StartsWith("0"), Not(HasSubstr("catalogue"))));
  EXPECT_THAT(tool({"verify"}), HasSubstr("their catalogue"));
  EXPECT_THAT(tool({"status", "--can-stop", "3"}), StartsWith("1 node 3 must not"));
  EXPECT_THAT(tool({"groups", "--json"}), HasSubstr(R"({"host":3,"in_cluster":2,"here":2)"));
  EXPECT_THAT(tool({"remove", "3"}), AllOf(StartsWith("2"), HasSubstr("move them away")));
  EXPECT_THAT(tool({"groups", "drain", "3"}), StartsWith("0 done"));
  hosts_[2].close();
  std::string shown;
  for (const auto end = in(patience); !shown.contains("group 8") && std::chrono::steady_clock::now() < end;)
    shown = tool({"groups"});
  EXPECT_THAT(shown, AllOf(StartsWith("1 2 groups"), HasSubstr("worst groups:")));
  EXPECT_THAT(tool({"groups", "remove", "7"}), StartsWith("0 done"));
}

}  // namespace
}  // namespace keel::test
