// A state machine on disk gets each command once, and the node loses nothing by not applying it again.
#include "keel/port/durable_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/port/threaded_machine.hpp"
#include "programs.hpp"
#include "runtime/machine/session_machine.hpp"

namespace keel::test {
namespace {

struct TextFiles {
  Index applied;
  std::string text;
  std::map<std::string, std::string> values;
  int restores = 0;
  bool hangs_in_restore = false;
};

// Like a database, it replaces its state in place, and reports index 0 until that is done.
class TextOnDisk final : public DurableMachine {
 public:
  explicit TextOnDisk(TextFiles& files) : files_(files) {}

  Index applied() override { return files_.applied; }
  Result<Values> values() override { return Values(files_.values.begin(), files_.values.end()); }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override {
    Replies replies;
    for (const Command& command : commands)
      replies.push_back(files_.text += command.text());
    store(up_to, finish ? finish(replies) : Values());
    done(std::move(replies));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return make_snapshot_source([text = files_.text]() mutable { return std::exchange(text, {}); });
  }
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                    Completion<void> done) override {
    ++files_.restores;
    files_.applied = {};
    files_.text.clear();
    files_.values.clear();
    read_snapshot(
        std::move(source), [this](std::string_view piece) { return files_.text += piece, Result<void>(); },
        [this, index, values = std::move(values), done = std::move(done)](Result<void> read) mutable {
          if (files_.hangs_in_restore) return;
          if (read) store(index, values);
          done(std::move(read));
        });
  }

 private:
  void store(Index index, const Values& values) {
    files_.applied = index;
    for (const auto& [name, value] : values)
      value.empty() ? (void)files_.values.erase(name) : (void)(files_.values[name] = value);
  }

  TextFiles& files_;
};

// Member 3 has its state on disk.
class AppliedOnce : public Programs {
 protected:
  AppliedOnce() {
    start_all();
    restart();
    EXPECT_TRUE(submit(1, "a")->ok());
  }
  void TearDown() override { crash(3); }

  void restart(const std::function<void(NodeOptions&)>& adjust = {}) {
    start(3, {.adjust = adjust, .instead = &on_disk_});
    wait(1s);
  }
  void save_after_check() {
    EXPECT_THAT(verify(1), testing::Not(testing::IsEmpty()));
    node(3).take_snapshot({});
    wait(200ms);
    ASSERT_GT(status(3).snapshot, files_.applied);
  }
  void name(std::uint64_t through, const std::string& consumer) {
    const auto ended = std::make_shared<Ended<void>>();
    node(through).hold_log(consumer, Index(3), 5s, record(ended));
    wait(300ms);
    ASSERT_TRUE(ended->ok()) << ended->text();
  }
  // Member 3 gets and applies a name and a command, but what it writes after their entries is not durable.
  void catch_up_without_notes() {
    crash(3);
    name(1, "first");
    ASSERT_TRUE(submit(1, "b")->ok());
    start(3, {.instead = &on_disk_});
    const Index last = status(1).raft.commit;
    MemoryLogStore& log = *server(3).log;
    log.hold();
    for (int step = 0; step < 100 && files_.applied < last; ++step) {
      log.release();
      wait(100ms);
    }
    ASSERT_EQ(files_.text, "ab");
  }
  void expect_both_names() {
    lead(3);
    name(3, "second");
    for (const std::uint64_t id : {1, 2, 3})
      EXPECT_THAT(status(id).consumers, testing::ElementsAre(testing::Key("first"), testing::Key("second"))) << id;
  }

