// Changes that cannot end hold up nothing else, and hosts come to rest.
#include "keel/port/forwarding_machine.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class GroupRest : public HostsTest {
 protected:
  struct Faulty final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    Reply execute(const Command& /*command*/) override { throw std::runtime_error("wrong program"); }
    bool load(std::string_view /*state*/) override { return false; }
  };

  std::uint64_t leads(std::uint64_t id) { return list(id, {.limit = 0}).led_here; }
  std::uint64_t sum_of_terms(std::uint64_t groups) {
    std::uint64_t sum = 0;
    for (std::uint64_t group = 1; group <= groups; ++group) {
      Term highest;
      for (std::uint64_t id = 1; id <= size(); ++id) {
        if (const auto each = replica(id, group); each && each->raft())
          highest = std::max(highest, each->raft()->term());
      }
      sum += highest.value();
    }
    return sum;
  }
  static std::string large_key(int number) { return fmt::format("n{}{}", number, std::string(100'000, 'x')); }
  // Saving the child of group 1 takes these hosts several seconds.
  void begin_with_slow_hosts(const std::vector<std::uint64_t>& slow) {
    found(3, [](HostOptions& options) { options.segment_bytes = 4u << 20; });
    create_many(1);
    for (int key = 0; key < 100; ++key)
      ASSERT_EQ(add(1, 1, large_key(key)), "1");
    run_for(10s);
    for (const std::uint64_t id : slow)
      server(id).computer.media.slow_down(30ms);
  }
  void freeze(std::uint64_t id, Duration time) {
    server(id).process->on_each_thread(&sim::SimExecutor::pause);
    run_for(time);
    server(id).process->on_each_thread(&sim::SimExecutor::resume);
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, GroupRest, one_thread_and_three);

TEST_P(GroupRest, AHostThatIsTooSlowToTakeOverIsTriedLessAndLessOften) {
  found(3);
  create_many(30);
  freeze(3, 5s);
  server(3).computer.media.slow_down(900ms);
  run_for(3min);
  EXPECT_LE(sum_of_terms(30), 450u) << "the groups' own pauses alone allow about 700 elections";
}

TEST_P(GroupRest, AGroupWithoutAMajorityCanBeRemovedInTheMiddleOfASplit) {
  found(5);
  create_many(1, {1, 4, 5});
  kill(4);
  kill(5);
  const auto begin = [&](auto done) { on(1).split(GroupId(1), {2, "m"}, 5s, std::move(done)); };
  EXPECT_EQ(code_of(wait<void>(begin)), ErrorCode::timed_out);
  EXPECT_EQ(code_of(remove(2)), ErrorCode::conflict);
  EXPECT_TRUE(remove(1));
  EXPECT_TRUE(list(1).groups.empty());
}

TEST_P(GroupRest, RemovingAChildThatASlowHostStillSavesLetsItsParentGoOn) {
  begin_with_slow_hosts({3});
  ASSERT_TRUE(split(1, {2, "m"}));
  ASSERT_TRUE(remove(2));
  server(3).computer.media.heal();
  EXPECT_EQ(add(3, 1, "a", 1min), "1");
}

TEST_P(GroupRest, AMoveEndsAlthoughItsTargetWasAwayAndTheGroupSleeps) {
  found(4);
  create_many(1);
  on(1).move(GroupId(1), {3, 4}, 1h, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([&] {
    const auto target = replica(4, 1);
    return target != nullptr && target->raft() != nullptr && target->raft()->commit() > Index(2);
  }));
  run_for(10ms);
  kill(4);
  run_for(8s);
  start(4);
  EXPECT_TRUE(move(1, {3, 4}));
}

TEST_P(GroupRest, MovesToAHostThatHasDiedHoldUpNoOtherChangeAndCanBeCancelled) {
  constexpr std::uint64_t groups = 240;
  found(5);
  create_many(groups + 1);
  for (std::uint64_t group = 1; group <= groups; ++group)
    on(1).move(GroupId(group), {3, 4}, 1s, [](const Result<void>&) {});
  ASSERT_TRUE(run_until(
      [&] { return replica(4, groups) != nullptr && host(4).parts().reconciler.followed() > Index(2 * groups); }));
  run_for(2ms);
  kill(4);
  run_for(3s);
  EXPECT_TRUE(move(groups + 1, {3, 5}, 5s));
  std::uint64_t ended = 0;
  for (std::uint64_t group = 1; group <= groups; ++group)
    on(1).move(GroupId(group), {4, 3}, 20s, [&](const Result<void>& done) { ended += done ? 1 : 0; });
  EXPECT_TRUE(run_until([&] { return ended == groups; }, 20s)) << ended;
}

TEST_P(GroupRest, LeadershipsComeToRestOnSlowDisks) {
  constexpr std::uint64_t groups = 200;
  // With tiny segments, the votes of a restarted host can take so long that transfers time out and are repeated.
  found(5, [](HostOptions& options) { options.segment_bytes = 16u << 20; });
  std::uint64_t created = 0;
  for (std::uint64_t group = 1; group <= groups; ++group) {
    const std::uint64_t step = 1 + (group / 5 % 2);
    on(1).create({group, {1 + (group % 5), 1 + ((group + step) % 5), 1 + ((group + (2 * step)) % 5)}}, 1min,
                 [&](const Result<void>& done) { created += done ? 1 : 0; });
  }
  ASSERT_TRUE(run_until([&] { return created == groups; }));
  run_for(5s);
  for (std::uint64_t id = 1; id <= 5; ++id)
    server(id).computer.media.slow_down(30ms);
  kill(3);
  run_for(5s);
  const std::uint64_t before = sum_of_terms(groups);
  start(3);
  run_for(15s);
  EXPECT_TRUE(is_quiet());
  EXPECT_GE(leads(3), groups / 5 - 4);
  EXPECT_LE(sum_of_terms(groups) - before, 2 * groups / 5);
}

TEST_P(GroupRest, AHostThatKeepsFreezingGetsNoLeadershipsUntilItHasBeenWellForAWhile) {
  found(3);
  create_many(30);
  for (int round = 0; round < 6; ++round) {
    freeze(3, 2500ms);
    run_for(2500ms);
    if (round > 0) {
      EXPECT_EQ(leads(3), 0u) << round;
    }
  }
  EXPECT_TRUE(poll_until([&] { return leads(3) >= 8; }, 70s));
}

TEST_P(GroupRest, ADrainedHostDoesNotLeadTheCatalogue) {
  found(3);
  const auto leader = [&] { return host(1).core().group().node().raft().leader().value(); };
  const std::uint64_t drained = leader();
  EXPECT_TRUE(wait<void>([&](Completion<void> done) { on(drained).drain(5s, std::move(done)); }));
  run_for(1s);
  EXPECT_THAT(leader(), testing::AllOf(testing::Ne(drained), testing::Ne(0u)));
}

TEST_P(GroupRest, AGroupWithoutAMajorityLeavesRoomForTheCallsOfOthers) {
  found(5, [](HostOptions& options) { options.memory_bytes = multi::MemoryBudget::least_bytes; });
  ASSERT_TRUE(create({1, {1, 4, 5}}));
  ASSERT_TRUE(create({2, {1, 2, 3}}));
  Remote& client = add_client(false);
  EXPECT_EQ(add(client, 2, "a"), "1");
  kill(4);
  kill(5);
  run_for(3s);
  const std::string command = "a" + std::string((1u << 20) - 1, ' ');
  for (int count = 0; count < 70; ++count) {
    begin_add(1, 1, command, 1min, [](const Result<std::string>&) {});
    client.call(client::RequestKind::command, 1, command, 1min, [](const Result<std::string>&) {});
  }
  EXPECT_THAT(add(1, 1, command), testing::StartsWith("overloaded"));
  EXPECT_THAT(add(client, 1, command), testing::StartsWith("overloaded"));
  EXPECT_EQ(add(1, 2, command), "2");
  EXPECT_EQ(add(client, 2, command), "3");
}

TEST_P(GroupRest, ManyGroupsWithoutAMajorityLeaveRoomToo) {
  found(5, [](HostOptions& options) { options.memory_bytes = multi::MemoryBudget::least_bytes; });
  create_many(12, {1, 4, 5});
  ASSERT_TRUE(create({20, {1, 2, 3}}));
  Remote& client = add_client(false);
  EXPECT_EQ(add(client, 20, "a"), "1");
  kill(4);
  kill(5);
  run_for(5s);
  const std::string command = "a" + std::string((1u << 20) - 1, ' ');
  for (std::uint64_t group = 1; group <= 12; ++group) {
    for (std::uint64_t count = 0; count < 64 / group; ++count) {
      begin_add(1, group, command, 1min, [](const Result<std::string>&) {});
      client.call(client::RequestKind::command, group, command, 1min, [](const Result<std::string>&) {});
    }
  }
  run_for(300ms);
  EXPECT_EQ(add(1, 20, command), "2");
  EXPECT_EQ(add(client, 20, command), "3");
}

TEST_P(GroupRest, AMoveKeepsItsSourceUntilTheTargetsMachineWorks) {
  found(4, [](HostOptions& options) {
    if (options.id == 4) options.make_machine = [](const GroupInfo&) { return std::make_unique<Faulty>(); };
  });
  create_many(2);
  ASSERT_TRUE(create({3, {1}}));
  fill(1, 2);  // so this one moves as a snapshot
  for (std::uint64_t group = 1; group <= 3; ++group) {
    ASSERT_EQ(add(1, group, "a"), "1");
    ASSERT_EQ(code_of(move(group, {1, 4}, 5s)), ErrorCode::timed_out);
    EXPECT_EQ(add(1, group, "a"), "2");
  }
  EXPECT_TRUE(move(3, {4, 1}));
  EXPECT_THAT(move(1, {1, 4}, 1s).error().message,
              testing::HasSubstr("to cancel, move the group from host 4 to host 1"));
  EXPECT_THAT(move(1, {2, 1}).error().message, testing::HasSubstr("cancel it with a move from host 4"));
  server(4).options.make_machine = server(1).options.make_machine;
  start(4);
  for (std::uint64_t group = 1; group <= 2; ++group) {
    EXPECT_TRUE(move(group, {1, 4}));
    EXPECT_EQ(add(4, group, "a"), "3");
  }
}

TEST_P(GroupRest, AMoveBackToAFormerHostWaitsForItsNewMachine) {
  const auto is_broken = std::make_shared<bool>(false);
  found(4, [&](HostOptions& options) {
    options.make_machine = [is_broken, make = options.make_machine](const GroupInfo& group) {
      return *is_broken ? std::make_unique<Faulty>() : make(group);
    };
  });
  constexpr std::uint64_t groups = 6;  // so that some keep their leader
  create_many(groups);
  for (std::uint64_t group = 1; group <= groups; ++group) {
    ASSERT_EQ(add(1, group, "a"), "1");
    run_for(1s);
    ASSERT_TRUE(move(group, {3, 4}));
  }
  run_for(5s);
  *is_broken = true;
  for (std::uint64_t group = 1; group <= groups; ++group)
    EXPECT_EQ(code_of(move(group, {4, 3}, 5s)), ErrorCode::timed_out) << "group " << group;
}

TEST_P(GroupRest, AMoveWaitsForAMachineThatIsStillApplying) {
  struct Slow final : ForwardingMachine {
    explicit Slow(std::unique_ptr<Counters> made) : ForwardingMachine(*made), own(std::move(made)) {}
    void apply(std::span<Command> /*commands*/, Index /*up_to*/, Completion<Replies> done) override {
      held = std::move(done);
    }
    std::unique_ptr<Counters> own;
    Completion<Replies> held;
  };
  found(4, [](HostOptions& options) {
    if (options.id == 4)
      options.make_machine = [](const GroupInfo&) { return std::make_unique<Slow>(std::make_unique<Counters>()); };
  });
  create_many(1);
  ASSERT_EQ(add(1, 1, "a"), "1");
  EXPECT_EQ(code_of(move(1, {1, 4}, 5s)), ErrorCode::timed_out);
}

TEST_P(GroupRest, AfterASplitTheParentDropsTheSnapshotsThatHaveTheChildsKeys) {
  found(1);
  create_many(1, {1});
  for (char key = 'n'; key <= 'z'; ++key)
    ASSERT_EQ(add(1, 1, std::string(40'000, key)), "1");
  ASSERT_TRUE(split(1, {2, "m"}));
  run_for(5s);
  for (const SnapshotInfo& snapshot : replica(1, 1)->node()->snapshots())
    EXPECT_LT(snapshot.bytes, 1000u);
}

TEST_P(GroupRest, GroupsThatWroteInTurnsCatchUpAndRestartWithFewReads) {
  constexpr std::uint64_t groups = 50;
  constexpr std::uint64_t rounds = 100;
  found(3, [](HostOptions& options) { options.log_bytes = options.segment_bytes = 16u << 20; });
  create_many(groups);
  kill(3);
  std::uint64_t written = 0;
  for (std::uint64_t round = 1; round <= rounds; ++round) {
    for (std::uint64_t group = 1; group <= groups; ++group)
      begin_add(1, group, "a" + std::string(100, ' '), 10s, [&](const Result<std::string>&) { ++written; });
    ASSERT_TRUE(run_until([&] { return written == round * groups; }));
  }
  ASSERT_TRUE(poll_until([&] { return is_quiet(); }));
  const auto reads = [&] {
    return server(1).computer.media.ops(sim::DiskOp::read) + server(2).computer.media.ops(sim::DiskOp::read);
  };
  for (const std::uint64_t id : {3, 1}) {
    const std::uint64_t before = reads();
    start(id);
    for (std::uint64_t group = 1; group <= groups; ++group)
      ASSERT_EQ(get(id, group, "a"), std::to_string(rounds));
    EXPECT_LT(reads() - before, groups * rounds / 20) << "host " << id;
  }
}

TEST_P(GroupRest, AClientStaysWithItsHostsWhileOneGroupIsDownAndAnEmptyClusterRuns) {
  found(3);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  ASSERT_TRUE(create({2, {3}}));
  add_server().options.start = Start::new_cluster;
  Remote& client = add_client(false);
  EXPECT_EQ(add(client, 1, "a"), "1");
  start(4);
  run_for(3s);
  ASSERT_TRUE(create({1, {4}}, 4));
  kill(3);
  for (const std::uint64_t group : {2, 9, 2, 9})
    EXPECT_NE(add(client, group, "a"), "1");
  EXPECT_EQ(add(client, 1, "a"), "2");
}

TEST_P(GroupRest, AClientStaysWithItsHostsWhileOnlyOneGroupHasALeader) {
  found(3);
  ASSERT_TRUE(create({1, {3}}));
  ASSERT_TRUE(create({2, {1, 2}}));
  add_server().options.start = Start::new_cluster;
  Remote& client = add_client(false);
  EXPECT_EQ(add(client, 1, "a"), "1");
  start(4);
  kill(1);
  kill(2);
  run_for(5s);
  EXPECT_NE(add(client, 2, "a", 3s), "1");
  run_for(30s);
  EXPECT_EQ(add(client, 1, "a"), "2");
}

TEST_P(GroupRest, CommandsThatWaitForASessionLeaveRoomToo) {
  found(5, [](HostOptions& options) { options.sessions.emplace(); });
  create_many(12, {1, 4, 5});
  ASSERT_TRUE(create({20, {1, 2, 3}}));
  Remote& client = add_client(true);
  EXPECT_EQ(add(client, 20, "a"), "1");
  kill(4);
  kill(5);
  run_for(5s);
  const std::string command = "a" + std::string((1u << 20) - 1, ' ');
  for (std::uint64_t group = 1; group <= 12; ++group) {
    for (std::uint64_t count = 0; count < 64 / group; ++count)
      client.call(client::RequestKind::command, group, command, 1min, [](const Result<std::string>&) {});
  }
  run_for(500ms);
  EXPECT_EQ(add(client, 20, command), "2");
}

TEST_P(GroupRest, AMoveThatHasReplacedAnotherIsCancelledTowardsTheFirstSource) {
  found(5);
  create_many(1);
  kill(4);
  kill(5);
  run_for(3s);
  ASSERT_FALSE(move(1, {3, 4}, 1s));
  const Result<void> moved = move(1, {4, 5}, 1s);
  ASSERT_FALSE(moved);
  EXPECT_THAT(moved.error().message, testing::HasSubstr("from host 5 to host 3"));
  EXPECT_TRUE(move(1, {5, 3}));
}

}  // namespace
}  // namespace keel::test
