// Splits whose replicas disagree or die.
#include <set>

#include "keel/port/forwarding_machine.hpp"
#include "keel/port/threaded_machine.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

// Counters whose `split` fails when the test says so.
class FlakyCounters final : public ForwardingMachine, public Splittable {
 public:
  FlakyCounters(std::unique_ptr<Counters> own, std::function<bool()> fails)
      : ForwardingMachine(*own), own_(std::move(own)), fails_(std::move(fails)) {}
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override {
    if (fails_()) return fail(ErrorCode::io, "no space for temporary files");
    auto child = own_->split(info);
    if (info.data == "typo") throw std::invalid_argument("not a number");
    return child;
  }
  [[nodiscard]] std::string get(const std::string& key) const { return own_->get(key); }

 private:
  const std::unique_ptr<Counters> own_;
  const std::function<bool()> fails_;
};

// Counters with a digest, which know whether a snapshot of them is being read.
class WatchedCounters final : public ForwardingMachine {
 public:
  explicit WatchedCounters(Counters& counters) : ForwardingMachine(counters), counters_(counters) {}
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override {
    return StateDigest{.value = std::hash<std::string>()(counters_.save().value_or(""))};
  }
  // Gives one byte at a time, which takes a while.
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return make_snapshot_source([rest = counters_.save().value_or(""), reader = readers_]() mutable {
      std::string next = rest.substr(0, 1);
      rest.erase(0, 1);
      return next;
    });
  }
  void use_format_level(std::uint32_t) override {
    if (will_fail_) throw std::runtime_error("half done");
  }
  // The machine then throws between two batches.
  void fail_soon() const { will_fail_ = true; }
  [[nodiscard]] int readers() const { return static_cast<int>(readers_.use_count()) - 1; }

 private:
  Counters& counters_;
  mutable bool will_fail_ = false;
  const std::shared_ptr<bool> readers_ = std::make_shared<bool>();
};

struct ThreadedCountersParts {
  explicit ThreadedCountersParts(Executor& thread) : threaded(watched, thread) {}
  Counters counters;
  WatchedCounters watched{counters};
  ThreadedMachine threaded;
};

// Counters on a thread of their own, which report how many queries and snapshots are on that thread at each split.
class ThreadedCounters final : ThreadedCountersParts, public ForwardingMachine, public Splittable {
 public:
  ThreadedCounters(Executor& thread, std::vector<int>& queries_at_splits)
      : ThreadedCountersParts(thread), ForwardingMachine(threaded), queries_at_splits_(queries_at_splits) {}
  // Like some wrappers, this one answers a few calls itself.
  Index applied() override { return {}; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (commands.size() == 1 && commands.front().text() == "!") return done(Replies(1, "malformed"));
    inner().apply(commands, up_to, std::move(done));
  }
  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) override {
    ++queries_;
    inner().run_read_query(point, std::move(query), [this, then = std::move(then)]() mutable {
      --queries_;
      then();
    });
  }
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override {
    queries_at_splits_.push_back(queries_ + watched.readers());
    return counters.split(info);
  }
  void fail_soon() const { watched.fail_soon(); }

 private:
  std::vector<int>& queries_at_splits_;
  int queries_ = 0;
};

class DisputedSplit : public HostsTest {
 protected:
  void begin() {
    found(3, [this](HostOptions& options) {
      options.make_machine = [this, id = options.id](const GroupInfo&) {
        return std::make_unique<FlakyCounters>(std::make_unique<Counters>(),
                                               [this, id] { return failing_.contains(id); });
      };
    });
    create_many(1);
    ASSERT_EQ(add(1, 1, "z"), "1");
  }

  std::set<std::uint64_t> failing_;
};
INSTANTIATE_TEST_SUITE_P(Threads, DisputedSplit, one_thread_and_three);

TEST_P(DisputedSplit, WaitsForTheQueriesOfAMachineThatHasAThreadOnOnlyOneHost) {
  begin();
  sim::Computer computer(environment(), address_of(150), sim::Random(1));
  sim::SimPlatform platform(computer);
  sim::SimThread thread(platform.executor(), 200us, sim::Random(1));
  std::vector<int> queries_at_splits;
  server(3).options.make_machine = [&](const GroupInfo&) {
    return std::make_unique<ThreadedCounters>(thread, queries_at_splits);
  };
  start(3);
  run_for(5s);
  on(1).split(GroupId(1), {2, "m"}, 20s, [](const Result<void>&) {});
  for (int count = 0; count < 20'000 && queries_at_splits.empty(); ++count) {
    replica(3, 1)->calls().value()->query({.level = ReadLevel::local}, [](ReadPoint) {}, [](const Result<void>&) {});
    run_for(100us);
  }
  run_for(1s);
  EXPECT_THAT(queries_at_splits, testing::ElementsAre(0));
  kill_all();
}

