// What groups take from their hosts: the time, the versions of state machines, and the floor under their voters.
#include "virtual_backup.hpp"

namespace keel::test {
namespace {

// Replies to "time" with the log time, and to all else with the group's version. The command "new" needs version 2.
class FactTeller : public SimpleMachine, public Splittable {
 public:
  explicit FactTeller(std::uint32_t version) : version_(version) {}

  Reply execute(const Command& command) override {
    return std::to_string(command.text() == "time" ? command.time().time_since_epoch().count() : command.version);
  }
  [[nodiscard]] std::uint32_t machine_version() const override { return version_; }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    return std::ranges::equal(command, multi::bytes_in("new")) ? 2 : 1;
  }
  [[nodiscard]] std::optional<std::string> save() const override { return ""; }
  bool load(std::string_view /*state*/) override { return true; }
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& /*child*/) override {
    return make_snapshot_source([] { return std::string(); });
  }

 private:
  const std::uint32_t version_;
};

class OtherFactTeller final : public FactTeller {
 public:
  using FactTeller::FactTeller;
};

class HostFacts : public BackupTest {
 protected:
  // Groups with data have the version `other`.
  static Tune program(std::uint32_t version, std::uint32_t other = 1) {
    return [=](HostOptions& options) {
      options.make_machine = [=](const GroupInfo& info) -> std::unique_ptr<StateMachine> {
        if (info.data == "other class") return std::make_unique<OtherFactTeller>(other);
        return std::make_unique<FactTeller>(info.data.empty() ? version : other);
      };
    };
  }
  void restart(std::uint64_t id, const Tune& tune) {
    kill(id);
    tune(server(id).options);
    start(id);
    run_for(4s);
  }
  sim::Clock& clock_of(std::uint64_t id) { return server(id).computer.clock; }
  // How far the log time is from the clock of the host `right`.
  std::int64_t seconds_off(std::uint64_t group, std::uint64_t right) {
    const WallTime time(std::chrono::milliseconds(std::stoll(add(leader_of(group), group, "time"))));
    return std::chrono::abs(time - clock_of(right).wall_now()) / 1s;
  }
  std::uint32_t floor_of(std::uint64_t id, std::uint64_t group) {
    return replica(id, group)->raft()->genesis()->min_election_voters;
  }
  void expect_catalogue_survives_a_snapshot() {
    const multi::Listings& state = host(1).parts().catalogue.state();
    EXPECT_TRUE(multi::decode_record<multi::Listings>(multi::bytes_in(multi::encode_record(state))) == state);
  }
};

TEST_P(HostFacts, WrongClocksOneAfterAnotherMoveNoGroup) {
  found(3, program(1));
  create_many(3);
  ASSERT_TRUE(create({4, {1}}));
  run_for(2s);
  for (const auto wrong_by : {24h, -24h}) {
    for (const std::uint64_t wrong : {1, 2, 3, 2, 1}) {
      clock_of(wrong).shift_wall(wrong_by);
      for (std::uint64_t count = 0; count < 12; ++count) {
        ASSERT_EQ(seconds_off((count % 4) + 1, (wrong % 3) + 1), 0);
        if (count % 4 == 3) run_for(500ms);
      }
      clock_of(wrong).shift_wall(-wrong_by);
    }
  }
}

TEST_P(HostFacts, ClocksThatTakeTurnsBetweenTwoHeartbeatsMoveNoGroup) {
  found(3, program(1));
  create_many(1);
  sim::Random random(1);
  for (int count = 0; count < 400; ++count) {
    const std::uint64_t wrong = 1 + random.below(std::uint64_t{2});
    clock_of(wrong).shift_wall(24h);
    run_for(random.between(1ms, 60ms));
    ASSERT_EQ(seconds_off(1, 3), 0);
    clock_of(wrong).shift_wall(-24h);
  }
}

