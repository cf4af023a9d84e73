// A new release of the user's program does not change what the callers of a host's groups were told.
#include "runtime/port/function_source.hpp"
#include "virtual_backup.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

enum class Program : std::uint8_t {
  first,
  doubling,  // counts each command twice
  throwing,
  never_saving,
  unrecorded,
  renamed,  // is the first, under another name
};

// What goes wrong with the machines of one host.
struct MachineTroubles {
  bool hangs = false;  // in the next batch
  bool refuses_splits = false;
};

class RecordingCounters final : public SimpleMachine, public Splittable {
 public:
  RecordingCounters(Program program, MachineTroubles& troubles) : program_(program), troubles_(troubles) {}

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (!std::exchange(troubles_.hangs, false)) SimpleMachine::apply(commands, up_to, std::move(done));
  }
  Reply execute(const Command& command) override {
    if (program_ == Program::throwing) throw std::runtime_error("a typo");
    if (program_ == Program::doubling) (void)counters_.execute(command);
    Reply reply = counters_.execute(command);
    command.record_result(reply);
    return reply;
  }
  [[nodiscard]] std::optional<std::string> save() const override { return counters_.save(); }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    if (program_ != Program::never_saving) return SimpleMachine::snapshot();
    return std::make_unique<FunctionSource>([](std::size_t, const FunctionSource::Done&) {});
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override {
    return StateDigest{.value = std::hash<std::string>()(save().value_or(""))};
  }
  bool load(std::string_view state) override { return counters_.load(state); }
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override {
    if (troubles_.refuses_splits) return fail(ErrorCode::invalid, "no keys to give away");
    return counters_.split(info);
  }
  [[nodiscard]] MachineTraits machine_traits() override { return {.records_results = program_ != Program::unrecorded}; }

 private:
  Program program_;
  MachineTroubles& troubles_;
  Counters counters_;
};

class GroupReleases : public BackupTest {
 protected:
  void install(HostOptions& options, Program program) {
    options.release = std::to_string(std::to_underlying(program));
    options.make_machine = [program, &troubles = troubles_[options.id]](const GroupInfo&) {
      return std::make_unique<RecordingCounters>(program, troubles);
    };
  }
  // Each group has counted "a" once.
  void begin(std::uint64_t groups, Program program = Program::first) {
    found(3, [this, program](HostOptions& options) { install(options, program); });
    create_many(groups);
    for (std::uint64_t group = 1; group <= groups; ++group)
      ASSERT_EQ(add(1, group, "a"), "1");
    settle();
  }
  void settle() {
    run_for(300ms);
    ASSERT_TRUE(poll_until([&] { return is_quiet(); }));
  }
  void close(std::uint64_t id) {
    host(id).close();
    ASSERT_TRUE(run_until([&] { return !runs(id); }));
    cut_power(id);
  }
  void restart(std::uint64_t id, Program program) {
    kill(id);
    install(server(id).options, program);
    start(id);
  }
  void restart_all(Program program) {
    kill_all();
    for (const std::uint64_t id : {1, 2, 3})
      restart(id, program);
  }
  bool gets_ready(std::uint64_t id, Duration time = 10s) {
    return poll_until([&] { return ask(id, "/ready").starts_with("200"); }, time);
  }
  // What a linearizable read sees, or its error.
  std::string state_of(std::uint64_t id, std::uint64_t group) {
    const auto here = replica(id, group);
    std::string state;
    const auto look = [&](ReadPoint) {
      state = dynamic_cast<const RecordingCounters&>(here->machine().own()).save().value_or("");
    };
    const auto ran = wait<void>([&](auto done) { here->calls().value()->query({}, look, std::move(done)); });
    return ran ? state : ran.error().message;
  }
  void expect_everywhere(std::uint64_t group, const std::string& state) {
    settle();
    for (const std::uint64_t id : {1, 2, 3}) {
      EXPECT_TRUE(gets_ready(id)) << id;
      EXPECT_EQ(state_of(id, group), state) << id;
    }
  }
  // The split needs host 3, which returns with this program when the entry is in the log already.
  void expect_split_refused(Program program) {
    begin(1);
    close(3);
    settle();
    const std::uint64_t leader = leader_of(1);
    ASSERT_EQ(add(leader, 1, "x"), "1");
    settle();
    const Index last = replica(leader, 1)->raft()->log().last().index;
    const auto made = wait<void>([&](auto done) {
      on(leader).split(GroupId(1), {2, "m"}, 30s, std::move(done));
      EXPECT_TRUE(run_until([&] { return replica(leader, 1)->raft()->log().last().index > last; }));
      kill(3 - leader);
      restart(3, program);
    });
    EXPECT_EQ(code_of(made), ErrorCode::no_quorum);
    start(3 - leader);
    expect_everywhere(1, "~ a 1 x 1");
  }
  std::size_t snapshots_of(std::uint64_t id, std::uint64_t group) {
    return host(id).parts().log.groups().at(GroupId(group)).snapshots().size();
  }

