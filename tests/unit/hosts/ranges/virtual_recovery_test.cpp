// Groups that have lost their majority are replaced from their survivors.
#include "hosts/offline/group_recovery.hpp"
#include "seeds.hpp"
#include "virtual_ports.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

// Five hosts. Range 1 has all keys, on hosts 1 to 3.
class HostsToRecover : public VirtualHosts {
 public:
  explicit HostsToRecover(std::uint64_t seed = 1) : VirtualHosts(seed, 1 + (seed % 2)) {
    found(5, with_ranges());
    EXPECT_TRUE(create(new_range(1)));
    EXPECT_TRUE(submit_on(*this, 1, 1, "add a add x timer b 25 timer y 25"));
    run_for(200ms);
  }

  // While host 3 is down, range 2 gets the keys from "m" on, and adds one to "x".
  void split_without_third() {
    kill(3);
    ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
    ASSERT_EQ(submit_on(*this, 1, 2, "add x"), "2");
  }
  void leave_only_third() {
    kill(1);
    kill(2);
    if (!is_up(3)) start(3);
    run_for(2s);
  }
  // Returns how many groups are still lost.
  std::size_t recover(const GroupRecoveryOptions& options = {}) {
    GroupRecovery recovery(ports, options);
    const auto plan = recovery.plan();
    EXPECT_TRUE(plan) << plan.error().message;
    return plan ? recovery.run(*plan, ports.report) : 1;
  }
  // The lost hosts are 1 and 2.
  void cut_off_lost(const std::vector<std::uint64_t>& others) {
    for (const std::uint64_t other : others) {
      for (const std::uint64_t lost : {1, 2}) {
        set_cut(lost, other, true);
        set_cut(other, lost, true);
      }
    }
  }
  // The operator's tool cannot reach the host either.
  void set_unplugged(std::uint64_t id, bool is_cut) {
    set_isolated(id, is_cut);
    if (is_cut) fabric_.cut(address_of(199), address_of(id));
  }
  // Returns whether the old group has had a leader.
  bool lost_hosts_return() {
    start(1);
    start(2);
    return run_until([this] { return leader_of(1) != 0; }, 5s);
  }
  const multi::Listings& listed() { return host(4).parts().catalogue.state(); }
  void begin_recovery() {
    host(3).parts().recoveries.begin({.id = 1, .source = 1}, [](const Result<CopyReply>&) {});
  }
  bool is_replacing() { return listed().groups.contains(GroupId(1)) && listed().groups.size() == 2; }

  VirtualPorts ports{*this};
};

TEST(GroupRecovery, CutsASurvivorThatHasMissedASplitToTheKeysOfItsGroup) {
  HostsToRecover hosts;
  hosts.split_without_third();
  ASSERT_TRUE(hosts.move(2, {3, 4}) && hosts.move(2, {2, 5}));
  hosts.leave_only_third();
  ASSERT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
  EXPECT_THAT(hosts.ports.lines, testing::ContainsRegex("^.1/1. group 1 was replaced by group [0-9]+ on hosts 3,4,5"));
  EXPECT_EQ(values_by_key(hosts, "ax"), "1,2");
  EXPECT_EQ(count_stored(hosts, 3), 1u);
  hosts.run_for(25s);
  EXPECT_EQ(values_by_key(hosts, "by"), "1,1");
  EXPECT_THAT(hosts.log, Not(HasSubstr("fired in vain")));
}

TEST(GroupRecovery, TakesALostChildFromTheSurvivorOfItsParentBeforeThatIsDeleted) {
  HostsToRecover hosts;
  hosts.split_without_third();
  ASSERT_TRUE(hosts.split(2, {.child = 3, .key = "t"}));
  hosts.leave_only_third();
  EXPECT_EQ(hosts.recover({.group = 1}), 1u);
  EXPECT_THAT(hosts.ports.lines, HasSubstr("last copy of the keys of group 3"));
  ASSERT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
  EXPECT_EQ(values_by_key(hosts, "anx"), "1,none,1");
  EXPECT_EQ(hosts.listed().groups.size(), 3u);
}

