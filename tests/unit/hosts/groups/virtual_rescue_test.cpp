// A group that has lost its majority goes on from the whole log of one replica.
#include <set>

#include "virtual_backup.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

class GroupRescue : public BackupTest {
 protected:
  void leave_only(std::uint64_t survivor) {
    for (std::uint64_t id = 1; id <= size(); ++id)
      kill(id);
    start(survivor);
  }
  // A new cluster, in which group 1 has the state of the backup.
  VirtualHosts& restored() {
    VirtualHosts& hosts = successor_.emplace(2, GetParam());
    hosts.found(1, [this](HostOptions& options) { options.sessions = server(1).options.sessions; });
    EXPECT_EQ(code_of(import_on(hosts, 1, {1, {1}})), std::nullopt);
    std::filesystem::remove(file_);
    return hosts;
  }
  // Empty after a success.
  std::string rescue(std::uint64_t id, std::uint64_t group, Index last = {}) {
    const auto saved = back_up(id, group, {.whole_log = true, .last_index = last.value()});
    return saved ? "" : fmt::format("{}: {}", to_string(saved.error().code), saved.error().message);
  }
  Index last_of(std::uint64_t id, std::uint64_t group) { return replica(id, group)->raft()->log().last().index; }

 private:
  std::optional<VirtualHosts> successor_;
};