class ThreadedSplit : public HostsTest {
 protected:
  void SetUp() override {
    found(3, [this](HostOptions& options) {
      options.sessions.emplace();
      options.make_machine = [this](const GroupInfo&) {
        return std::make_unique<ThreadedCounters>(thread_, calls_at_splits_);
      };
    });
    create_many(1);
    for (char key = 'a'; key <= 'z'; ++key)
      ASSERT_EQ(add(1, 1, std::string(1, key)), "1");
  }

  std::vector<int> calls_at_splits_;

 private:
  sim::Computer computer_{environment(), address_of(150), sim::Random(1)};
  sim::SimPlatform platform_{computer_};
  sim::SimThread thread_{platform_.executor(), 200us, sim::Random(1)};
};
INSTANTIATE_TEST_SUITE_P(Threads, ThreadedSplit, testing::Values(std::size_t{1}));

TEST_P(ThreadedSplit, WaitsForASnapshotAlsoIfTheOutcomeIsKnown) {
  set_isolated(3, true);
  ASSERT_TRUE(split(1, {2, "m"}));
  server(3).computer.media.slow_down(300ms);
  set_isolated(3, false);
  ASSERT_TRUE(run_until([&] { return host(3).parts().catalogue.find(GroupId(2)) != nullptr; }));
  replica(3, 1)->node()->take_snapshot([](const Result<Index>&) {});
  ASSERT_TRUE(run_until([&] { return calls_at_splits_.size() == 3; }));
  EXPECT_THAT(calls_at_splits_, testing::Each(0));
}

TEST_P(ThreadedSplit, LeavesNoOutdatedDigestForTheNextSnapshot) {
  ASSERT_TRUE(split(1, {2, "m"}));
  for (int count = 0; count < 2; ++count) {
    ASSERT_EQ(add(1, 1, "!"), "malformed");
    ASSERT_TRUE(wait<std::shared_ptr<CallQueue::Session>>(
        [&](auto done) { replica(1, 1)->calls().value()->open_session(std::move(done)); }));
    ASSERT_TRUE(wait<Index>([&](auto done) { replica(1, 1)->node()->take_snapshot(std::move(done)); }));
  }
  start(1);
  EXPECT_EQ(add(1, 1, "a"), "2");
  EXPECT_THAT(log, testing::Not(testing::HasSubstr("digest")));
  EXPECT_TRUE(replica(1, 1)->machine().quick_digest());
}

TEST_P(ThreadedSplit, LeavesOutAMachineWhoseThreadHasFailed) {
  const std::uint64_t odd = (leader_of(1) % 3) + 1;
  run_for(1s);
  dynamic_cast<const ThreadedCounters&>(replica(odd, 1)->machine().own()).fail_soon();
  ASSERT_TRUE(split(1, {2, "m"}, leader_of(1)));
  run_for(1s);
  EXPECT_EQ(calls_at_splits_.size(), 2u);
  EXPECT_THAT(log, testing::HasSubstr("thread has failed before a split"));
  start(odd);
  run_for(5s);
  EXPECT_EQ(add(odd, 1, "a"), "2");
  EXPECT_EQ(add(odd, 2, "z"), "2");
}

TEST_P(DisputedSplit, OneMachineThatRefusesStopsOnlyItsOwnReplica) {
  begin();
  const std::uint64_t odd = leader_of(1);
  const std::uint64_t other = odd % 3 + 1;
  failing_ = {odd};
  const Index before = replica(odd, 1)->raft()->commit();
  on(other).split(GroupId(1), {2, "m"}, 20s, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([&] { return replica(odd, 1)->raft()->commit() > before; }));
  EXPECT_NE(add(odd, 1, "z"), "2") << "the key is the child's";
  ASSERT_TRUE(split(1, {2, "m"}, other));
  EXPECT_EQ(add(other, 2, "z"), "2");
  EXPECT_EQ(add(other, 1, "z"), "elsewhere");
  EXPECT_THAT(add(odd, 1, "a"), HasSubstr("failed"));
  EXPECT_THAT(log, HasSubstr("no space for temporary files"));
  failing_.clear();
  start(odd);
  EXPECT_EQ(add(odd, 1, "z"), "elsewhere");
  EXPECT_EQ(add(odd, 2, "z"), "3");
}

TEST_P(DisputedSplit, AHostThatGetsANewDiskDuringASplitKeepsTheKeysIfItIsAbandoned) {
  begin();
  failing_ = {3};
  kill(1);
  run_for(5s);
  on(2).split(GroupId(1), {2, "m"}, 1min, [](const Result<void>&) {});
  run_for(1s);
  join(1);
  run_for(30s);
  ASSERT_EQ(host(2).parts().catalogue.find(GroupId(2)), nullptr);
  for (std::uint64_t id = 1; id <= 3; ++id)
    EXPECT_EQ(add(id, 1, "z"), std::to_string(id + 1));
}