TEST(GroupRecovery, AnImportCutsTheWholeLogOfARemovedSurvivorButNoOtherBackup) {
  HostsToRecover hosts;
  const TemporaryDirectory folder;
  const auto import = [&](const NewGroup& group, const char* name) {
    auto& imports = hosts.host(3).parts().imports;
    const auto made =
        hosts.wait<void>([&](auto done) { imports.add(group, folder.path() / name, {}, 20s, std::move(done)); });
    return made ? "imported" : to_string(made.error().code);
  };
  ASSERT_TRUE(hosts.ports.back_up(2, folder.path() / "old", {.group = 1}, 1h, 10s));
  hosts.split_without_third();
  ASSERT_TRUE(hosts.move(2, {3, 4}) && hosts.move(2, {2, 5}));
  hosts.leave_only_third();
  ASSERT_TRUE(hosts.ports.back_up(2, folder.path() / "whole", {.group = 1, .whole_log = true}, 1h, 10s));
  ASSERT_TRUE(hosts.remove(1, 3));
  EXPECT_EQ(import({8, {3, 4, 5}}, "old"), "exists");
  EXPECT_EQ(import({8, {3, 4, 5}}, "whole"), "imported");
  EXPECT_EQ(import({8, {3, 4, 5}}, "whole"), "imported");
  EXPECT_EQ(values_by_key(hosts, "ax"), "1,2");

  ASSERT_TRUE(hosts.remove(8, 3));
  EXPECT_EQ(import(new_range(9, {"b", "c"}, {3}), "old"), "imported");
  hosts.run_for(25s);
  EXPECT_EQ(values_by_key(hosts, "abxy"), "not_found,1,2,1");
  EXPECT_EQ(count_stored(hosts, 3), 1u);
}

TEST(GroupRecovery, ReplacesOtherGroupsAndThoseWhoseHostsCameBackEmptyButNoHealthyOne) {
  HostsToRecover hosts;
  ASSERT_TRUE(hosts.create({5, {1, 2, 3}, "a"}) && hosts.create({6, {1, 3, 4}}) && hosts.create({7, {1}}));
  ASSERT_EQ(hosts.add(3, 5, "k"), "1");
  for (const std::uint64_t id : {1, 2})
    hosts.lose_disk(id);
  hosts.run_for(4s);
  for (const std::uint64_t id : {1, 2})
    hosts.start(id);
  hosts.run_for(10s);
  EXPECT_EQ(hosts.recover({.group = 5, .new_id = 6}), 1u);
  ASSERT_EQ(hosts.recover({.group = 5, .new_id = 8}), 0u) << hosts.ports.lines;
  EXPECT_EQ(hosts.add(3, 8, "k"), "2");
  EXPECT_EQ(hosts.listed().groups.at(GroupId(8)).origin.data, "a");
  EXPECT_EQ(hosts.recover(), 1u);
  EXPECT_THAT(hosts.ports.lines, HasSubstr("[1/2] group 7 was not recovered: no running host has its state"));
  EXPECT_EQ(values_by_key(hosts, "a"), "1");
  ASSERT_TRUE(hosts.remove(7, 3));
  hosts.run_for(10s);
  EXPECT_THAT(hosts.ask(1, "/ready"), testing::StartsWith("200"));
  EXPECT_THAT(hosts.ask(3, recover_path, R"({"id": 6})"), HasSubstr("has a majority"));
}

TEST(GroupRecovery, NeedsEachRunningHostThatMayHaveASurvivor) {
  const InventoryGroup group{.id = 1, .voters = {1, 2, 3, 4}, .holders = {1, 2, 3, 4}};
  std::vector<Inventory> hosts{{.host = 1, .up = {1, 2}, .groups = {group}}};
  hosts[0].groups[0].replica = InventoryReplica{.last = {Term(2), Index(9)}, .has_state = true};
  EXPECT_EQ(plan_recovery(hosts).error().code, ErrorCode::invalid);
  hosts.push_back({.host = 2, .up = {1, 2}, .groups = {group}});
  hosts[1].groups[0].replica = InventoryReplica{.last = {Term(3), Index(5)}, .has_state = true};
  EXPECT_THAT(plan_recovery(hosts).value().at(0).survivors, testing::ElementsAre(2));
}

TEST(GroupRecovery, IsGivenUpIfTheLostHostsReturnBeforeItsEnd) {
  HostsToRecover hosts;
  hosts.leave_only_third();
  hosts.begin_recovery();
  ASSERT_TRUE(hosts.run_until([&] { return hosts.is_replacing(); }));
  hosts.cut_power(3);
  hosts.start(1);
  hosts.start(2);
  ASSERT_TRUE(hosts.poll_until([&] { return submit_on(hosts, 1, 1, "add a") == "2"; }));
  hosts.start(3);
  hosts.run_for(5s);
  EXPECT_EQ(hosts.listed().groups.size(), 1u);
  EXPECT_EQ(values_by_key(hosts, "a"), "2");
  EXPECT_TRUE(hosts.split(1, {.child = 2, .key = "m"}));
}

