// A host that is frozen or cut off costs a backup one short wait, however many groups there are.
#include <map>
#include <set>

#include "hosts/offline/cluster_backup.hpp"
#include "hosts/offline/cluster_restore.hpp"
#include "hosts/offline/group_recovery.hpp"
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
  // This pause replaces one of that host which has not ended yet.
  void freeze_for(std::uint64_t id, Duration time) {
    freeze(id);
    hosts_.later(time, [this, id, number = ++pauses_[id]] {
      if (pauses_[id] == number) thaw(id);
    });
  }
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

  std::map<std::uint64_t, int> pauses_;  // by host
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
  freeze_for(id, 20s);
  EXPECT_LT(time_backup(), 30s);
  EXPECT_THAT(ports_.lines, testing::HasSubstr("saved group 99"));
}

TEST_P(SilentHost, IsWaitedForInALongSaveThatNoOtherHostShouldTakeOver) {
  const std::uint64_t id = GetParam();
  ASSERT_TRUE(hosts_.create(new_range(99, {"x"}, {id})) && submit_on(hosts_, id, 99, "add x"));
  ASSERT_TRUE(hosts_.create({77, {1, 2, 3}}) && hosts_.add(1, 77, "k") == "1");
  std::size_t downloads = 0;
  ports_.before_call = [&](std::string_view target) {
    if (target != "/backup") return;
    if (++downloads != 1 && downloads < keys.size() + 2) return;  // group 99 comes first, and group 77 last
    freeze_for(ports_.source, 70s);
  };
  EXPECT_GE(time_backup(), 140s);
  EXPECT_EQ(downloads, keys.size() + 2);
}

TEST_P(SilentHost, IsNotWaitedForIfTheOthersWereDroppedOnlyForAMoment) {
  std::set<std::uint64_t> frozen;
  ports_.before_call = [&](std::string_view target) {
    if (target != "/backup" || !frozen.insert(ports_.source).second) return;
    freeze(ports_.source);
    if (frozen.size() < 3) hosts_.later(2500ms, [this, source = ports_.source] { thaw(source); });
  };
  EXPECT_LT(time_backup(), 40s);
}

TEST_P(SilentHost, IsWaitedForIfEachSaveMakesItsHostPause) {
  ports_.before_call = [this](std::string_view target) {
    if (target == "/backup") freeze_for(ports_.source, GetParam() * 3s);
  };
  time_backup();
}

TEST_P(SilentHost, IsWaitedForIfItIsAlwaysSlowAndHasTheOnlyReplica) {
  const std::uint64_t id = GetParam();
  ASSERT_TRUE(hosts_.create(new_range(99, {"", "a"}, {id})) && submit_on(hosts_, id, 99, "add A"));
  ports_.before_call = [this, id](std::string_view) { freeze_for(id, 3s); };
  time_backup();
  EXPECT_THAT(ports_.lines, testing::HasSubstr("saved group 99"));
}

TEST_P(SilentHost, WhoseDiskHangsDoesNotStallTheBackup) {
  before_download([this] {
    sim::SimMedia& media = hosts_.server(ports_.source).computer.media;
    media.hang(true);
    hosts_.later(200s, [&media] { media.hang(false); });
  });
  EXPECT_LT(time_backup(), 60s);
}

TEST_P(SilentHost, IsWaitedForIfEveryHostSavesSlowly) {
  std::uint64_t slow_saves = 0;
  ports_.before_call = [&](std::string_view target) {
    if (target != "/backup" || !ports_.lines.empty()) return;
    ++slow_saves;
    sim::SimMedia& media = hosts_.server(ports_.source).computer.media;
    media.hang(true);
    hosts_.later(GetParam() * 40s, [&media] { media.hang(false); });
  };
  time_backup();
  EXPECT_GE(slow_saves, 3u);
}

TEST_P(SilentHost, IsWaitedForInALongRecovery) {
  const std::uint64_t id = GetParam();
  const std::uint64_t lost = (id % 3) + 1;
  ASSERT_TRUE(hosts_.create(new_range(99, {"x"}, {std::min(id, lost), std::max(id, lost)})) &&
              submit_on(hosts_, id, 99, "add x"));
  hosts_.kill(lost);
  hosts_.run_for(10s);
  ports_.before_call = [this, id](std::string_view target) {
    if (target == recover_path) freeze_for(id, 100s);
  };
  GroupRecovery recovery(ports_, {});
  EXPECT_EQ(recovery.run(recovery.plan().value(), ports_.report), 0u);
  EXPECT_THAT(ports_.lines, testing::HasSubstr("group 99 was replaced by"));
}

TEST_P(SilentHost, IsWaitedForInASlowUpload) {
  time_backup();
  for (std::uint64_t id = 1; id <= GetParam(); ++id)
    ASSERT_TRUE(hosts_.remove(id));
  ports_.before_call = [this](std::string_view target) {
    for (std::uint64_t id = 1; id <= 3 && target == restore_path; ++id)
      freeze_for(id, 45s);
  };
  const auto restored = restore_cluster(ports_, directory_, {.only_missing = true}, ports_.report);
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ(values_by_key(hosts_, "abc"), "1,1,1");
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