TEST_P(HostFacts, ASleepingGroupFollowsTheClocksOfTheHosts) {
  found(3, program(1));
  create_many(1);
  for (const std::uint64_t id : {1, 2, 3})
    clock_of(id).shift_wall(24h);
  run_for(3s);
  EXPECT_EQ(seconds_off(1, 1), 0);
  const std::uint64_t fast = leader_of(1);
  clock_of(fast).set_rate(2 * sim::Clock::true_rate);
  run_for(20s);
  EXPECT_EQ(seconds_off(1, (fast % 3) + 1), 0);
}

TEST_P(HostFacts, NewGroupsBeginAtTheRecordedVersionOfAHostThatIsDown) {
  found(3, program(1));
  create_many(1);
  ASSERT_TRUE(back_up(1, 1));
  restart(3, program(2));
  kill(3);
  restart(1, program(3));
  restart(2, program(3));
  ASSERT_TRUE(create({2, {1, 2, 3}}));
  EXPECT_EQ(add(1, 2, "first"), "2");
  ASSERT_TRUE(split(1, {3}));
  EXPECT_EQ(code_of(import_on(*this, 1, {4, {1, 2, 3}})), ErrorCode::timed_out);
  for (const std::uint64_t group : {1, 2, 3, 4})
    EXPECT_EQ(add(2, group, "new"), "2") << group;
  start(3);
  run_for(5s);
  for (const std::uint64_t group : {1, 2, 3, 4})
    EXPECT_EQ(add(3, group, "new"), "2") << group;
  expect_catalogue_survives_a_snapshot();
}

TEST_P(HostFacts, NewGroupsDoNotWaitForAHostThatNeverHadAReplica) {
  found(3, program(2));
  kill(3);
  for (const std::uint64_t group : {1, 2}) {
    ASSERT_TRUE(create({group, {1, 2, 3}}));
    EXPECT_EQ(add(2, group, "new"), "2");
  }
  ASSERT_TRUE(create({3, {1, 2, 3}, "other class"}));
  for (int starts = 0; starts < 2; ++starts) {
    restart(3, program(1));
    EXPECT_THAT(replica(3, 1)->problem().value().message, testing::HasSubstr("start a newer program"));
    EXPECT_THAT(add(3, 1, "old"), testing::HasSubstr("start a newer program"));
    EXPECT_EQ(add(1, 1, "new"), "2");
    EXPECT_EQ(add(3, 3, "old"), "1");
  }
  restart(3, program(2));
  EXPECT_EQ(add(3, 1, "new"), "2");
}

TEST_P(HostFacts, NoGroupOutrunsAHostThatHasOnlyRunTheFirstVersion) {
  found(3, [](HostOptions& options) { program(options.id == 3 ? 1 : 2)(options); });
  create_many(1);
  kill(3);
  ASSERT_TRUE(create({2, {1, 2, 3}}));
  run_for(3s);
  restart(3, program(1));
  EXPECT_EQ(add(3, 2, "old"), "1");
}

TEST_P(HostFacts, NoGroupOutrunsAHostThatWentBackToAnOlderProgram) {
  found(3, program(1));
  create_many(1);
  ASSERT_TRUE(back_up(1, 1));
  restart(3, program(2));
  restart(3, program(1));
  kill(3);
  restart(1, program(2));
  restart(2, program(2));
  ASSERT_TRUE(create({2, {1, 2, 3}}));
  EXPECT_EQ(code_of(import_on(*this, 1, {3, {1, 2, 3}})), ErrorCode::timed_out);
  restart(1, program(2));
  EXPECT_THAT(add(1, 3, "new"), testing::HasSubstr("member 3"));
  start(3);
  run_for(5s);
  for (const std::uint64_t group : {1, 2, 3})
    EXPECT_EQ(add(3, group, "old"), "1") << group;
}

