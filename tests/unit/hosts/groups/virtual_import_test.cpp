// Backups of groups, and groups that begin with a backup.
#include <fstream>

#include "node/identity/first_position.hpp"
#include "virtual_backup.hpp"

namespace keel::test {
namespace {

class GroupImport : public BackupTest {};

TEST_P(GroupImport, AnotherClusterGetsTheStateAndTimersOfAGroupThatWasSplitAndCanSplitItAgain) {
  found(3);
  create_many(5);
  EXPECT_EQ(add(1, 1, "a"), "1");
  ASSERT_TRUE(split(1, {9, "x"}));
  grow(1);
  EXPECT_EQ(add(1, 1, "t 20000"), "later");
  const BackupInfo backup = back_up(2, 1).value();

  VirtualHosts other(2, GetParam());
  other.found(3, [](HostOptions& options) { options.sessions.emplace(); });
  ASSERT_EQ(code_of(import_on(other, 2, {7, {1, 2, 3}, "a"})), std::nullopt) << other.log;
  EXPECT_TRUE(import_on(other, 3, {7, {1, 2, 3}, "a"}));
  other.kill(2);
  EXPECT_EQ(other.add(other.add_client(true), 7, "a"), "2");
  EXPECT_EQ(other.get(3, 7, std::string(40'000, 'i')), "1");
  EXPECT_GT(other.replica(1, 7)->raft()->commit(), backup.snapshot.base.position.index + fencing_index_step);
  ASSERT_TRUE(other.split(7, {8, "u"}));
  EXPECT_EQ(other.get(1, 7, "v"), "elsewhere");
  other.run_for(40s);
  EXPECT_EQ(other.get(1, 7, "t"), "1");
}

TEST_P(GroupImport, ASecondImportOfTheSameBackupBeginsAboveTheFirst) {
  found(3);
  create_many(1);
  EXPECT_EQ(add(1, 1, "a"), "1");
  ASSERT_TRUE(back_up(1, 1));
  ASSERT_TRUE(import_on(*this, 1, {7, {1, 2, 3}, "a"}));
  EXPECT_EQ(add(1, 7, "a"), "2");
  const LogPosition first = replica(1, 7)->raft()->log().last();
  run_for(1s);
  ASSERT_TRUE(import_on(*this, 2, {8, {1, 2, 3}, "a"}));
  EXPECT_GT(replica(2, 8)->raft()->log().base().index, first.index);
  EXPECT_GT(replica(2, 8)->raft()->log().base().term, first.term);
}

TEST_P(GroupImport, ARunningClientMovesToNewHostsOnlyWhenTheyHaveImportedAGroup) {
  found(3);
  create_many(2);
  Remote& client = add_client(false);
  EXPECT_EQ(add(client, 2, "a"), "1");
  ASSERT_TRUE(back_up(1, 2));
  kill_all();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    lose_disk(id);
    server(id).options.join_through.clear();
    server(id).options.start = Start::new_cluster;
    start(id);
  }
  run_for(5s);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  EXPECT_THAT(add(client, 1, "a"), testing::HasSubstr("began empty"));
  ASSERT_TRUE(import_on(*this, 1, {2, {1, 2, 3}}));
  EXPECT_EQ(add(client, 2, "a"), "2");
}

TEST_P(GroupImport, AClientIgnoresAnImportElsewhereWhileOneOfItsGroupsHasALeader) {
  found(3);
  ASSERT_TRUE(create({1, {3}}));
  ASSERT_TRUE(create({2, {1, 2}}));
  ASSERT_TRUE(back_up(3, 1));
  add_server().options.start = Start::new_cluster;
  Remote& client = add_client(false);
  EXPECT_EQ(add(client, 1, "a"), "1");
  start(4);
  kill(1);
  kill(2);
  run_for(5s);
  ASSERT_TRUE(import_on(*this, 4, {2, {4}}));
  EXPECT_NE(add(client, 2, "a", 10s), "1");
  EXPECT_EQ(add(client, 1, "a"), "2");
}

TEST_P(GroupImport, AGroupThatHasLostItsMajorityContinuesFromItsLastReplica) {
  found(5);
  create_many(1);
  EXPECT_EQ(add(1, 1, "a"), "1");
  kill(2);
  kill(3);
  run_for(5s);
  EXPECT_EQ(back_up(1, 1, {.timeout = 1s}).error().code, ErrorCode::no_leader);
  ASSERT_TRUE(back_up(1, 1, {.local = true}));
  ASSERT_TRUE(import_on(*this, 1, {2, {1, 4, 5}}));
  ASSERT_TRUE(remove(1));
  EXPECT_EQ(add(5, 2, "a"), "2");
}

TEST_P(GroupImport, TakesNoCommandsUntilAMajorityHasTheState) {
  found(5);
  create_many(1);
  ASSERT_TRUE(back_up(1, 1));
  kill(4);
  kill(5);
  EXPECT_EQ(code_of(import_on(*this, 1, {2, {1, 4, 5}})), ErrorCode::timed_out);
  EXPECT_THAT(add(1, 2, "a"), testing::HasSubstr("has not reached a majority"));
  start(1);
  EXPECT_THAT(add(1, 2, "a"), testing::HasSubstr("has not reached a majority"));
  EXPECT_EQ(code_of(move(2, {1, 2})), ErrorCode::timed_out);
  EXPECT_NE(add(2, 2, "a"), "1");
  EXPECT_TRUE(move(2, {2, 1}));
  EXPECT_TRUE(move(2, {4, 3}));
  EXPECT_EQ(add(1, 2, "a"), "1");
}

TEST_P(GroupImport, ASoleReplicaServesWithoutTheCatalogue) {
  found(3);
  create_many(1);
  ASSERT_TRUE(back_up(1, 1));
  ASSERT_TRUE(import_on(*this, 1, {2, {1}}));
  kill_all();
  start(1);
  EXPECT_EQ(add(1, 2, "a"), "1");
}

TEST_P(GroupImport, BadInputGetsANamedErrorAndChangesNothing) {
  struct Picky final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    Reply execute(const Command& /*command*/) override { return {}; }
    bool load(std::string_view /*state*/) override { return false; }
  };
  found(3, [](HostOptions& options) {
    options.sessions.emplace();
    options.make_machine = [](const GroupInfo& info) -> std::unique_ptr<StateMachine> {
      if (info.data == "picky") return std::make_unique<Picky>();
      return info.data == "none" ? nullptr : std::make_unique<Counters>();
    };
  });
  create_many(1);
  grow(1);
  EXPECT_EQ(code_of(import_on(*this, 1, {2, {1}})), ErrorCode::not_found);
  EXPECT_EQ(back_up(1, 2).error().code, ErrorCode::not_found);
  ASSERT_TRUE(back_up(1, 1));
  EXPECT_EQ(code_of(import_on(*this, 1, {1, {1, 2, 3}})), ErrorCode::exists);
  for (const NewGroup& bad : {NewGroup{2, {2, 3}}, NewGroup{2, {1, 9}}, NewGroup{0, {1}}, NewGroup{2, {1, 2}, "picky"},
                              NewGroup{2, {1}, "none"}})
    EXPECT_EQ(code_of(import_on(*this, 1, bad)), ErrorCode::invalid) << bad.data;
  EXPECT_TRUE(poll_until([&] { return list(1).here == 1 && list(1).in_cluster == 1; }, 1s));
  EXPECT_TRUE(import_on(*this, 1, {2, {1}}));
  EXPECT_EQ(code_of(import_on(*this, 1, {2, {1, 2, 3}})), ErrorCode::exists);
  EXPECT_EQ(code_of(create({2, {1}})), ErrorCode::exists);

  std::fstream(file_).seekp(200'000).put('!');
  EXPECT_EQ(code_of(import_on(*this, 1, {3, {1}})), ErrorCode::corrupt);
  EXPECT_EQ(list(1).in_cluster, 2u);
}

TEST_P(GroupImport, ADiskWithoutSpaceRefusesItAndTheIdStaysFree) {
  found(1);
  create_many(1, {1});
  grow(1);
  ASSERT_TRUE(back_up(1, 1));
  VirtualHosts other(2, GetParam());
  other.found(1);
  sim::SimMedia& media = other.server(1).computer.media;
  media.set_capacity(media.used_bytes() + (128u << 10));
  other.run_for(10s);
  EXPECT_EQ(code_of(import_on(other, 1, {1, {1}})), ErrorCode::overloaded);
  media.heal();
  other.run_for(10s);
  EXPECT_EQ(code_of(import_on(other, 1, {1, {1}})), std::nullopt);
}

TEST_P(GroupImport, AfterAPowerCutAtEachStepItIsWholeOrCanBeRepeated) {
  found(1);
  create_many(1, {1});
  EXPECT_EQ(add(1, 1, "a"), "1");
  EXPECT_EQ(add(1, 1, std::string(140'000, 'b')), "1");
  ASSERT_TRUE(back_up(1, 1));
  for (std::uint64_t nth = 1; nth <= 50 && !HasFailure(); ++nth) {
    SCOPED_TRACE(nth);
    VirtualHosts hosts(nth, GetParam());
    hosts.found(1);
    hosts.server(1).computer.media.crash_at(nth);
    hosts.host(1).parts().imports.add({1, {1}}, file_, {}, 5s, [](const Result<void>&) {});
    hosts.run_for(1s);
    hosts.server(1).computer.media.crash_at(0);
    hosts.cut_power(1);
    hosts.start(1);
    hosts.run_for(3s);
    EXPECT_TRUE(hosts.replica(1, 1) == nullptr || hosts.get(1, 1, "a") == "1");
    EXPECT_EQ(code_of(import_on(hosts, 1, {1, {1}})), std::nullopt);
    EXPECT_EQ(hosts.add(1, 1, "a"), "2") << hosts.log;
  }
}

INSTANTIATE_TEST_SUITE_P(Threads, GroupImport, one_thread_and_three);

}  // namespace
}  // namespace keel::test
