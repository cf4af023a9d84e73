// One command saves all groups of a cluster, and another restores them.
#include <fstream>

#include "hosts/formats/key_bounds.hpp"
#include "hosts/offline/cluster_backup.hpp"
#include "hosts/offline/cluster_restore.hpp"
#include "server/offline/backup_manifest.hpp"
#include "virtual_ports.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

// Range 1 has the keys before "m", and range 2 the others. Group 7 is not a range.
class ClusterCopy : public testing::Test {
 protected:
  void SetUp() override {
    old_.found(3, with_ranges());
    ASSERT_TRUE(old_.create(new_range(1)) && old_.create({7, {1, 2, 3}, "a"}));
    ASSERT_TRUE(submit_on(old_, 1, 1, "add a add g add x timer y 15"));
    ASSERT_TRUE(old_.split(1, {.child = 2, .key = "m"}));
    ASSERT_EQ(old_.add(1, 7, "k"), "1");
    old_.run_for(2s);
  }
  Result<ClusterBackupTotals> back_up(const ClusterBackupOptions& options = {}) {
    return back_up_cluster(old_ports_, directory_, options, old_ports_.report);
  }
  Result<ClusterRestoreTotals> restore(VirtualPorts& ports, const ClusterRestoreOptions& options = {}) const {
    return restore_cluster(ports, directory_, options, ports.report);
  }
  // The values of "a", "g" and "x" in a new cluster.
  [[nodiscard]] std::string restored_values() const {
    VirtualHosts hosts(2);
    hosts.found(1, with_ranges());
    VirtualPorts ports(hosts);
    const auto restored = restore(ports);
    return restored ? values_by_key(hosts, "agx") : restored.error().message;
  }
  [[nodiscard]] std::vector<std::filesystem::path> files() const {
    std::vector<std::filesystem::path> found;
    for (const auto& each : std::filesystem::directory_iterator(directory_)) {
      if (each.path().extension() == ".group") found.push_back(each.path());
    }
    std::ranges::sort(found);
    return found;
  }
  // Runs the command until its nth call to a host. Returns false if it has ended before.
  static bool interrupt(VirtualPorts& ports, int nth, const std::function<void()>& command) {
    ports.before_call = [&](std::string_view) {
      if (--nth == 0) throw VirtualPorts::Interrupted();
    };
    try {
      command();
    } catch (const VirtualPorts::Interrupted&) {
      nth = 0;
    }
    ports.before_call = {};
    return nth == 0;
  }

  VirtualHosts old_;
  VirtualPorts old_ports_{old_};
  const TemporaryDirectory folder_;
  const std::filesystem::path directory_ = folder_.path() / "backups" / "shop";
};

TEST_F(ClusterCopy, RestoresKeysTimersAndOtherGroupsWherePlacementWantsThem) {
  ASSERT_TRUE(old_.create({8, {1}, "\xff%"}));
  ASSERT_EQ(back_up().value().groups, 4u);
  VirtualHosts hosts(2, 2);
  hosts.found(4, [](HostOptions& options) {
    with_ranges()(options);
    options.placement = PlacementOptions{.zone = options.id <= 2 ? "a" : std::to_string(options.id)};
  });
  VirtualPorts ports(hosts);
  const auto restored = restore(ports);
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_THAT(ports.lines, HasSubstr("[4/4] restored group 2"));
  for (const GroupStatus& group : hosts.list(1).groups) {
    EXPECT_THAT(group.voters, testing::ElementsAre(testing::Le(2u), 3, 4));
    EXPECT_FALSE(group.is_changing);
  }
  EXPECT_EQ(hosts.list(1).groups.back().info.data, "\xff%");
  EXPECT_EQ(hosts.add(3, 7, "k"), "2");
  hosts.run_for(15s);
  EXPECT_EQ(values_by_key(hosts, "agxy"), "1,1,1,1");
  ASSERT_TRUE(hosts.split(1, {.child = 9, .key = "f"}, 3));
  EXPECT_EQ(restore(ports).value().restored, 0u);
}

