// Many timers in one batch, and the order of overdue ones.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "alarms.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/sim/world.hpp"
#include "runtime/machine/session_machine.hpp"
#include "runtime/machine/timer_format.hpp"
#include "runtime/machine/timer_machine.hpp"
#include "test_executor.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// Notes the timers that fire, and counts its batches.
struct NotedAlarms : test::Alarms {
  Reply execute(const Command& command) override {
    if (command.is_timer()) order += fmt::format("{} ", command.timer_id);
    return Alarms::execute(command);
  }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    ++batches;
    Alarms::apply(commands, up_to, std::move(done));
  }
  [[nodiscard]] bool takes_timer_batches() const override { return true; }

  std::string order;
  std::size_t batches = 0;
};

// A program of 0.3 that bypasses SimpleMachine::apply.
struct AlarmsWithOwnLoop final : NotedAlarms {
  void apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) override {
    Replies replies;
    for (const Command& command : commands)
      replies.push_back(execute(command));
    done(std::move(replies));
  }
};

// A command sets the timers "first" and "third". The first sets the second.
struct AlarmChain final : NotedAlarms {
  Reply execute(const Command& command) override {
    if (command.is_timer()) order += fmt::format("{} ", command.timer_id);
    if (!command.is_timer()) {
      begin = command.time() + 100ms;
      const bool are_set = command.schedule("first", begin) && command.schedule("third", begin + 2ms);
      return are_set ? "set" : "refused";
    }
    return command.timer_id == "first" && !command.schedule("second", begin + 1ms) ? "refused" : "";
  }

  WallTime begin;
};

template <class Machine>
WorldOptions world_of() {
  WorldOptions options;
  options.node.start = Start::join_or_found;
  options.node.check_interval = {};
  options.machine = [](NodeId) { return std::make_unique<Machine>(); };
  return options;
}

const NotedAlarms& noted_on(World& world, NodeArg node) { return dynamic_cast<NotedAlarms&>(world.machine(node)); }

// No timer can fire meanwhile.
void suspend_all(World& world, Duration time) {
  for (const NodeId node : world.all())
    world.pause(node);
  world.run_for(time);
  for (const NodeId node : world.all())
    world.resume(node);
}

TEST(TimerBatches, AThousandTimersTakeAFewCalls) {
  World world(world_of<NotedAlarms>());
  world.elect();
  std::string many;
  for (int i = 0; i < 1000; ++i)
    many += fmt::format("set t{} 100 end ", i);
  world.submit(many);
  world.run_for(1s);
  for (const NodeId node : world.all()) {
    EXPECT_EQ(noted_on(world, node).model().fired(), 1000u);
    EXPECT_LT(noted_on(world, node).batches, 10u);
  }
}

TEST(TimerBatches, OneMayCancelOrReplaceALaterOneOfItsBatch) {
  for (const WorldOptions& options : {world_of<NotedAlarms>(), world_of<AlarmsWithOwnLoop>()}) {
    World world(options);
    world.elect();
    world.submit("set a 100 end set b 100 end set c 100 cancel,d,set,e,5,end set d 100 end set e 100 x set f 100 end");
    world.run_for(1s);
    for (const NodeId node : world.all()) {
      EXPECT_EQ(noted_on(world, node).order, "a b c f e ");
      EXPECT_EQ(noted_on(world, node).model().wrong(), "");
    }
  }
}

TEST(TimerOrder, AnOverdueTimerThatAnotherSetsFiresInItsPlace) {
  World world(world_of<AlarmChain>());
  world.elect();
  world.submit("");
  suspend_all(world, 300ms);
  world.run_for(1s);
  for (const NodeId node : world.all())
    EXPECT_EQ(noted_on(world, node).order, "first second third ");
}

TEST(TimerOrder, OverdueTimersOfEqualTimesKeepThoseThatTheySetInOrder) {
  struct Fan final : NotedAlarms {
    Reply execute(const Command& command) override {
      const auto set = [&](const std::string& id, std::chrono::milliseconds after) {
        (void)command.schedule(id, begin + after);
      };
      const std::string id(command.timer_id);
      if (!command.is_timer()) {
        begin = command.time() + 100ms;
        set("a", 5ms);
        for (const char* each : {"t0", "t1", "t2"})
          set(each, 50ms);
        set("z", 150ms);
      }
      if (id == "a") set("b", 6ms);
      if (id.starts_with('t')) set("u" + id.substr(1), 60ms);
      order += id.substr(0, 1);
      return {};
    }
    WallTime begin;
  };
  World world(world_of<Fan>());
  const NodeId leader = world.elect();
  world.submit("");
  suspend_all(world, 300ms);
  world.run_for(1s);
  EXPECT_EQ(noted_on(world, leader).order, "abtttuuuz");
}