TEST(GroupRecovery, AReplacementThatWasGivenUpAnswersNoRead) {
  HostsToRecover hosts;
  hosts.leave_only_third();
  hosts.begin_recovery();
  const auto replacement = [&] { return hosts.host(3).parts().reconciler.next_after(GroupId(1)); };
  ASSERT_TRUE(hosts.run_until([&] { return replacement() != nullptr && replacement()->leads(); }));
  hosts.kill(3);
  hosts.start(1);
  hosts.start(2);
  ASSERT_TRUE(hosts.poll_until([&] { return submit_on(hosts, 1, 1, "add a") == "2"; }));
  for (const std::uint64_t id : {1, 2, 4, 5})
    hosts.kill(id);
  hosts.start(3);
  hosts.run_for(3s);
  EXPECT_NE(values_by_key(hosts, "a"), "1");
}

TEST(GroupRecovery, OldReplicasThatReturnAreDeletedBeforeTheyLead) {
  HostsToRecover hosts;
  hosts.leave_only_third();
  ASSERT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
  hosts.run_for(10s);
  hosts.start(1);
  hosts.start(2);
  EXPECT_FALSE(hosts.run_until([&] { return hosts.leader_of(1) != 0; }, 5s));
  EXPECT_TRUE(hosts.replica(1, 1) == nullptr && hosts.replica(2, 1) == nullptr);
  EXPECT_EQ(values_by_key(hosts, "a"), "1");
}

TEST(GroupRecovery, HostsThatTheClusterHasRemovedLearnOfItFromAnyPeer) {
  HostsToRecover hosts;
  hosts.leave_only_third();
  ASSERT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
  for (const std::uint64_t id : {6, 7}) {
    with_ranges()(hosts.add_server().options);
    hosts.join(id);
  }
  hosts.run_for(5s);
  ASSERT_THAT(hosts.ask(4, "/members", R"({"changes":"1 none, 2 none"})"), testing::StartsWith("200"));
  hosts.run_for(30s);
  hosts.cut_off_lost({3, 5, 6, 7});
  EXPECT_FALSE(hosts.lost_hosts_return());
  EXPECT_THAT(hosts.log, HasSubstr("host 4 reports that group 1 was removed or replaced"));
  EXPECT_EQ(count_stored(hosts, 1), 2u);
}

TEST(GroupRecovery, TheSurvivorTellsTheLostHostsEvenIfAllRestartTogether) {
  HostsToRecover hosts(2);
  hosts.leave_only_third();
  ASSERT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
  hosts.run_for(2s);
  for (const std::uint64_t id : {3, 4, 5})
    hosts.start(id);
  EXPECT_FALSE(hosts.lost_hosts_return());
  EXPECT_TRUE(hosts.poll_until([&] { return count_stored(hosts, 1) + count_stored(hosts, 2) == 0; }));
}

TEST(GroupRecovery, LostHostsThatAreCutOffStopWhenTheyMeetAPeerThatKnows) {
  HostsToRecover hosts;
  hosts.leave_only_third();
  ASSERT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
  hosts.cut_off_lost({3, 4, 5});
  ASSERT_TRUE(hosts.lost_hosts_return());
  const std::uint64_t follower = hosts.host(4).parts().view.catalogue_raft.leader() == NodeId(4) ? 5 : 4;
  hosts.set_cut(1, follower, false);
  hosts.set_cut(follower, 1, false);
  EXPECT_TRUE(hosts.run_until([&] { return hosts.replica(1, 1) == nullptr; }, 10s));
  EXPECT_FALSE(submit_on(hosts, 2, 1, "add a"));
}

// The lost hosts come back with their leader and a waiting command, and find each other a little before the others.
TEST(GroupRecovery, HostsThatOnlyHungOrLostTheirNetworkAcknowledgeNothing) {
  for (const std::uint64_t seed : {1, 2, 3, 4}) {
    HostsToRecover hosts(seed);
    const auto set_away = [&](bool is_away) {
      for (const std::uint64_t id : {1, 2}) {
        const auto call = is_away ? &sim::SimExecutor::pause : &sim::SimExecutor::resume;
        seed <= 2 ? hosts.server(id).process->on_each_thread(call) : hosts.set_unplugged(id, is_away);
      }
    };
    set_away(true);
    hosts.run_for(5s);
    ASSERT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
    set_away(false);
    hosts.cut_off_lost({3, 4, 5});
    hosts.later(1s, [&] { hosts.set_isolated(4, false); });
    EXPECT_FALSE(submit_on(hosts, 1, 1, "add a")) << seed;
    EXPECT_TRUE(hosts.run_until([&] { return hosts.replica(1, 1) == nullptr; }, 10s)) << seed;
  }
}

