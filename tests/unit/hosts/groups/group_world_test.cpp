// The public way to simulate hosts.
#include "keel/sim/group_world.hpp"

#include <gmock/gmock.h>

#include "key_counters.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

std::unique_ptr<StateMachine> make_counters(const GroupInfo& /*info*/) { return std::make_unique<Counters>(); }

std::string count_in(const sim::GroupWorld::Group& group, const std::string& key) {
  const auto count = group.read<Counters>([&](const Counters& counters) { return counters.get(key); });
  return count ? *count : std::string(to_string(count.error().code));
}

TEST(GroupWorld, AWriteOutlivesACrashASplitAndAMove) {
  sim::GroupWorld world({.hosts = 5, .groups = 50, .loops = 2, .make_machine = make_counters});
  ASSERT_TRUE(world.group(7).submit("x"));
  const std::uint64_t leader = world.group(7).leader();
  world.crash(leader);  // loses what was not synced
  ASSERT_TRUE(world.group(7).split({.child = 51, .data = "m"}));
  ASSERT_TRUE(world.restart(leader));
  ASSERT_TRUE(world.group(51).move({.from = 2, .to = 5}));
  EXPECT_EQ(count_in(world.group(51).on(5), "x"), "1");
  EXPECT_EQ(count_in(world.group(7), "x"), "elsewhere");
  EXPECT_EQ(world.group(51).verify().value().outcome, CheckOutcome::equal);
  EXPECT_EQ(world.groups(5).value().in_cluster, 51u);
}

TEST(GroupWorld, AContextIsSeenOnceThroughForwardingAndRetriesAndIsReleasedAtItsTimeout) {
  struct Visitor final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    Reply execute(const Command& command) override {
      if (command.context) ++*static_cast<int*>(command.context.get());
      return {};
    }
  };
  sim::GroupWorld world(
      {.groups = 1, .loops = 2, .make_machine = [](const GroupInfo& /*info*/) { return std::make_unique<Visitor>(); }});
  const auto visits = std::make_shared<int>(0);
  for (std::uint64_t host = 1; host <= 3; ++host)
    EXPECT_EQ(world.group(1).on(host).submit("x", visits).value().context, visits);
  const std::uint64_t deposed = world.group(1).leader();
  world.isolate(deposed);
  EXPECT_FALSE(world.group(1).on(deposed).submit("lost", visits, {.timeout = 10ms}));
  EXPECT_EQ(world.group(1).on((deposed % 3) + 1).submit("retried", visits).value().context, visits);
  world.run_for(1s);
  EXPECT_EQ(*visits, 4);
  EXPECT_EQ(visits.use_count(), 1);
}

TEST(GroupWorld, TheSameSeedGivesTheSameRun) {
  const auto run = [](std::uint64_t seed) {
    sim::GroupWorld world({.groups = 5, .loops = 3, .seed = seed, .make_machine = make_counters});
    const std::uint64_t deposed = world.group(1).leader();
    world.isolate(deposed);
    EXPECT_FALSE(world.group(1).on(deposed).submit("a", {.timeout = 3s}));
    EXPECT_TRUE(world.create_group({6, {1, 2, 3}}));
    world.heal();
    EXPECT_TRUE(world.holds_within([&] { return count_in(world.group(6).on(deposed), "a") == "0"; }, 1min));
    return world.log();
  };
  EXPECT_EQ(run(1), run(1));
  EXPECT_NE(run(1), run(2));
}

TEST(GroupWorld, CallersThatDoNotWaitAreAnsweredAlsoAfterAFailedDiskAndAtTheEnd) {
  int submitted = 0;
  int answered = 0;
  std::function<void()> call;
  {
    sim::GroupWorld world({.hosts = 1, .groups = 1, .make_machine = make_counters});
    call = [&, group = world.group(1)] {
      ++submitted;
      group.submit("a", {}, [&](const Result<Applied>& applied) {
        ++answered;
        if (applied) call();
      });
    };
    call();
    world.run_for(20ms);
    EXPECT_GT(answered, 1);
    world.disk(1).fail_all(sim::DiskOp::sync, true);
    EXPECT_TRUE(world.holds_within([&] { return !world.is_up(1); }, 5s));
    world.crash(1);
    world.disk(1).heal();
    ASSERT_TRUE(world.restart(1));
    EXPECT_GE(std::stoi(count_in(world.group(1), "a")), answered - 1);
    call();
  }
  EXPECT_EQ(answered, submitted);
}

TEST(GroupWorld, ACallerThatRepeatsEachRefusalOutlastsAPowerCutByTheDisk) {
  int refusals = 0;
  std::function<void()> call;
  sim::GroupWorld world({.hosts = 1, .groups = 1, .make_machine = make_counters});
  call = [&] {
    world.group(1).submit("a", {}, [&](const Result<Applied>& applied) {
      if (applied) throw std::range_error("applied");
      ++refusals;
      call();
    });
  };
  world.disk(1).crash_at(1);
  call();
  EXPECT_TRUE(world.holds_within([&] { return !world.is_up(1) && refusals > 100; }, Duration::max()));
  EXPECT_EQ(count_in(world.group(1), "a"), "no_leader");
  const auto restart = [&] {
    world.restart(1).value();
    world.run_for(10s);
  };
  EXPECT_THROW(restart(), std::range_error);
}

// One that hears of a check before it applies that takes part in any case, so this tries several orders.
TEST(GroupWorld, AReplicaWhoseLogWasCutBackAfterItsStartTakesPartInChecks) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    sim::GroupWorld world({.groups = 1, .loops = 1 + seed % 2, .seed = seed, .make_machine = make_counters});
    ASSERT_TRUE(world.group(1).submit("a"));
    const std::uint64_t deposed = world.group(1).leader();
    world.isolate(deposed);
    for (int count = 0; count < 20; ++count)
      world.group(1).on(deposed).submit("b", {}, {});
    world.run_for(5s);
    ASSERT_TRUE(world.restart(deposed));
    world.heal();
    world.run_for(5s);
    for (std::uint64_t host = 1; host <= 3; ++host)
      EXPECT_EQ(world.group(1).on(host).verify().value().outcome, CheckOutcome::equal) << seed;
  }
}

TEST(GroupWorld, MistakesGetANamedErrorOrThrow) {
  EXPECT_THROW(sim::GroupWorld({}), sim::Failed);
  EXPECT_THROW(sim::GroupWorld({.hosts = 0, .make_machine = make_counters}), sim::Failed);
  EXPECT_THROW(sim::GroupWorld({.loops = 0, .make_machine = make_counters}), sim::Failed);
  EXPECT_THROW(sim::GroupWorld({.groups = 1, .make_machine = [](const GroupInfo&) { return nullptr; }}), sim::Failed);
  sim::GroupWorld world({.hosts = 4, .groups = 1, .make_machine = make_counters});
  EXPECT_THROW(world.crash(5), sim::Failed);
  EXPECT_EQ(count_in(world.group(2), "a"), "not_found");
  EXPECT_EQ(count_in(world.group(1).on(4), "a"), "not_found");
  EXPECT_THROW((void)world.group(1).read<Counters>([](const Counters&) -> int { throw std::range_error("mine"); }),
               std::range_error);
  world.crash(1);
  world.crash(1);
  EXPECT_EQ(count_in(world.group(1).on(1), "a"), "stopping");
  EXPECT_EQ(world.groups(1).error().code, ErrorCode::stopping);
  EXPECT_TRUE(world.remove_group(1));
  EXPECT_EQ(world.group(1).leader(), 0u);
}

}  // namespace
}  // namespace keel::test
