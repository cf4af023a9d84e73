// A host that is frozen or cut off costs a backup one short wait, however many groups there are.
#include "hosts/offline/cluster_backup.hpp"
#include "hosts/offline/cluster_restore.hpp"
#include "virtual_ports.hpp"

namespace keel::test {
namespace {

class SilentHost : public testing::TestWithParam<std::uint64_t> {
 protected:
  static constexpr std::string_view keys = "abcdefghijkl";

  void SetUp() override {
    hosts_.found(3, [](HostOptions& options) {
      with_ranges()(options);
      options.ranges->merge_after = {};
    });
    for (std::uint64_t id = 1; id <= keys.size(); ++id) {
      const std::string key(1, keys[id - 1]);
      ASSERT_TRUE(hosts_.create(new_range(id, {key, key + "z"})) && submit_on(hosts_, 1, id, "add " + key));
    }
    hosts_.run_for(2s);
  }
  void freeze(std::uint64_t id) { hosts_.server(id).process->on_each_thread(&sim::SimExecutor::pause); }
  void thaw(std::uint64_t id) { hosts_.server(id).process->on_each_thread(&sim::SimExecutor::resume); }
  // Runs `act` once, just before the download whose number is the test's parameter.
  void before_download(std::function<void()> act) {
    ports_.before_call = [left = GetParam(), act = std::move(act)](std::string_view target) mutable {
      if (target == "/backup" && --left == 0) act();
    };
  }
  Duration time_backup() {
    const Instant began = ports_.now();
    const auto saved = back_up_cluster(ports_, directory_, {}, ports_.report);
    EXPECT_TRUE(saved && saved->groups >= keys.size()) << (saved ? ports_.lines : saved.error().message);
    return ports_.now() - began;
  }

  VirtualHosts hosts_;
  VirtualPorts ports_{hosts_};
  const TemporaryDirectory folder_;
  const std::filesystem::path directory_ = folder_.path() / "saved";
};
INSTANTIATE_TEST_SUITE_P(Each, SilentHost, testing::Values(1, 2, 3));

TEST_P(SilentHost, IsLeftOutFromTheStart) {
  freeze(GetParam());
  EXPECT_LT(time_backup(), 6s);
}

TEST_P(SilentHost, IsAskedOnlyOnceAfterItHasFrozen) {
  ports_.before_call = [this, is_frozen = false](std::string_view target) mutable {
    if (target == inventory_path && !ports_.lines.empty() && !std::exchange(is_frozen, true)) freeze(GetParam());
  };
  EXPECT_LT(time_backup(), 6s);
}

TEST_P(SilentHost, IsGivenUpInTheMiddleOfASave) {
  before_download([this] { freeze(ports_.source); });
  EXPECT_LT(time_backup(), 6s);
  VirtualHosts restored(2);
  restored.found(1, with_ranges());
  VirtualPorts ports(restored);
  ASSERT_TRUE(restore_cluster(ports, directory_, {}, ports.report));
  EXPECT_EQ(values_by_key(restored, "ajkl"), "1,1,1,1");
}

TEST_P(SilentHost, ThatIsCutOffFromTheOthersDelaysOnlyOneGroup) {
  before_download([this] { hosts_.set_isolated(ports_.source, true); });
  EXPECT_LT(time_backup(), 25s);
}

TEST_P(SilentHost, IsWaitedForIfItHasTheOnlyReplica) {
  const std::uint64_t id = GetParam();
  ASSERT_TRUE(hosts_.create(new_range(99, {"", "a"}, {id})) && submit_on(hosts_, id, 99, "add A"));
  freeze(id);
  hosts_.later(20s, [this, id] { thaw(id); });
  EXPECT_LT(time_backup(), 30s);
  EXPECT_THAT(ports_.lines, testing::HasSubstr("saved group 99"));
}

// The request waits ten seconds for a leader.
TEST_P(SilentHost, IsNotOneThatAnswersHealthChecksDuringALongCall) {
  hosts_.set_isolated(GetParam(), true);
  const Instant began = ports_.now();
  const auto reply = ports_.post(GetParam() - 1, "/backup", R"({"group": 1})", 1h, 2s);
  ASSERT_TRUE(reply) << reply.error().message;
  EXPECT_GE(ports_.now() - began, 5s);
}

}  // namespace
}  // namespace keel::test