TEST_F(ClusterCopy, AvoidsADiskAboveTheMarkUnlessThereIsNoOther) {
  ASSERT_TRUE(back_up());
  for (const std::uint64_t size : {4, 3}) {
    VirtualHosts hosts(2);
    hosts.found(size, with_ranges());
    hosts.run_for(3s);
    const auto disk = [&] { return hosts.host(2).parts().reporter.report_of(NodeId(1))->disk; };
    sim::SimMedia& media = hosts.server(1).computer.media;
    for (std::uint64_t free = disk().overhead; multi::DiskLoad(disk()).used() < 0.81; free -= free / 16) {
      media.set_capacity(media.used_bytes() + free);
      hosts.run_for(2s);
    }
    VirtualPorts ports(hosts);
    const auto restored = restore(ports);
    ASSERT_TRUE(restored) << restored.error().message;
    EXPECT_EQ(hosts.list(1).here, size == 3 ? 3u : 0u);
  }
}

TEST_F(ClusterCopy, SavesWhatSplitsAndMovesTakeAwayMeanwhile) {
  old_.add_server().options.ranges = range_test_options();
  old_.server(4).options.sessions.emplace();
  old_.join(4);
  old_.run_for(5s);
  ASSERT_EQ(old_.add(1, 7, "z"), "1");
  int downloads = 0;
  old_ports_.before_call = [&](std::string_view target) {
    downloads += target == "/backup" ? 1 : 0;
    if (target != "/backup") return;
    EXPECT_TRUE(downloads != 1 || old_.move(2, {1, 4}));
    EXPECT_TRUE(downloads != 2 || old_.split(1, {.child = 3, .key = "f"}));
    EXPECT_TRUE(downloads != 4 || old_.split(7, {4, "t"}));
  };
  ASSERT_EQ(back_up().value().groups, 5u) << old_ports_.lines;
  VirtualHosts hosts(2);
  hosts.found(1, with_ranges());
  VirtualPorts ports(hosts);
  ASSERT_TRUE(restore(ports));
  EXPECT_EQ(values_by_key(hosts, "agx"), "1,1,1");
  EXPECT_EQ(hosts.get(1, 4, "z") + hosts.get(1, 7, "z"), "1elsewhere");
}

TEST_F(ClusterCopy, EndsAlthoughNewRangesAppearFasterThanItSavesThem) {
  std::uint64_t last = 2;
  std::string key = "m";
  old_ports_.before_call = [&](std::string_view target) {
    if (target != inventory_path || old_ports_.lines.empty()) return;
    ASSERT_LT(key.size(), 30u);
    const std::uint64_t parent = std::exchange(last, 10 + key.size());
    EXPECT_TRUE(old_.split(parent, {.child = last, .key = key += "m"}));
  };
  EXPECT_EQ(back_up().value().groups, 3u);
  EXPECT_EQ(restored_values(), "1,1,1");
}

TEST_F(ClusterCopy, SkipsUnchangedGroupsUnlessTheirFilesAreDamaged) {
  ASSERT_EQ(back_up().value().unchanged, 0u);
  ASSERT_EQ(submit_on(old_, 1, 1, "add a"), "2");
  std::fstream(files().at(1)).seekp(3).put('!');
  EXPECT_EQ(back_up().value().unchanged, 1u) << old_ports_.lines;
  EXPECT_EQ(files().size(), 3u);
  EXPECT_EQ(restored_values(), "2,1,1");
}

TEST_F(ClusterCopy, TheLastBackupSurvivesAnInterruptionAtEachStepAndAFailure) {
  ASSERT_TRUE(back_up());
  ASSERT_TRUE(submit_on(old_, 1, 1, "add a") && submit_on(old_, 1, 2, "add x"));
  for (int nth = 1; interrupt(old_ports_, nth, [&] { EXPECT_TRUE(back_up()); }); ++nth)
    ASSERT_EQ(restored_values(), "1,1,1") << nth;
  ASSERT_TRUE(old_.create({8, {3}}) && submit_on(old_, 1, 1, "add a"));
  old_.kill(3);
  EXPECT_THAT(back_up({.patience = 3s}).error().message, HasSubstr("group 8"));
  EXPECT_EQ(restored_values(), "2,1,2");
}

TEST_F(ClusterCopy, KeepsTheLastFileOfARemovedGroupThatIsNoRange) {
  ASSERT_TRUE(back_up() && old_.remove(7, 1));
  ASSERT_TRUE(back_up() && back_up());
  const auto is_kept = [](const auto& each) { return each.path().extension() == ".removed"; };
  EXPECT_EQ(std::ranges::count_if(std::filesystem::directory_iterator(directory_), is_kept), 1);
  EXPECT_EQ(files().size(), 2u);
}