TEST_P(DisputedSplit, AMachineThatHasSplitAloneIsRolledBack) {
  begin();
  failing_ = {1, 2};
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::io);
  run_for(5s);
  EXPECT_EQ(add(1, 1, "z"), "2");
  EXPECT_EQ(add(3, 1, "z"), "3");
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::io);
  failing_.clear();
  start(3);
  EXPECT_EQ(add(3, 1, "z"), "4") << "it skips both splits";
  ASSERT_TRUE(split(1, {2, "m"}));
  ASSERT_TRUE(remove(2));
  start(3);
  EXPECT_EQ(add(3, 1, "z"), "elsewhere");
}

TEST_P(DisputedSplit, AMachineThatRefusesAfterTheChildWasRemovedStopsToo) {
  begin();
  kill(3);
  ASSERT_TRUE(split(1, {2, "m"}));
  ASSERT_TRUE(remove(2));
  failing_ = {3};
  start(3);
  run_for(5s);
  EXPECT_THAT(add(3, 1, "z"), testing::AnyOf(HasSubstr("failed"), "elsewhere"));
}

TEST_P(DisputedSplit, ASplitIsAbandonedIfOneMachineRefusesAndOneHostIsDead) {
  begin();
  kill(3);
  failing_ = {2};
  Result<void> result;
  on(2).split(GroupId(1), {2, "m"}, 1min, [&](const Result<void>& ended) { result = ended; });
  run_for(5s);
  EXPECT_EQ(replica(1, 2), nullptr) << "a child that may be given up must not serve";
  start(1);
  run_for(3s);
  EXPECT_EQ(replica(1, 2), nullptr);
  EXPECT_EQ(add(1, 1, "z", 1min), "2") << "'elsewhere' would make the caller repeat a command that is applied";
  EXPECT_EQ(add(2, 1, "z"), "3");
  EXPECT_EQ(code_of(result), ErrorCode::no_quorum);
  start(3);
  EXPECT_EQ(add(3, 1, "z"), "4");
}

TEST_P(DisputedSplit, ARefusedSplitStaysRefusedAfterItsIdWasUsedAndRemoved) {
  begin();
  kill(3);
  failing_ = {1, 2};
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::io);
  ASSERT_TRUE(create({2, {1}}));
  ASSERT_TRUE(remove(2));
  start(3);
  EXPECT_EQ(add(3, 1, "z"), "2");
}

TEST_P(DisputedSplit, MachinesThatThrowHaveRefusedAndAreRolledBack) {
  begin();
  const Result<void> result = split(1, {2, "typo"});
  ASSERT_EQ(code_of(result), ErrorCode::failed);
  EXPECT_THAT(result.error().message, HasSubstr("not a number"));
  EXPECT_EQ(add(1, 1, "z"), "2");
}

TEST_P(DisputedSplit, ASplitThatNoLivingHostHasAppliedIsAbandonedToo) {
  found(5);
  create_many(1);
  kill(2);
  kill(3);
  EXPECT_EQ(code_of(split(1, {2, "m"})), ErrorCode::no_quorum);
  start(2);
  EXPECT_EQ(add(1, 1, "z"), "1");
}

TEST_P(DisputedSplit, TheWarningOfAPausedParentNamesItsSplit) {
  found(3);
  create_many(1, {1});
  on(1).split(GroupId(1), {2, "m"}, 1s, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([&] { return replica(1, 1)->machine().last_split() != Index(); }));
  set_isolated(1, true);
  run_for(15s);
  EXPECT_THAT(log, HasSubstr("group 1 is paused until its split"));
  EXPECT_THAT(log, testing::Not(HasSubstr("max_machine_stall")));
  EXPECT_THAT(list(1).groups.at(0).problem.value_or(Error()).message, HasSubstr("paused until its split"));
}

TEST_P(DisputedSplit, AChildWithADeadHostSurvivesMachinesThatThrow) {
  begin();
  kill(3);
  ASSERT_TRUE(split(1, {2, "m"}));
  EXPECT_EQ(code_of(split(2, {3, "typo"})), ErrorCode::failed);
  EXPECT_EQ(add(1, 2, "z"), "2");
}

TEST_P(DisputedSplit, NoQuerySeesASplitThatIsOpen) {
  begin();
  kill(3);
  run_for(3s);
  failing_ = {2};
  on(1).split(GroupId(1), {2, "m"}, 1min, [](const Result<void>&) {});
  run_for(1s);
  const auto parent = replica(1, 1);
  std::string seen;
  const auto look = [&](ReadPoint) { seen = dynamic_cast<const FlakyCounters&>(parent->machine().own()).get("z"); };
  EXPECT_TRUE(wait<void>([&](Completion<void> done) {
    parent->calls().value()->query({.level = ReadLevel::local, .timeout = 1min}, look, std::move(done));
  }));
  EXPECT_EQ(seen, "1");
}