TEST_P(HostFacts, TheVersionOfOneKindOfMachineSaysNothingAboutAnother) {
  found(3, [](HostOptions& options) { program(3, options.id == 3 ? 1 : 2)(options); });
  create_many(1);
  kill(3);
  ASSERT_TRUE(create({2, {1, 2, 3}, "other class"}));
  ASSERT_TRUE(create({3, {1, 2, 3}}));
  EXPECT_EQ(add(1, 3, "first"), "3");
  ASSERT_TRUE(create({4, {1, 2, 3}, "same class"}));
  run_for(5s);
  EXPECT_EQ(add(1, 2, "old"), "1");
  EXPECT_EQ(add(1, 4, "old"), "1");
}

TEST_P(HostFacts, TheOptionsGiveTheVersionsOfAHostWithoutReplicas) {
  found(3, [](HostOptions& options) {
    program(2)(options);
    options.machine_version = 2;
    options.ranges = RangeOptions{};
    options.ranges->execute = [](auto& /*batch*/, const Command& /*command*/) { return Reply(); };
    options.ranges->versions.machine_version = 3;
  });
  run_for(3s);
  kill(3);
  ASSERT_TRUE(create({1, {1, 2, 3}}));
  EXPECT_EQ(add(1, 1, "first"), "2");
  ASSERT_TRUE(create({2, {1, 2, 3}, "", KeyRange()}));
  run_for(5s);
  EXPECT_EQ(replica(1, 2)->raft()->configurations().current()->machine_version, 3u);
}

TEST_P(HostFacts, AFloorSurvivesSplitsMovesAndRestarts) {
  found(4);
  EXPECT_EQ(code_of(create({.id = 1, .voters = {1, 2, 3}, .min_election_voters = 4})), ErrorCode::invalid);
  const NewGroup group{.id = 1, .voters = {1, 2, 3}, .min_election_voters = 3};
  ASSERT_TRUE(create(group));
  EXPECT_TRUE(create(group, 2));
  EXPECT_EQ(code_of(create({1, {1, 2, 3}})), ErrorCode::exists);
  ASSERT_TRUE(split(1, {2, "m"}));
  ASSERT_TRUE(move(2, {3, 4}));
  start(4);
  run_for(3s);
  EXPECT_EQ(add(4, 2, "z"), "1");
  EXPECT_EQ(floor_of(4, 2), 3u);
  expect_catalogue_survives_a_snapshot();

  join(3);
  run_for(10s);
  EXPECT_EQ(add(1, 1, "a"), "1");
  EXPECT_THAT(list(1, {.only = GroupFilter::unhealthy}).groups.at(0).problem.value().message,
              testing::HasSubstr("min_election_voters"));
  ASSERT_TRUE(move(1, {3, 4}));
  EXPECT_EQ(add(4, 1, "a"), "2");
}

TEST_P(HostFacts, AnImportTakesNoCommandsBelowItsFloor) {
  found(3);
  create_many(1);
  ASSERT_TRUE(back_up(1, 1));
  kill(3);
  const NewGroup group{.id = 2, .voters = {1, 2, 3}, .min_election_voters = 3};
  EXPECT_EQ(code_of(import_on(*this, 1, group)), ErrorCode::timed_out);
  EXPECT_NE(add(1, 2, "a", 1s), "1");
  start(3);
  ASSERT_TRUE(import_on(*this, 1, group));
  EXPECT_EQ(add(3, 2, "a"), "1");
}

TEST_P(HostFacts, PlacementNeedsOneVoterAboveTheFloor) {
  found(3, [](HostOptions& options) { options.placement = PlacementOptions{}; });
  const auto place = [this](std::uint32_t floor) {
    return wait<void>([&](auto done) {
      host(1).parts().placer.create({.id = 1, .min_election_voters = floor}, 20s, std::move(done));
    });
  };
  EXPECT_EQ(code_of(place(3)), ErrorCode::invalid);
  ASSERT_TRUE(place(1));
  EXPECT_EQ(add(2, 1, "a"), "1");
  EXPECT_EQ(floor_of(2, 1), 1u);
}

INSTANTIATE_TEST_SUITE_P(Threads, HostFacts, one_thread_and_three);

}  // namespace
}  // namespace keel::test