TEST_F(ClusterCopy, RefusesTheDirectoryOfAnotherClusterWithTheSameNameAndHosts) {
  ASSERT_TRUE(back_up());
  VirtualHosts hosts(2);
  hosts.found(3, with_ranges());
  ASSERT_TRUE(hosts.create(new_range(1)));
  VirtualPorts ports(hosts);
  EXPECT_EQ(back_up_cluster(ports, directory_, {}, ports.report).error().code, ErrorCode::exists);
  EXPECT_EQ(restore(ports).error().code, ErrorCode::exists);
  EXPECT_EQ(hosts.list(1).in_cluster, 1u);
}

TEST_F(ClusterCopy, ARestoreNamesABadFileBeforeItChangesAnything) {
  ASSERT_TRUE(back_up());
  VirtualHosts hosts(2);
  hosts.found(1, with_ranges());
  VirtualPorts ports(hosts);
  const auto check = [&](const std::filesystem::path& file, ErrorCode code, const std::function<void()>& spoil) {
    const auto kept = folder_.path() / "kept";
    copy_file(file, kept);
    spoil();
    const auto restored = restore(ports);
    ASSERT_FALSE(restored);
    EXPECT_EQ(restored.error().code, code);
    EXPECT_THAT(restored.error().message, HasSubstr(file.string()));
    EXPECT_EQ(hosts.list(1).in_cluster, 0u);
    rename(kept, file);
  };
  for (const auto& file : {files().at(1), directory_ / "manifest"}) {
    check(file, ErrorCode::not_found, [&] { remove(file); });
    check(file, ErrorCode::corrupt, [&] { std::fstream(file).seekp(20).put('!'); });
    check(file, ErrorCode::corrupt, [&] { resize_file(file, file_size(file) - 1); });
    check(file, ErrorCode::corrupt,
          [&] { copy_file(files().at(0), file, std::filesystem::copy_options::overwrite_existing); });
  }
  VirtualHosts plain(3);
  plain.found(1, [](HostOptions& options) { options.sessions.emplace(); });
  VirtualPorts plain_ports(plain);
  EXPECT_THAT(restore(plain_ports).error().message, HasSubstr("HostOptions::ranges"));
  EXPECT_EQ(plain.list(1).in_cluster, 0u);
}

TEST_F(ClusterCopy, ARestoreCanBeRepeatedAfterEachStepWhoeverHasDied) {
  ASSERT_TRUE(old_.remove(2));
  ASSERT_EQ(back_up().value().gaps, std::vector{KeyRange{"m"}});
  for (int nth = 6; !HasFailure(); nth += nth < 13 ? 1 : 7) {  // later calls only wait
    SCOPED_TRACE(nth);
    VirtualHosts hosts(static_cast<std::uint64_t>(nth));
    hosts.found(3, with_ranges());
    VirtualPorts ports(hosts);
    if (!interrupt(ports, nth, [&] { EXPECT_TRUE(restore(ports)); })) break;
    for (std::uint64_t id = 1; id <= 3 && nth % 2 == 0; ++id) {
      hosts.cut_power(id);
      hosts.start(id);
    }
    const auto restored = restore(ports);
    ASSERT_TRUE(restored) << restored.error().message;
    EXPECT_EQ(hosts.list(1).in_cluster, 2u);
    EXPECT_EQ(values_by_key(hosts, "ag"), "1,1");
    EXPECT_EQ(hosts.get(3, 7, "k"), "1");
  }
}

TEST_F(ClusterCopy, AnUploadThatIsAbandonedEndsByItselfOrIsTakenOverFromADeadHost) {
  ASSERT_TRUE(back_up());
  VirtualHosts hosts(2);
  hosts.found(4, with_ranges());
  VirtualPorts ports(hosts);
  for (const bool host_dies : {false, true}) {
    ports.before_call = [](std::string_view target) {
      if (target.starts_with(restore_part_path)) throw VirtualPorts::Interrupted();
    };
    EXPECT_THROW((void)restore(ports), VirtualPorts::Interrupted);
    ports.before_call = {};
    EXPECT_EQ(hosts.list(1).in_cluster, 1u);
    if (host_dies) hosts.kill(1);
    hosts.run_for(multi::Uploads::patience + 1s);
    EXPECT_EQ(hosts.list(2).in_cluster, host_dies ? 1u : 0u);
  }
  const auto restored = restore(ports);
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ(hosts.add(2, 7, "k"), "2");
  EXPECT_THAT(hosts.ask(2, target_of({1, 0, "a"}), "b"), HasSubstr("damaged on its way"));
  EXPECT_THAT(hosts.ask(2, target_of({1, 0, "a"}), "a"), HasSubstr("has ended"));
}