TEST(TimerOrder, ARepeatingTimerThatCatchesUpWastesFewEntries) {
  struct Ticking final : NotedAlarms {
    Reply execute(const Command& command) override {
      if (!command.is_timer()) {
        begin = command.time() + 100ms;
        for (int i = 0; i < 200; ++i)
          (void)command.schedule(fmt::format("late{}", i), begin + 150ms);
      }
      if (command.timer_id.starts_with("late")) {
        order = ticks == 100 ? order : "too early";
      } else if (!command.is_timer() || ++ticks < 100) {
        (void)command.schedule("tick", begin + std::chrono::milliseconds(ticks));
      }
      return {};
    }
    WallTime begin;
    int ticks = 0;
  };
  World world(world_of<Ticking>());
  const NodeId leader = world.elect();
  const Index set = world.submit("").index();
  suspend_all(world, 300ms);
  world.run_for(2s);
  EXPECT_EQ(world.node(leader).status().timers, 0u);
  EXPECT_EQ(noted_on(world, leader).order, "");
  EXPECT_LT(world.raft(leader).log().last().index - set, 700u);
}

TEST(TimerOrder, CommandsThatKeepSettingTimersInThePastStarveNoOther) {
  struct Hasty final : NotedAlarms {
    Reply execute(const Command& command) override {
      if (command.timer_id == "usual") order = "fired";
      if (command.text() == "usual") (void)command.schedule("usual", command.time() + 20ms);
      if (command.text() == "past") (void)command.schedule(std::to_string(command.index.value()), WallTime());
      return {};
    }
  };
  World world(world_of<Hasty>());
  const NodeId leader = world.elect();
  world.submit("usual");
  for (int i = 0; i < 600; ++i) {
    world.submit_async(leader, "past");
    world.run_for(100us);
  }
  EXPECT_EQ(noted_on(world, leader).order, "fired");
}

TEST(TimerOrder, ATimerThatKeepsSettingItselfForAtOnceStarvesNoOther) {
  struct Restless final : NotedAlarms {
    Reply execute(const Command& command) override {
      if (command.timer_id == "usual") order = "fired";
      if (!command.is_timer()) (void)command.schedule("usual", command.time() + 20ms);
      if (order.empty()) (void)command.schedule("again", WallTime());
      return {};
    }
  };
  World world(world_of<Restless>());
  const NodeId leader = world.elect();
  world.submit("");
  world.run_for(200ms);
  EXPECT_EQ(noted_on(world, leader).order, "fired");
}

// Timers that repeat at these periods until `end`, which a last timer marks. Notes whether all fire in the order of their times.
struct Tickers final : NotedAlarms {
  Reply execute(const Command& command) override {
    const auto set = [&](const std::string& id, std::int64_t due) {
      (void)command.schedule(id, begin + std::chrono::milliseconds(due), std::to_string(due));
    };
    if (!command.is_timer()) {
      if (command.text() != "begin") return {};
      begin = command.time() + 100ms;
      for (std::size_t i = 0; i < periods.size(); ++i)
        set(std::to_string(i), periods[i]);
      set("end", end);
      return {};
    }
    const std::int64_t due = std::stoll(std::string(command.text()));
    if (due < latest && order.empty()) order = fmt::format("{} after {}", due, latest);
    latest = std::max(latest, due);
    has_ended = has_ended || command.timer_id == "end";
    if (command.timer_id == "end") return {};
    const std::int64_t next = due + periods[std::stoul(std::string(command.timer_id))];
    if (next < end) set(std::string(command.timer_id), next);
    return {};
  }

  std::vector<std::int64_t> periods;  // in milliseconds, like the next two
  std::int64_t end = 0;
  std::int64_t latest = 0;
  WallTime begin;
  bool has_ended = false;
};

WorldOptions world_of_tickers(const std::vector<std::int64_t>& periods, std::int64_t end) {
  WorldOptions options = world_of<Tickers>();
  options.machine = [periods, end](NodeId) {
    auto machine = std::make_unique<Tickers>();
    machine->periods = periods;
    machine->end = end;
    return machine;
  };
  return options;
}

TEST(TimerOrder, RepeatingTimersThatAreOftenDueTogetherCatchUpInOrder) {
  Random random(1);
  for (int round = 0; round < 20; ++round) {
    std::vector<std::int64_t> periods(2 + random.below(8));
    for (std::int64_t& period : periods)
      period = 5 * static_cast<std::int64_t>(1 + random.below(4));
    World world(world_of_tickers(periods, 200));
    const NodeId leader = world.elect();
    world.submit("begin");
    suspend_all(world, 400ms);
    world.run_for(2s);
    EXPECT_EQ(world.node(leader).status().timers, 0u);
    EXPECT_EQ(noted_on(world, leader).order, "") << testing::PrintToString(periods);
  }
}