TEST_P(GroupRescue, ARestartedReplicaGivesAllWritesTimersAndSessionsWithOrWithoutASnapshot) {
  found(3, [](HostOptions& options) { options.sessions.emplace(); });
  create_many(2);
  grow(2);
  Remote& client = add_client(true);
  for (std::uint64_t group = 1; group <= 2; ++group) {
    EXPECT_EQ(add(client, group, "a"), "1");
    EXPECT_EQ(add(1, group, "t 5000"), "later");
  }
  leave_only(1);
  run_for(10s);
  EXPECT_THAT(back_up(1, 1, {.local = true}).error().message, HasSubstr("whole_log"));
  for (std::uint64_t group = 1; group <= 2; ++group) {
    ASSERT_EQ(rescue(1, group), "");
    VirtualHosts& hosts = restored();
    EXPECT_EQ(hosts.add(hosts.add_client(true), 1, "a"), "2");
    EXPECT_EQ(hosts.get(1, 1, std::string(40'000, 'i')), std::to_string(group - 1));
    hosts.run_for(30s);
    EXPECT_EQ(hosts.get(1, 1, "t"), "1");
  }
}

TEST_P(GroupRescue, ItHasAnAcknowledgedWriteThatTheReplicaDoesNotKnowToBeCommitted) {
  found(3);
  create_many(1);
  const std::uint64_t leader = leader_of(1);
  const std::uint64_t survivor = leader % 3 + 1;
  ASSERT_EQ(add(leader, 1, "b"), "1");  // opens the session
  run_for(100ms);
  const Index before = last_of(survivor, 1);
  std::optional<Result<std::string>> reply;
  begin_add(leader, 1, "a", 5s, [&](Result<std::string> each) { reply = std::move(each); });
  ASSERT_TRUE(run_until([&] { return last_of(survivor, 1) > before; }));
  set_cut(leader, survivor, true);
  ASSERT_TRUE(run_until([&] { return reply.has_value(); }));
  ASSERT_EQ(reply, Result<std::string>("1"));
  kill(leader);
  kill(survivor % 3 + 1);
  ASSERT_EQ(replica(survivor, 1)->raft()->commit(), before);
  const sim::SimTime began = now();
  ASSERT_EQ(rescue(survivor, 1), "");
  EXPECT_LT(now() - began, 100ms);  // and no election timeout
  EXPECT_EQ(restored().get(1, 1, "a"), "1");
}

TEST_P(GroupRescue, TheReplicaGoesOnAsIfNothingHadHappenedWhenItsMajorityReturns) {
  std::vector<bool> made;
  found(3, [&](HostOptions& options) {
    options.make_machine = [&](const GroupInfo& info) {
      made.push_back(info.is_copy);
      return std::make_unique<Counters>();
    };
  });
  create_many(1);
  const std::uint64_t deposed = leader_of(1);
  ASSERT_EQ(add(deposed, 1, "c"), "1");  // opens the session
  set_isolated(deposed, true);
  EXPECT_NE(add(deposed, 1, "a", 3s), "1");
  EXPECT_EQ(add(deposed % 3 + 1, 1, "b"), "1");
  ASSERT_EQ(rescue(deposed, 1), "");
  EXPECT_EQ(made, (std::vector{false, false, false, true}));
  EXPECT_EQ(restored().get(1, 1, "a"), "1");
  EXPECT_LT(list(deposed).groups.at(0).last, list(deposed % 3 + 1).groups.at(0).last);
  set_isolated(deposed, false);
  EXPECT_EQ(get(deposed, 1, "a"), "0");
  EXPECT_EQ(get(deposed, 1, "b"), "1");
  EXPECT_THAT(replica(deposed, 1)->node()->snapshots(), testing::IsEmpty());
}

TEST_P(GroupRescue, AfterAPowerCutAtEachStepOfASplitTheParentOrTheChildHasEachKey) {
  std::set<bool> was_split;
  for (std::uint64_t nth = 1; nth <= 32 && !HasFailure(); ++nth) {
    SCOPED_TRACE(nth);
    VirtualHosts hosts(nth, GetParam());
    hosts.found(3);
    hosts.create_many(1);
    ASSERT_EQ(hosts.add(1, 1, "x"), "1");
    hosts.run_for(1s);
    hosts.server(1).computer.media.crash_at(nth);
    hosts.on(2).split(GroupId(1), {2, "m"}, 5s, [](const Result<void>&) {});
    hosts.run_for(1s);
    hosts.server(1).computer.media.crash_at(0);
    hosts.cut_power(1);
    hosts.kill(2);
    hosts.kill(3);
    hosts.start(1);
    const bool has_child = hosts.replica(1, 2) != nullptr;
    was_split.insert(has_child);
    EXPECT_THAT(hosts.whole_log_of(1, 1).value(), testing::EndsWith(has_child ? "m" : "~ x 1"));
    EXPECT_TRUE(!has_child || hosts.whole_log_of(1, 2).value().ends_with("~ x 1"));
  }
  EXPECT_EQ(was_split.size(), 2u);
}

TEST_P(GroupRescue, TheParentHasTheKeysOfAChildThatHasNotGotItsStateYet) {
  found(5);
  create_many(1);
  EXPECT_EQ(add(3, 1, "z"), "1");
  kill(3);
  run_for(3s);
  ASSERT_TRUE(split(1, {2, "m"}));
  start(3);
  ASSERT_TRUE(run_until([&] { return !host(3).parts().log.groups().at(GroupId(1)).snapshots().empty(); }));
  kill(1);
  kill(2);
  run_for(20s);
  ASSERT_NE(rescue(3, 2), "");
  ASSERT_EQ(rescue(3, 1), "");
  EXPECT_EQ(restored().get(1, 1, "z"), "1");
}

TEST_P(GroupRescue, AReplicaThatWasMovedHereHasEverything) {
  found(4);
  create_many(1);
  EXPECT_EQ(add(1, 1, "a"), "1");
  EXPECT_EQ(add(1, 1, "x"), "1");
  ASSERT_TRUE(split(1, {2, "m"}));
  ASSERT_TRUE(move(1, {1, 4}));
  EXPECT_EQ(add(4, 1, "a"), "2");
  leave_only(4);
  EXPECT_EQ(list(4).groups.at(0).voters, (std::vector<std::uint64_t>{2, 3, 4}));
  EXPECT_THAT(whole_log_of(4, 1).value(), testing::EndsWith("m a 2"));
}

TEST_P(GroupRescue, ADamagedEntryIsNamedAndOnlyConsentLeavesItOut) {
  found(3);
  create_many(1);
  EXPECT_EQ(add(1, 1, "a"), "1");
  const Index good = last_of(1, 1);
  EXPECT_EQ(add(1, 1, "damaged-key"), "1");
  EXPECT_EQ(add(1, 1, "a"), "2");
  run_for(1s);
  kill(1);
  ASSERT_EQ(flip_first(server(1).computer.media, "damaged-key"), 1);
  leave_only(1);
  run_for(3s);
  EXPECT_THAT(rescue(1, 1),
              AllOf(testing::StartsWith("corrupt"), testing::EndsWith(fmt::format("last_index` to {}", good.value()))));
  ASSERT_EQ(back_up(1, 1, {.whole_log = true, .last_index = good.value()}).value().snapshot.base.position.index, good);
  EXPECT_EQ(restored().get(1, 1, "a"), "1");
}

TEST_P(GroupRescue, TheLogReplacesADamagedSnapshot) {
  found(3);
  create_many(1);
  EXPECT_EQ(add(1, 1, "key"), "1");
  ASSERT_TRUE(back_up(1, 1));
  EXPECT_EQ(add(1, 1, "key"), "2");
  run_for(1s);
  kill(1);
  ASSERT_EQ(flip_first(server(1).computer.media, "~ key 1"), 1);
  leave_only(1);
  EXPECT_THAT(whole_log_of(1, 1).value(), testing::EndsWith("~ key 2"));
}

TEST_P(GroupRescue, WhatCannotWorkGetsANamedError) {
  struct Fragile final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    explicit Fragile(const GroupInfo& made) : info(made) {}
    Reply execute(const Command& /*command*/) override {
      if (info.is_copy) throw std::runtime_error("poison");
      return "done";
    }
    [[nodiscard]] bool state_is_in_memory() const override { return info.data != "files"; }
    GroupInfo info;
  };
  found(1, [](HostOptions& options) {
    options.exactly_once = false;
    options.make_machine = [](const GroupInfo& info) -> std::unique_ptr<StateMachine> {
      if (info.data.empty()) return std::make_unique<Counters>();
      return std::make_unique<Fragile>(info);
    };
  });
  create_many(2, {1});
  ASSERT_TRUE(create({3, {1}, "files"}) && create({4, {1}, "memory"}));
  EXPECT_EQ(add(1, 3, "a") + add(1, 4, "a"), "donedone");
  EXPECT_THAT(rescue(1, 3), AllOf(HasSubstr("unsupported"), HasSubstr("state_is_in_memory")));
  EXPECT_EQ(add(1, 4, "a"), "done");
  EXPECT_THAT(rescue(1, 4), AllOf(HasSubstr("poison"), HasSubstr(fmt::format("to {}", last_of(1, 4).value() - 2)),
                                  HasSubstr("last_index")));
  EXPECT_THAT(rescue(1, 5), HasSubstr("not_found"));
  EXPECT_EQ(back_up(1, 1, {.last_index = 3}).error().code, ErrorCode::invalid);
  fill(1, 1);
  EXPECT_THAT(rescue(1, 1, Index(3)), HasSubstr("compacted"));

  ASSERT_TRUE(VirtualBackup(*this, 1, 1, {.whole_log = true}).begin());
  EXPECT_THAT(rescue(1, 2), HasSubstr("overloaded"));
  run_for(multi::LogBackups::patience + 1s);
  EXPECT_EQ(rescue(1, 2), "");
}

TEST_P(GroupRescue, AHostThatStopsAtAnyStepAnswersTheCall) {
  found(1);
  create_many(1, {1});
  grow(1);
  std::optional<Result<BackupInfo>> saved;
  for (std::uint64_t nth = 0; !saved || !*saved; ++nth) {
    saved.reset();
    host(1).parts().save_for_backup(GroupId(1), {.whole_log = true},
                                    [&](Result<BackupInfo> each) { saved = std::move(each); });
    run_until([&, end = steps() + nth] { return steps() >= end; });
    kill(1);
    ASSERT_TRUE(saved && (*saved || saved->error().code == ErrorCode::stopping)) << nth;
    start(1);
  }
}

INSTANTIATE_TEST_SUITE_P(Threads, GroupRescue, one_thread_and_three);

}  // namespace
}  // namespace keel::test