TEST_F(ClusterCopy, RestoresTheIntactGroupsOnRequestAndTheOthersOnceTheirFilesAreBack) {
  ASSERT_TRUE(back_up());
  const std::vector<std::filesystem::path> all = files();
  rename(all.at(0), directory_ / "aside");
  std::fstream(all.at(2)).seekp(3).put('!');
  VirtualHosts hosts(2);
  hosts.found(1, with_ranges());
  VirtualPorts ports(hosts);
  EXPECT_EQ(verify_cluster_backup(directory_, ports.report).value().damaged, 2u);
  EXPECT_THAT(restore(ports).error().message, HasSubstr("(1 of 3)"));
  EXPECT_EQ(restore(ports, {.skips_damaged = true}).value().restored, 1u);
  EXPECT_EQ(values_by_key(hosts, "x"), "1");
  rename(directory_ / "aside", all.at(0));
  EXPECT_EQ(restore(ports, {.skips_damaged = true}).value().damaged, 1u);
  EXPECT_EQ(values_by_key(hosts, "agx"), "1,1,1");
}

TEST_F(ClusterCopy, RestoresOnlyTheMissingKeysIntoTheOldCluster) {
  ASSERT_TRUE(back_up());
  ASSERT_TRUE(submit_on(old_, 1, 1, "add a add g"));
  ASSERT_TRUE(old_.split(1, {.child = 3, .key = "f"}) && old_.remove(3));
  EXPECT_THAT(back_up().error().message, HasSubstr("only copy"));
  EXPECT_EQ(restore(old_ports_).error().code, ErrorCode::exists);
  EXPECT_EQ(restore(old_ports_, {.only_missing = true}).value().restored, 1u);
  EXPECT_EQ(values_by_key(old_, "agx"), "2,1,1");
}

TEST_F(ClusterCopy, SavesTheSurvivorsOfAClusterWithoutAMajority) {
  ASSERT_TRUE(old_.create({8, {1}}));
  old_.kill(3);
  ASSERT_TRUE(old_.split(1, {.child = 3, .key = "f"}) && submit_on(old_, 1, 3, "add g"));
  old_.kill_all();
  old_.start(3);
  old_.run_for(2s);
  EXPECT_THAT(back_up({.patience = 1s}).error().message, HasSubstr("`BackupOptions::whole_log`"));
  const auto saved = back_up({.whole_log = true});
  ASSERT_TRUE(saved) << saved.error().message;
  EXPECT_EQ(saved->groups, 3u);
  EXPECT_EQ(restored_values(), "1,1,1");
  EXPECT_EQ(back_up({.whole_log = true}).error().code, ErrorCode::exists);
}

TEST(KeySet, KnowsItsGaps) {
  using Ranges = std::vector<KeyRange>;
  multi::KeySet keys;
  keys.add({"c", "e"});
  keys.add({"d", "g"});
  keys.add({"t", ""});
  EXPECT_EQ(keys.gaps_in({}), (Ranges{{"", "c"}, {"g", "t"}}));
  EXPECT_EQ(keys.gaps_in({"d", "h"}), (Ranges{{"g", "h"}}));
  EXPECT_EQ(keys.gaps_in({"u", ""}), Ranges());
  EXPECT_FALSE(keys.has_any_of({"g", "t"}));
}

TEST(BackupManifest, RefusesFilesOutsideItsDirectory) {
  BackupManifest manifest{"a1", {{.id = 1, .data = "\xff\n", .keys = KeyRange{"\"", "%"}, .replicas = 3, .file = "f"}}};
  EXPECT_EQ(parse_manifest(manifest_text(manifest)), manifest);
  for (const char* const name : {"", "..", "../f", "/f"}) {
    manifest.groups[0].file = name;
    EXPECT_FALSE(parse_manifest(manifest_text(manifest))) << name;
  }
}

}  // namespace
}  // namespace keel::test