  std::map<std::uint64_t, MachineTroubles> troubles_;
};

INSTANTIATE_TEST_SUITE_P(Threads, GroupReleases, one_thread_and_three);

TEST_P(GroupReleases, AChangeRollsOutWithKillsAndThePastStays) {
  begin(4);
  for (const std::uint64_t id : {1, 2, 3}) {
    restart(id, Program::doubling);
    ASSERT_TRUE(gets_ready(id));
  }
  for (const std::uint64_t group : {1, 2, 3, 4})
    expect_everywhere(group, "~ a 1");
  EXPECT_EQ(add(1, 1, "a"), "3");
}

TEST_P(GroupReleases, HostsThatCloseReplayNothing) {
  begin(4);
  for (const std::uint64_t id : {1, 2, 3})
    close(id);
  restart_all(Program::doubling);
  for (const std::uint64_t group : {1, 2, 3, 4})
    expect_everywhere(group, "~ a 1");
  EXPECT_THAT(log, testing::Not(HasSubstr("changes the past")));
}

TEST_P(GroupReleases, OtherMachinesAreSavedOnlyOnRequest) {
  begin(1, Program::unrecorded);
  for (const auto time : {std::optional<Duration>(), {0s}, {Duration::max()}}) {
    server(3).options.closing_snapshot_time = time;
    restart(3, Program::unrecorded);
    ASSERT_EQ(state_of(3, 1), "~ a 1");
    close(3);
    start(3);
    EXPECT_EQ(snapshots_of(3, 1), time == Duration::max() ? 1u : 0u);
  }
}

TEST_P(GroupReleases, ClosingGivesUpOnSnapshotsAfterOneTimeForAllGroups) {
  begin(4);
  server(3).options.closing_snapshot_time = 3s;
  restart(3, Program::never_saving);
  ASSERT_TRUE(gets_ready(3));
  const auto began = now();
  close(3);
  EXPECT_EQ((now() - began) / 1s, 3);
}

TEST_P(GroupReleases, TheEarlierReleaseOnOneHostBringsThePastBack) {
  begin(2);
  restart_all(Program::doubling);
  EXPECT_FALSE(gets_ready(1, 15s));
  EXPECT_THAT(ask(2, "/ready"), HasSubstr("changes past results"));
  EXPECT_THAT(ask(2, "/status"), HasSubstr("2 groups differ, such as group "));
  EXPECT_THAT(state_of(2, 1), HasSubstr("changes the past"));
  const auto copy = whole_log_of(2, 1);
  EXPECT_THAT(copy ? *copy : copy.error().message, HasSubstr("changes the past"));
  close(3);
  restart(3, Program::first);
  expect_everywhere(1, "~ a 1");
  expect_everywhere(2, "~ a 1");
}

TEST_P(GroupReleases, OneNumberAcceptsAllGroupsForOneStartOfOneHost) {
  begin(2);
  restart_all(Program::doubling);
  run_for(5s);
  const std::string status = ask(1, "/status");
  ASSERT_THAT(status, HasSubstr("KEEL_ACCEPT_RESULTS="));
  for (const std::uint64_t id : {2, 1}) {
    server(id).options.accept_results = std::stoull(status.substr(status.find("RESULTS=") + 8));
    restart(id, Program::doubling);
    EXPECT_EQ(gets_ready(id), id == 1);
  }
  expect_everywhere(1, "~ a 2");
  expect_everywhere(2, "~ a 2");
  ASSERT_EQ(add(1, 1, "a"), "4");
  settle();
  restart_all(Program::first);
  EXPECT_FALSE(gets_ready(1));
  EXPECT_EQ(state_of(1, 2), "~ a 2");
}

