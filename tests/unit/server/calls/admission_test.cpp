// The state machines that a replica refuses, and the log of one that fails to save.
#include <stdexcept>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "hosts/replicas/split_machine.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "keel/port/simple_machine.hpp"
#include "replica_farm.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

struct OnlyExecutes : SimpleMachine {
  Reply execute(const Command& /*command*/) override { return std::to_string(++count); }
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = keeps_whole_log}; }
  int count = 0;
  bool keeps_whole_log = false;
};

struct AlsoSaves final : OnlyExecutes {
  [[nodiscard]] std::optional<std::string> save() const override {
    if (fails) throw std::runtime_error("out of ink");
    return std::to_string(count);
  }
  bool load(std::string_view state) override { return count = std::stoi(std::string(state)), true; }
  bool fails = false;
};

// Does not say where its state is.
struct OnlyApplies final : StateMachine {
  Index applied() override { return {}; }
  void apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) override {
    done(Replies(commands.size()));
  }
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = keeps_whole_log}; }
  bool keeps_whole_log = false;
};

// A sole replica whose machine outlasts its processes, and gets a new wrapper in each.
class MachineAtOpen : public testing::Test, public ReplicaFarm<ReplicaServer<ForwardingMachine>> {
 protected:
  MachineAtOpen()
      : ReplicaFarm({.make_machine = [this](auto&, auto&) { return std::make_unique<ForwardingMachine>(*inner_); },
                     .tune = tune}) {}
  ~MachineAtOpen() override { kill_all(); }

  static void tune(Server& server) {
    add_tuning(server.options, [](ReplicaSettings& settings) { settings.node.snapshot_log_bytes = 1u << 20; });
  }
  // Empty if the replica has opened.
  std::string refusal_of(StateMachine& machine) {
    sole_.stop();
    inner_ = &machine;
    const Result<void> opened = try_start(sole_);
    if (opened) run_for(10s);
    return opened ? "" : opened.error().message;
  }
  Result<Applied> submit(const std::string& command = "x") {
    return await<Applied>([&](auto done) { sole_.calls().submit(command, 5s, std::move(done)); });
  }

  OnlyExecutes unsaved_;
  OnlyApplies raw_;
  AlsoSaves first_;
  AlsoSaves second_;
  StateMachine* inner_ = nullptr;
  Server& sole_ = add_next_server(1, {1});
};

TEST_F(MachineAtOpen, OpensAgainOnlyUntilItHasExecutedACommand) {
  ASSERT_EQ(refusal_of(first_), "");
  ASSERT_EQ(refusal_of(first_), "");
  ASSERT_TRUE(submit());
  EXPECT_THAT(refusal_of(first_), HasSubstr("would get them twice"));
  second_ = first_;
  EXPECT_THAT(refusal_of(second_), HasSubstr("would get them twice"));
  first_ = AlsoSaves();
  ASSERT_EQ(refusal_of(first_), "");
  EXPECT_EQ(submit().value().reply, "2");
}

TEST_F(MachineAtOpen, IsRefusedAfterItHasOnlyLoadedASnapshot) {
  ASSERT_EQ(refusal_of(first_), "");
  ASSERT_TRUE(submit());
  ASSERT_TRUE(await<Index>([&](auto done) { sole_.node().take_snapshot(std::move(done)); }));
  ASSERT_EQ(refusal_of(second_), "");
  EXPECT_THAT(refusal_of(second_), HasSubstr("would get them twice"));
}

TEST_F(MachineAtOpen, NeedsSnapshotsUnlessItKeepsTheWholeLog) {
  for (const bool has_thread : {false, true}) {
    sole_.options.machine_thread = has_thread;
    EXPECT_THAT(refusal_of(unsaved_), HasSubstr("keeps_whole_log"));
  }
  sole_.options.machine_thread = false;
  unsaved_.keeps_whole_log = true;
  EXPECT_EQ(refusal_of(unsaved_), "");
}

TEST_F(MachineAtOpen, FollowsBothRulesWithoutBeingASimpleMachine) {
  EXPECT_THAT(refusal_of(raw_), HasSubstr("set `exactly_once` to false"));
  sole_.options.exactly_once = false;
  EXPECT_THAT(refusal_of(raw_), HasSubstr("keeps_whole_log"));
  raw_.keeps_whole_log = true;
  ASSERT_EQ(refusal_of(raw_), "");
  ASSERT_TRUE(submit());
  EXPECT_THAT(refusal_of(raw_), HasSubstr("would get them twice"));
}

TEST_F(MachineAtOpen, ThatFailsToSaveTakesNoCommandsBeyondABoundUntilASaveSucceeds) {
  first_.fails = true;
  ASSERT_EQ(refusal_of(first_), "");
  const std::string large(1u << 20, 'x');
  Result<Applied> last = submit(large);
  while (last && first_.count < 40)
    last = submit(large);
  ASSERT_FALSE(last);
  EXPECT_THAT(last.error().message, HasSubstr("out of ink"));
  EXPECT_EQ(first_.count, 16);
  EXPECT_FALSE(sole_.is_ready());
  first_.fails = false;
  run_for(1min);
  EXPECT_TRUE(submit());
}

class LeaderThatCannotSave : public testing::Test, public ReplicaFarm<ReplicaServer<AlsoSaves>> {
 protected:
  LeaderThatCannotSave()
      : ReplicaFarm({.make_machine = [](auto&, auto&) { return std::make_unique<AlsoSaves>(); }, .tune = tune}) {}

  static void tune(Server& server) {
    add_tuning(server.options, [](ReplicaSettings& settings) { settings.node.snapshot_log_bytes = 1u << 20; });
  }
};

TEST_F(LeaderThatCannotSave, HandsOverToAMemberThatCan) {
  start_founders(3);
  Server& first = leader();
  first.process->machine.fails = true;
  Server& other = servers_.at(first.options.id % 3);
  const std::string large(1u << 20, 'x');
  for (int count = 0; count < 22; ++count)
    ASSERT_TRUE(await<Applied>([&](auto done) { other.calls().submit(large, 20s, std::move(done)); }))
        << count << log();
  EXPECT_NE(&leader(), &first);
}

TEST(MachineOfAGroup, IsRefusedLikeThatOfAReplica) {
  HostOptions options;
  options.make_machine = [](const GroupInfo&) { return std::make_unique<OnlyExecutes>(); };
  EXPECT_THAT(multi::make_own_machine(options, {}).error().message, HasSubstr("keeps_whole_log"));
}

}  // namespace
}  // namespace keel::test