  TextFiles files_;
  TextOnDisk on_disk_{files_};
};

TEST_F(AppliedOnce, ASnapshotThatEndsInACheckDoesNotReplaceTheState) {
  save_after_check();
  restart();
  EXPECT_EQ(files_.restores, 0);
  ASSERT_TRUE(submit(1, "b")->ok());
  EXPECT_EQ(files_.text, "ab");
}

TEST_F(AppliedOnce, TheLogStillContinuesTheStateAfterSeveralSuchSnapshots) {
  for (int round = 0; round < 3; ++round)
    save_after_check();
  const WallTime time = node(3).log_time();
  EXPECT_GT(status(3).raft.first, Index(1));
  restart();
  EXPECT_EQ(files_.restores, 0);
  EXPECT_EQ(node(3).log_time(), time);
}

TEST_F(AppliedOnce, TheLogKeepsFewLargeConfigurationsForTheMachine) {
  restart([](NodeOptions& options) { options.max_held_log_bytes = 32u << 20; });
  for (std::size_t edit = 0; edit < 40; ++edit) {
    const AccessList access{.users = {{.name = "ann", .rules = std::string(100'000 + edit, 'x')}}};
    node(1).change_members({}, {.cluster = {.access = access}}, [](const Result<Index>& made) { EXPECT_TRUE(made); });
    wait(200ms);
    node(3).take_snapshot({});
  }
  wait(1s);
  EXPECT_LT(status(3).raft.last - status(3).raft.first, 20u);
  restart();
  ASSERT_TRUE(submit(1, "b")->ok());
  EXPECT_EQ(files_.text, "ab");
}

TEST_F(AppliedOnce, AStateThatAPowerCutHasSetBackContinuesFromTheLog) {
  const TextFiles synced = files_;
  ASSERT_TRUE(submit(1, "b")->ok());
  save_after_check();
  crash(3);
  files_ = synced;
  restart();
  EXPECT_EQ(files_.restores, 0);
  EXPECT_EQ(files_.text, "ab");
}

TEST_F(AppliedOnce, TheLogIsNotAppliedToWhatAnInterruptedRestoreHasLeft) {
  save_after_check();
  crash(3);
  files_ = {.applied = {}, .text = {}, .values = {}, .hangs_in_restore = true};
  restart();
  ASSERT_EQ(files_.text, "a");
  crash(3);
  files_.hangs_in_restore = false;
  server(3).snapshot_image->snapshots.clear();
  restart();
  wait(3s);
  ASSERT_TRUE(submit(1, "b")->ok());
  EXPECT_EQ(files_.text, "ab");
}

TEST_F(AppliedOnce, ANameSurvivesAlthoughTheMachineWasFasterThanTheNotes) {
  catch_up_without_notes();
  restart();
  expect_both_names();
  EXPECT_EQ(files_.text, "ab");
}

TEST_F(AppliedOnce, ANameSurvivesAlthoughASnapshotWasAskedForBeforeTheNotesWereDurable) {
  catch_up_without_notes();
  node(3).take_snapshot({});
  wait(200ms);
  restart();
  expect_both_names();
}

TEST_F(AppliedOnce, ASnapshotAfterARestartHasTheTimeOfTheLastCommand) {
  const WallTime time = node(3).log_time();
  for (int round = 0; round < 2; ++round) {
    restart();
    save_after_check();
    EXPECT_EQ(node(3).snapshots().back().base.time, time) << round;
  }
}

TEST_F(AppliedOnce, TheLogFromBeforeARestartCountsTowardsTheNextSnapshot) {
  const auto adjust = [](NodeOptions& options) { options.snapshot_log_bytes = 10'000; };
  for (int round = 0; round < 3; ++round) {
    restart(adjust);
    ASSERT_TRUE(submit(1, std::string(4000, 'x'))->ok());
  }
  EXPECT_GT(status(3).snapshot, Index());
}

class WrongStack : public Programs {
 protected:
  static testing::AssertionResult refuses(const Result<void>& started, std::string_view words) {
    if (!started && started.error().message.contains(words)) return testing::AssertionSuccess();
    return testing::AssertionFailure() << (started ? "it has started" : started.error().message);
  }
  void save(std::uint64_t id) {
    node(id).take_snapshot({});
    wait(200ms);
  }
  static Program with_sessions() { return {.sessions = SessionLimits{}}; }
};

TEST_F(WrongStack, AMachineInMemoryKeepsItsSessions) {
  start_all(with_sessions());
  ASSERT_TRUE(submit(1, "", {.kind = EntryKind::session})->ok());
  ASSERT_TRUE(submit(1, "a")->ok());
  for (int attempt = 0; attempt < 2; ++attempt)
    EXPECT_TRUE(refuses(try_start(3, {}), "was built with sessions"));
  start(3, with_sessions());
  wait(1s);
  EXPECT_EQ(machine(3).text(), "a");
}

TEST_F(WrongStack, SessionsThatWereNeverUsedDoNotLockTheRightProgramOut) {
  start_all();
  ASSERT_TRUE(submit(1, "a")->ok());
  start(3, with_sessions());
  wait(1s);
  ASSERT_EQ(machine(3).text(), "a");
  EXPECT_TRUE(try_start(3, {}));
}

TEST_F(WrongStack, SessionsCanBeAddedToASnapshot) {
  start_all();
  ASSERT_TRUE(submit(1, "a")->ok());
  save(3);
  start(3, with_sessions());
  wait(1s);
  EXPECT_EQ(machine(3).text(), "a");
  save(3);
  EXPECT_TRUE(try_start(3, {}));
}

TEST_F(WrongStack, NoSessionIsOpenedBelowLevelFiveInAClusterThatRanWithout) {
  const auto level_four = [](NodeOptions& options) { options.internal.max_automatic_format = 4; };
  start_all({.adjust = level_four});
  ASSERT_TRUE(submit(1, "a")->ok());
  wait(1s);
  start(1, {.sessions = SessionLimits{}, .adjust = level_four});
  lead(1);
  wait(1s);
  EXPECT_THAT(submit(1, "", {.kind = EntryKind::session})->text(), testing::HasSubstr("format_level=5"));
}

TEST_F(WrongStack, AMemberWithoutTheSessionsOfItsClusterStopsBeforeTheFirstAndCanBeCorrected) {
  start_all();
  ASSERT_TRUE(submit(1, "a")->ok());
  start(1, with_sessions());
  start(2, with_sessions());
  lead(1);
  ASSERT_TRUE(submit(1, "", {.kind = EntryKind::session})->ok());
  EXPECT_THAT(status(3).failure.value_or(Error{}).message, testing::HasSubstr("was built with sessions"));
  EXPECT_EQ(machine(3).text(), "a");
  EXPECT_TRUE(try_start(3, with_sessions()));
}

TEST_F(WrongStack, ADurableMachineKeepsItsSessionsAtFormatLevelOneToo) {
  TextFiles files;
  TextOnDisk on_disk(files);
  start_all({.sessions = SessionLimits{}, .adjust = read_only_level_one});
  start(3, {.sessions = SessionLimits{}, .adjust = read_only_level_one, .instead = &on_disk});
  wait(1s);
  ASSERT_TRUE(submit(1, "a")->ok());
  EXPECT_TRUE(refuses(try_start(3, {.instead = &on_disk}), "was built with sessions"));
  EXPECT_TRUE(try_start(3, {.sessions = SessionLimits{}, .instead = &on_disk}));
  crash(3);
}

TEST_F(WrongStack, ADurableMachineThatDropsItsValuesDoesNotGoOnWithoutItsSessions) {
  TextFiles files;
  TextOnDisk on_disk(files);
  start_all(with_sessions());
  start(3, {.sessions = SessionLimits{}, .instead = &on_disk});
  ASSERT_TRUE(submit(1, "", {.kind = EntryKind::session})->ok());
  wait(1s);
  crash(3);
  files.values.clear();
  EXPECT_TRUE(
      refuses(try_start(3, {.sessions = SessionLimits{}, .instead = &on_disk}), "the table of sessions is lost"));
}

TEST_F(WrongStack, AMachineMayCompleteTheBatchOfASessionAfterItsNodeIsGone) {
  struct Late final : ForwardingMachine {
    using ForwardingMachine::ForwardingMachine;
    void apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) override {
      calls.emplace_back([done = std::move(done), count = commands.size()]() mutable { done(Replies(count)); });
    }
    std::vector<Task> calls;
  };
  ProgrammedMachine own({});
  Late late(own);
  start_all(with_sessions());
  start(3, {.sessions = SessionLimits{}, .instead = &late});
  EXPECT_TRUE(submit(1, "", {.kind = EntryKind::session})->ok());
  EXPECT_TRUE(submit(1, "a")->ok());
  crash(3);
  ASSERT_EQ(late.calls.size(), 1u);
  late.calls.front()();
  EXPECT_EQ(late.calls.size(), 1u);
}

// Gives each command a transaction of its own, and hangs after some.
class OneByOne final : public ForwardingMachine {
 public:
  OneByOne(StateMachine& inner, std::size_t most) : ForwardingMachine(inner), left_(most) {}

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    Replies all;
    const auto keep = [&](Result<Replies> replies) { all.append_range(replies.value()); };
    for (Command& command : commands) {
      if (left_-- == 0) return;
      inner().apply({&command, 1}, command.index, keep);
    }
    inner().apply({}, up_to, keep);
    done(std::move(all));
  }

 private:
  std::size_t left_;
};

TEST(SessionsAroundAWrapper, ApplyEachCommandOnceWhereverACrashDividesTheBatch) {
  const auto apply = [](SessionMachine& machine, std::span<Command> commands) {
    Replies all;
    machine.apply(commands, commands.back().index, [&](Result<Replies> replies) { all = replies.value(); });
    return all;
  };
  for (const std::size_t before_crash : {1U, 2U, 3U}) {
    TextFiles files;
    TextOnDisk on_disk(files);
    OneByOne hanging(on_disk, before_crash);
    SessionMachine first(hanging);
    ASSERT_EQ(first.applied(), Index());
    std::vector<Command> log{{Index(2), Term(2), EntryKind::session, {}, {}, nullptr}};
    const std::uint64_t session = std::stoull(session_reply(apply(first, log).at(0)).value());
    const auto add = [&](std::uint64_t number) {
      log.push_back({.index = log.back().index.next(),
                     .term = Term(2),
                     .kind = EntryKind::command,
                     .bytes = std::as_bytes(std::span("abc")).subspan(number - 1, 1),
                     .envelope = {.session = session, .sequence = session_sequence(number, 1)},
                     .context = nullptr});
    };
    for (const std::uint64_t number : {1U, 2U, 3U, 1U, 2U, 3U})
      add(number);
    apply(first, std::span(log).subspan(1));

    OneByOne healthy(on_disk, SIZE_MAX);
    SessionMachine second(healthy);
    const Index applied = second.applied();
    EXPECT_EQ(second.snapshot().has_value(), before_crash == 3) << "the table is ahead of the state";
    for (const std::uint64_t number : {3U, 2U, 1U})
      add(number);
    apply(second, std::span(log).subspan(applied.value() - 1));
    EXPECT_EQ(files.text, "abc") << before_crash;
    EXPECT_TRUE(second.snapshot());
  }
}

TEST(SessionsAroundAWrapper, BelowLevelFiveADividedBatchIsRefusedBeforeItIsStored) {
  struct FirstAlone final : ForwardingMachine {
    using ForwardingMachine::ForwardingMachine;
    void apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) override {
      inner().apply(commands.first(1), commands.front().index, std::move(done));
    }
  };
  TextFiles files;
  TextOnDisk on_disk(files);
  FirstAlone dividing(on_disk);
  SessionMachine sessions(dividing);
  ASSERT_EQ(sessions.applied(), Index());
  std::vector<Command> log{{Index(2), Term(2), EntryKind::command, std::as_bytes(std::span("a")), {}, nullptr, 1, 4},
                           {Index(3), Term(2), EntryKind::session, {}, {}, nullptr, 1, 4}};
  Result<Replies> replies;
  sessions.apply(log, Index(3), [&](Result<Replies> given) { replies = std::move(given); });
  ASSERT_FALSE(replies);
  EXPECT_THAT(replies.error().message, testing::HasSubstr("a wrapper divides the batches"));
  EXPECT_EQ(files.text, "");
}

TEST(SessionsAroundAWrapper, BelowLevelFiveNoCallerGetsAReplyThatARepetitionWouldNot) {
  struct Amending final : ForwardingMachine {
    using ForwardingMachine::ForwardingMachine;
    void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
      inner().apply(commands, up_to, [done = std::move(done)](Result<Replies> replies) mutable {
        for (Reply& each : replies.value())
          each += "!";
        done(std::move(replies));
      });
    }
  };
  for (const std::uint32_t level : {4U, 5U}) {
    TextFiles files;
    TextOnDisk on_disk(files);
    Amending amending(on_disk);
    SessionMachine sessions(amending);
    ASSERT_EQ(sessions.applied(), Index());
    Result<Replies> replies;
    const auto apply = [&](Command command) {
      sessions.apply({&command, 1}, command.index, [&](Result<Replies> given) { replies = std::move(given); });
    };
    apply({Index(2), Term(2), EntryKind::session, {}, {}, nullptr, 1, level});
    const Envelope numbered{.session = std::stoull(session_reply(replies.value().at(0)).value()),
                            .sequence = session_sequence(1, 1)};
    apply({Index(3), Term(2), EntryKind::command, std::as_bytes(std::span("a")), numbered, nullptr, 1, level});
    EXPECT_EQ(replies.has_value(), level == 5);
  }
}

TEST_F(WrongStack, AMachineInMemoryKeepsItsTimers) {
  struct Alarm final : SimpleMachine {
    Reply execute(const Command& command) override { return command.schedule("a", command.time() + 24h) ? "set" : ""; }
    [[nodiscard]] bool state_is_in_memory() const override { return says_so; }
    bool says_so = true;
  } alarm;
  start_all();
  start(3, {.instead = &alarm});
  wait(1s);
  ASSERT_TRUE(submit(1, "a")->ok());
  ASSERT_EQ(status(3).timers, 1u);
  alarm.says_so = false;
  EXPECT_TRUE(refuses(try_start(3, {.instead = &alarm}), "built with timers"));
  crash(3);
}

}  // namespace
}  // namespace keel::test