TEST(GroupRecovery, AHostThatReturnsServesEvenIfMostHostsAreDead) {
  HostsToRecover hosts;
  for (const std::uint64_t id : {2, 3, 4, 5})
    hosts.kill(id);
  hosts.run_for(10s);
  hosts.start(2);
  EXPECT_EQ(submit_on(hosts, 1, 1, "add a"), "2");
}

TEST(GroupRecovery, ClientsPreferTheReplacementToLostHostsThatAreCutOff) {
  HostsToRecover hosts;
  hosts.leave_only_third();
  ASSERT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
  hosts.cut_off_lost({3, 4, 5});
  ASSERT_TRUE(hosts.lost_hosts_return());
  const auto add = [&](VirtualHosts::Remote& client) {
    return word_of(call_for_key(hosts, client, client::RequestKind::command, "a", "add a", 5s));
  };
  VirtualHosts::Remote* last = nullptr;
  for (int count = 2; count < 10; ++count) {
    last = &hosts.add_client(true);
    ASSERT_EQ(add(*last), std::to_string(count));
  }
  for (const std::uint64_t id : {3, 4, 5})
    hosts.kill(id);
  for (int count = 0; count < 4; ++count)
    EXPECT_THAT(add(*last), testing::AnyOf("no_leader", "timed_out", "leadership_lost"));
}

TEST(GroupRecovery, TheOldRangeKeepsItsKeysInASnapshotOfTheCatalogue) {
  HostsToRecover hosts;
  hosts.leave_only_third();
  hosts.begin_recovery();
  ASSERT_TRUE(hosts.run_until([&] { return hosts.is_replacing(); }));
  multi::Catalogue loaded;
  ASSERT_TRUE(loaded.load(multi::encode_record(hosts.listed())));
  EXPECT_EQ(loaded.ranges().from("a", 1).at(0)->origin.group, GroupId(1));
  EXPECT_EQ(loaded.replaced_by(loaded.state().groups.rbegin()->second), loaded.find(GroupId(1)));
}

// In turns, all hosts lose their power, or only the survivor's. KEEL_SEED_BASE varies which, after which writes, and the timing.
TEST(GroupRecovery, LosesNothingAfterEachWriteOfTheSurvivorAndCanBeRepeated) {
  const std::uint64_t seed = number_in_environment("KEEL_SEED_BASE", 0) % 1000;
  std::set<std::size_t> stages;
  const std::uint64_t stride = all_seeds ? 2 : 10;
  for (std::uint64_t writes = 1 + (seed % stride); !HasFailure(); writes += stride) {
    SCOPED_TRACE(writes);
    HostsToRecover hosts(seed + (writes / 4));
    hosts.leave_only_third();
    VirtualHosts::Server& survivor = hosts.server(3);
    const auto written = [&] { return survivor.computer.media.ops(sim::DiskOp::write) + survivor.ranges.operations(); };
    const std::uint64_t end = written() + writes;
    const auto is_over = [&] {
      return !hosts.listed().removed.empty() && hosts.host(4).parts().catalogue.changing().empty();
    };
    hosts.begin_recovery();
    ASSERT_TRUE(hosts.run_until([&] { return written() >= end || is_over(); }));
    if (is_over()) break;
    stages.insert(hosts.listed().groups.size() + (2 * hosts.listed().removed.size()));
    const std::vector<std::uint64_t> victims =
        ((seed + writes) / 2) % 2 == 0 ? std::vector<std::uint64_t>{3, 4, 5} : std::vector<std::uint64_t>{3};
    for (const std::uint64_t id : victims) {
      hosts.cut_power(id);
      hosts.server(id).ranges.set_keeps_unflushed(writes % 3 == 0);
    }
    for (const std::uint64_t id : victims)
      hosts.start(id);
    EXPECT_EQ(hosts.recover(), 0u) << hosts.ports.lines;
    EXPECT_EQ(values_by_key(hosts, "ax"), "1,1") << hosts.log;
    EXPECT_TRUE(hosts.poll_until([&] { return is_over() && hosts.list(3).here == 1; }));
  }
  EXPECT_TRUE(stages.size() == 3 ||
              !all_seeds);  // before the import is listed, while it is, and after the old group's removal
}

}  // namespace
}  // namespace keel::test