TEST(TimerOrder, AFewOverdueTimersThatSetEachOtherForTheSameTimeComeFirst) {
  struct Steps final : NotedAlarms {
    Reply execute(const Command& command) override {
      if (!command.is_timer()) {
        begin = command.time() + 100ms;
        (void)command.schedule("z", begin + 1ms);
      }
      order += command.timer_id;
      if (order.size() < 8 && command.timer_id != "z") (void)command.schedule("a", begin);
      return {};
    }
    WallTime begin;
  };
  World world(world_of<Steps>());
  const NodeId leader = world.elect();
  world.submit("");
  suspend_all(world, 300ms);
  world.run_for(1s);
  EXPECT_EQ(noted_on(world, leader).order, "aaaaaaaaz");
}

// Each round takes longer than the period, so the timer would reach the time of the last one much later.
TEST(TimerOrder, ARepeatingTimerThatKeepsFallingBehindStarvesNoOther) {
  WorldOptions options = world_of_tickers({1}, 15'000);
  options.machine_latency = 20ms;
  World world(options);
  const NodeId leader = world.elect();
  world.submit("begin");
  world.run_for(30s);
  EXPECT_TRUE(dynamic_cast<Tickers&>(world.machine(leader)).has_ended);
}

// Works beside the executor, does not count its steps, and gets each timer in a call of its own.
struct SlowAlarms final : StateMachine {
  Index applied() override { return {}; }
  [[nodiscard]] bool state_is_in_memory() const override { return true; }
  void use_node_executor(Executor* given) override { executor = given; }
  void apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) override {
    for (const Command& command : commands) {
      fired += command.is_timer() ? 1 : 0;
      for (int i = 0; i < 300 && !command.is_timer(); ++i)
        EXPECT_TRUE(command.schedule(std::to_string(i), command.time() + 1s));
    }
    executor->at(executor->now() + 50ms,
                 [count = commands.size(), done = std::move(done)]() mutable { done(Replies(count)); });
  }

  Executor* executor = nullptr;
  int fired = 0;
};

TEST(TimerBatches, ACallForEachTimerCountsAsProgress) {
  WorldOptions options;
  options.node.start = Start::join_or_found;
  options.node.check_interval = {};
  options.machine = [](NodeId) { return std::make_unique<SlowAlarms>(); };
  World world(options);
  const NodeId leader = world.elect();
  world.submit("");
  for (int i = 0; i < 20; ++i) {
    world.run_for(1s);
    ASSERT_FALSE(world.node(leader).status().not_ready) << "after " << i << " s";
  }
  EXPECT_EQ(dynamic_cast<SlowAlarms&>(world.machine(leader)).fired, 300);
}

// A log of commands and of timer entries, some of them stale, for machines without a node.
class TimerLog {
 public:
  TimerLog(std::uint64_t seed, std::uint32_t level) : level_(level) {
    Random random(seed);
    test::Alarms alarms;
    const auto leader = started(alarms);
    for (std::size_t applied = 0; entries_.size() < 1500;) {
      now_ += std::chrono::milliseconds(random.below(8));
      for (std::uint64_t count = random.below(3); count > 0; --count)
        add(EntryKind::command, test::some_alarm([&](std::uint64_t limit) { return random.below(limit); }, 30));
      for (const TimerRef& timer : leader->table().due(now_, 1u << 20)) {
        const auto bytes =
            encode_timer_entry({timer->set_by.value(), timer->id, random.chance(0.3) ? "" : timer->data});
        add(EntryKind::timer, {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
      }
      if (random.chance(0.5)) apply(*leader, std::exchange(applied, entries_.size()), entries_.size());
    }
  }

  // The snapshot of a machine that has got the log in batches of this size. It has the timers, and the entries that were passed over.
  [[nodiscard]] std::string outcome(StateMachine& machine, std::size_t batch) const {
    const auto timed = started(machine);
    std::string all;
    for (std::size_t first = 0; first < entries_.size(); first += batch) {
      const std::size_t end = std::min(first + batch, entries_.size());
      apply(*timed, first, end);
      if (end % 64 == 0 || end == entries_.size()) all += snapshot_of(*timed);
    }
    return all;
  }

 private:
  struct Stored {
    EntryKind kind;
    std::string bytes;
    WallTime time;
  };

  static std::shared_ptr<TimerMachine> started(StateMachine& machine) {
    auto timed = std::make_shared<TimerMachine>(machine, nullptr);
    (void)timed->applied();
    return timed;
  }
  static std::string snapshot_of(StateMachine& machine) {
    const auto source = machine.snapshot().value();
    std::string all;
    for (bool has_more = true; has_more;) {
      source->read(1u << 16, [&](Result<std::vector<std::byte>> piece) {
        has_more = !piece.value().empty();
        all.append(reinterpret_cast<const char*>(piece->data()), piece->size());
      });
    }
    return all;
  }
  void add(EntryKind kind, std::string bytes) { entries_.push_back({kind, std::move(bytes), now_}); }
  void apply(StateMachine& machine, std::size_t first, std::size_t end) const {
    std::vector<Command> commands;
    for (std::size_t i = first; i < end; ++i) {
      const Stored& entry = entries_[i];
      commands.push_back({Index(i + 1), Term(1), entry.kind, std::as_bytes(std::span(entry.bytes)),
                          Envelope{.wall_time = entry.time}, nullptr, 1, level_});
    }
    machine.apply(commands, Index(end), [](const Result<Replies>& replies) { EXPECT_TRUE(replies); });
  }

  const std::uint32_t level_;
  std::vector<Stored> entries_;
  WallTime now_;
};

// A machine with its own loop gets each timer in a call of its own, as every machine does in release 0.3.
TEST(TimerBatches, GiveTheSameStateAsOneCallForEach) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    const TimerLog log(seed, seed % 2 == 0 ? format_with_directories : format_with_histories);
    AlarmsWithOwnLoop single;
    SessionMachine single_sessions(single);
    NotedAlarms batched;
    SessionMachine batched_sessions(batched);
    EXPECT_TRUE(log.outcome(single_sessions, 1) == log.outcome(batched_sessions, 64)) << "seed " << seed;
    EXPECT_LT(batched.batches, 60u);
  }
}