TEST_P(GroupReleases, ACanaryIsReadyAndReportedAndLeadsNothing) {
  begin(12);
  close(3);
  restart(3, Program::doubling);
  for (int count = 2; count < 50; ++count) {
    ASSERT_EQ(add(3, 1, "a"), std::to_string(count));
    run_for(300ms);
    ASSERT_TRUE(count < 5 || ask(3, "/ready").starts_with("200")) << count;
  }
  EXPECT_EQ(list(3).led_here, 0u);
  EXPECT_THAT(ask(3, "/status"), HasSubstr("group 1: this node runs another release"));
  EXPECT_THAT(ask(3, "/metrics"), HasSubstr("\nkeel_release_differs 1"));
  run_for(70s);
  settle();
}

TEST_P(GroupReleases, TheHostThatCompletesAMajorityIsReadyOnceItsReleaseLeadsAllGroups) {
  begin(12);
  for (const std::uint64_t id : {3, 2}) {
    restart(id, Program::doubling);
    ASSERT_TRUE(gets_ready(id));
  }
  EXPECT_EQ(list(1).led_here, 0u);
  EXPECT_EQ(add(1, 1, "a"), "3");
  EXPECT_THAT(ask(1, "/ready"), StartsWith("200"));
  restart(1, Program::doubling);
  EXPECT_TRUE(poll_until([&] { return list(1).led_here > 0; }, 5min));
}

TEST_P(GroupReleases, TheOptionHoldsAHostUntilItsReleaseIsAccepted) {
  begin(4);
  server(3).options.hold_differing_release = true;
  restart(3, Program::doubling);
  EXPECT_FALSE(gets_ready(3));
  EXPECT_THAT(ask(3, "/status"), HasSubstr("keelctl accept-release"));
  EXPECT_THAT(ask(3, "/accept-release", "{}"), HasSubstr("\"changed\":true"));
  EXPECT_TRUE(gets_ready(3));
  expect_everywhere(4, "~ a 1");
}

TEST_P(GroupReleases, ACanaryGivesItsStateToNoChild) {
  begin(1);
  ASSERT_EQ(add(1, 1, "x"), "1");
  close(3);
  restart(3, Program::doubling);
  ASSERT_TRUE(gets_ready(3));
  ASSERT_EQ(add(1, 1, "x"), "2");
  ASSERT_TRUE(split(1, {2, "m"}));
  expect_everywhere(2, "~ x 2");
}

TEST_P(GroupReleases, RebuildsWithAReleaseThatThrowsLoseNothing) {
  begin(1);
  restart_all(Program::throwing);
  EXPECT_FALSE(gets_ready(1, 25s));
  EXPECT_THAT(log, HasSubstr("rebuilding this replica"));
  EXPECT_TRUE(gets_ready(1, 60s));
  restart_all(Program::first);
  expect_everywhere(1, "~ a 1");
}

TEST_P(GroupReleases, PlacementMovesNothingForALeaderThatDiffersToo) {
  found(4, [this](HostOptions& options) {
    install(options, Program::first);
    options.placement = PlacementOptions{.dead_after = 3s};
  });
  create_many(1);
  ASSERT_EQ(add(1, 1, "a"), "1");
  settle();
  restart_all(Program::doubling);
  restart(4, Program::doubling);
  EXPECT_FALSE(poll_until([&] { return replica(4, 1) != nullptr; }, 30s));
}

TEST_P(GroupReleases, AGroupWithoutAMajorityLeavesItsHostReady) {
  begin(1);
  ASSERT_TRUE(create({2, {2, 3}}));
  ASSERT_EQ(add(2, 2, "a"), "1");
  kill(3);
  restart(2, Program::first);
  EXPECT_TRUE(gets_ready(2));
}