TEST_P(DisputedSplit, ARestartAfterARefusedSplitNeedsNoCatalogue) {
  begin();
  ASSERT_TRUE(create({5, {1}}));
  failing_ = {1};
  EXPECT_EQ(code_of(split(5, {6, "m"})), ErrorCode::io);
  run_for(1s);
  kill_all();
  start(1);
  EXPECT_EQ(add(1, 5, "z"), "1");
}

TEST(CatalogueAtLevelTwo, TellsARefusedSplitFromALaterOneWhoseChildWasRemoved) {
  using enum multi::Request::Kind;
  multi::Catalogue catalogue;
  Index index;
  const auto execute = [&](const multi::Request& request) {
    const std::string bytes = encode_record(request);
    Command command{};
    command.index = ++index;
    command.bytes = multi::bytes_in(bytes);
    command.format_level = 2;
    EXPECT_EQ(catalogue.execute(command), "");
    return index;
  };
  const GroupId child(2);
  execute({.kind = create, .group = GroupId(1), .voters = {NodeId(1)}, .number = 9});
  const Index first = execute({.kind = split, .group = child, .parent = GroupId(1), .number = 9});
  execute({.kind = refuse, .group = child, .version = first});
  const Index second = execute({.kind = split, .group = child, .parent = GroupId(1), .number = 9});
  execute({.kind = born, .group = child, .from = NodeId(1), .version = second});
  execute({.kind = remove, .group = child});
  EXPECT_EQ(catalogue.outcome_of(child, first), multi::SplitOutcome::refused);
  EXPECT_EQ(catalogue.outcome_of(child, second), multi::SplitOutcome::made);
  EXPECT_TRUE(catalogue.state().removed_origins.empty()) << "version 0.3 could not load the snapshot";
}

TEST_P(DisputedSplit, MoreSplitsThanAHostHasStepsEndWithoutATimeout) {
  constexpr std::uint64_t groups = 2 * multi::ChangeDriver::max_steps;
  found(1);
  create_many(groups, {1});
  std::uint64_t made = 0;
  for (std::uint64_t group = 1; group <= groups; ++group)
    on(1).split(GroupId(group), {groups + group, "m"}, 5s, [&](const Result<void>& ended) { made += ended ? 1 : 0; });
  EXPECT_TRUE(run_until([&] { return made == groups; }, 5s)) << made;
}

struct SilentChild final : SnapshotSource {
  void read(std::size_t /*max_bytes*/, Completion<std::vector<std::byte>> done) override { held = std::move(done); }
  Completion<std::vector<std::byte>> held;
};
struct HangingSplit final : SimpleMachine, Splittable {
  Reply execute(const Command& /*command*/) override { return "done"; }
  [[nodiscard]] std::optional<std::string> save() const override { return "~"; }
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& /*child*/) override {
    return std::make_unique<SilentChild>();
  }
};

TEST_P(DisputedSplit, AChildWhoseStateNeverComesCanBeMovedOffItsHost) {
  found(4, [](HostOptions& options) {
    options.log_bytes = 64u << 20;
    if (options.id == 3) options.make_machine = [](const GroupInfo&) { return std::make_unique<HangingSplit>(); };
  });
  create_many(1);
  ASSERT_TRUE(split(1, {2, "m"}));
  ASSERT_TRUE(move(2, {3, 4}));
  EXPECT_EQ(add(3, 1, "a", 2s), "done");
  EXPECT_TRUE(create({3, {3}}, 3));

  // This child has left before the host applies its split.
  ASSERT_TRUE(create({4, {1, 2, 3}}));
  run_for(3s);
  kill(3);
  run_for(3s);
  ASSERT_TRUE(split(4, {5, "m"}));
  ASSERT_TRUE(move(5, {3, 4}));
  start(3);
  run_for(5s);
  const sim::SimTime asked = now();
  EXPECT_TRUE(create({6, {3}}, 3));
  EXPECT_LT(now(), asked + 3s);
}

TEST_P(DisputedSplit, AHostOnWhichAChildsStateNeverComesGetsItFromThePeers) {
  found(3, [](HostOptions& options) {
    options.make_machine = [id = options.id](const GroupInfo& info) -> std::unique_ptr<StateMachine> {
      if (id == 3 && info.id == 1) return std::make_unique<HangingSplit>();
      return std::make_unique<Counters>();
    };
  });
  create_many(1);
  ASSERT_EQ(add(1, 1, "z"), "1");
  ASSERT_TRUE(split(1, {2, "m"}));
  EXPECT_TRUE(create({3, {3}}, 3));
  EXPECT_EQ(add(3, 2, "z"), "2");
}

}  // namespace
}  // namespace keel::test