TEST(TimerOrder, AtFormatLevelTwoAnEntryFiresAsInRelease03) {
  for (const std::uint32_t level : {format_with_directories, format_with_histories}) {
    TimerTable table(false);
    ASSERT_TRUE(table.schedule(Index(5), "third", WallTime(3ms), ""));
    ASSERT_TRUE(table.schedule(Index(6), "second", WallTime(2ms), ""));
    const auto bytes = encode_timer_entry({5, "third", ""});
    const Command entry{Index(7), Term(1), EntryKind::timer, bytes, {.wall_time = WallTime(9ms)}, nullptr, 1, level};
    EXPECT_EQ(table.take(entry) != nullptr, level == format_with_directories);
  }
}

TEST(TimerBatches, ASimpleMachineThatOverridesApplySeesOnlyTimersThatFire) {
  struct Counting final : test::Alarms {
    void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
      timers += static_cast<std::uint64_t>(std::ranges::count_if(commands, &Command::is_timer));
      Alarms::apply(commands, up_to, std::move(done));
    }
    std::uint64_t timers = 0;
  };
  Counting counting;
  (void)TimerLog(1, newest_format).outcome(counting, 64);
  EXPECT_EQ(counting.timers, counting.model().fired());
}

TEST(TimerBatches, AreDividedOnTheThreadOfAMachineThatTakesNone) {
  // Waits for the thread in each call.
  struct RoundTrips final : ForwardingMachine {
    RoundTrips(StateMachine& threaded, StateMachine& inside, test::TestExecutor& executor)
        : ForwardingMachine(threaded), state(inside), thread(executor) {}
    void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
      ++count;
      inner().apply(commands, up_to, std::move(done));
      while (thread.run_one()) {
      }
    }
    Result<std::unique_ptr<SnapshotSource>> snapshot() override { return state.snapshot(); }
    [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }

    StateMachine& state;
    test::TestExecutor& thread;
    std::size_t count = 0;
  };
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    const TimerLog log(seed, seed % 2 == 0 ? format_with_directories : format_with_histories);
    test::Alarms single;
    SessionMachine single_sessions(single);
    test::TestExecutor executor;
    AlarmsWithOwnLoop divided;
    ForwardingMachine wrapper(divided);
    ThreadedMachine threaded(wrapper, executor);
    threaded.use_node_executor(&executor);
    RoundTrips trips(threaded, wrapper, executor);
    SessionMachine sessions(trips);
    EXPECT_TRUE(log.outcome(single_sessions, 1) == log.outcome(sessions, 64)) << "seed " << seed;
    EXPECT_LT(trips.count, 60u);
    EXPECT_GT(threaded.steps_finished(), divided.model().fired());
  }
}

TEST(TimerBatches, AWrapperOfTheUserSeesOnlyTimersThatFire) {
  struct Audit final : ForwardingMachine {
    using ForwardingMachine::ForwardingMachine;
    void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
      timers += static_cast<std::uint64_t>(std::ranges::count_if(commands, &Command::is_timer));
      inner().apply(commands, up_to, std::move(done));
    }
    std::uint64_t timers = 0;
  };
  test::Alarms alarms;
  Audit audit(alarms);
  (void)TimerLog(1, newest_format).outcome(audit, 64);
  EXPECT_EQ(audit.timers, alarms.model().fired());
}

}  // namespace
}  // namespace keel::sim