TEST_P(GroupReleases, IdleGroupsServeSoonAfterARestartAndSleepAgain) {
  constexpr std::uint64_t groups = 20;
  begin(groups);
  close(3);
  settle();
  const Index last = replica(1, groups)->raft()->log().last().index;
  start(3);
  const auto started = now();
  EXPECT_EQ(state_of(3, groups), "~ a 1");
  EXPECT_LT((now() - started) / 1ms, 400);
  EXPECT_TRUE(gets_ready(3, 2s));
  settle();
  EXPECT_LT((now() - started) / 1ms, 3000);
  EXPECT_LE(replica(1, groups)->raft()->log().last().index - last, 3u);
}

TEST_P(GroupReleases, AChildRecordsItsFirstCommandAlthoughAHostIsDown) {
  begin(1);
  ASSERT_EQ(add(1, 1, "x"), "1");
  close(3);
  ASSERT_TRUE(split(1, {2, "m"}));
  ASSERT_EQ(add(1, 2, "x"), "2");
  ASSERT_TRUE(split(2, {3, "w"}));
  ASSERT_EQ(add(2, 3, "x"), "3");
  restart(3, Program::doubling);
  run_for(3s);
  expect_everywhere(3, "~ x 3");
}

TEST_P(GroupReleases, ASplitDoesNotWaitLongForAReplicaThatDiffers) { expect_split_refused(Program::doubling); }

// The leader's refusal and the canary's would end the split before the third host has answered.
TEST_P(GroupReleases, ACanaryDoesNotHideTheErrorOfMachinesThatRefuseASplit) {
  begin(1);
  close(3);
  restart(3, Program::doubling);
  ASSERT_TRUE(gets_ready(3));
  settle();
  const std::uint64_t leader = leader_of(1);
  ASSERT_EQ(add(leader, 1, "x"), "1");
  troubles_[1].refuses_splits = troubles_[2].refuses_splits = true;
  server(3 - leader).computer.media.slow_down(100ms);
  server(3).computer.media.slow_down(10ms);
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::invalid);
}

// The followers cannot compare their states with that of a leader that replays, so they never report that they serve.
TEST_P(GroupReleases, ALeaderThatHangsInItsReplayGivesWayToANewRelease) {
  begin(1);
  const std::uint64_t hung = leader_of(1);
  const std::uint64_t other = (hung % 3) + 1;
  kill_all();
  troubles_[hung].hangs = true;
  for (const std::uint64_t id : {hung, other, (other % 3) + 1})
    restart(id, id == hung ? Program::first : Program::renamed);
  run_for(HostOptions().max_machine_stall);
  ASSERT_EQ(replica(other, 1)->raft()->leader(), NodeId(hung));
  EXPECT_TRUE(gets_ready(other));
  EXPECT_EQ(add(other, 1, "a"), "2");
}

TEST_P(GroupReleases, TheWholeLogIsSavedWithoutASplitWhoseChildIsElsewhere) {
  begin(1);
  ASSERT_EQ(add(1, 1, "x"), "1");
  close(3);
  ASSERT_TRUE(split(1, {2, "m"}));
  ASSERT_EQ(add(1, 1, "x"), "elsewhere");
  settle();
  for (const std::uint64_t id : {1, 2})
    replica(id, 2)->stop({ErrorCode::stopping, "so that host 3 gets no state of the child"});
  start(3);
  ASSERT_EQ(state_of(3, 1), "m a 1");
  const auto copy = whole_log_of(3, 1);
  EXPECT_THAT(copy ? *copy : copy.error().message, HasSubstr("~ a 1 x "));
}

TEST_P(GroupReleases, ImportsAndMovesKeepThePast) {
  begin(1);
  ASSERT_TRUE(back_up(1, 1));
  ASSERT_TRUE(import_on(*this, 1, {2, {1}}));
  ASSERT_EQ(add(1, 2, "a"), "2");
  restart(3, Program::doubling);
  ASSERT_TRUE(move(2, {1, 3}));
  EXPECT_EQ(state_of(3, 2), "~ a 2");
}

}  // namespace
}  // namespace keel::test
