// A machine in the simulator must get the same calls as in a real node.
#include <memory>
#include <utility>

#include <gtest/gtest.h>

#include "forwarded_hooks.hpp"
#include "sim/slow_machine.hpp"
#include "sim/watched.hpp"

namespace keel::sim {
namespace {

TEST(Wrappers, OfTheSimulatorPassOnEverything) {
  auto owned = std::make_unique<test::HookProbe>();
  test::HookProbe& probe = *owned;
  WatchedMachine watched(std::move(owned), {[](const Command&, std::string_view) {}, [](Index, StateMachine&) {}});
  EXPECT_EQ(test::hooks_not_forwarded(watched, probe), test::HookNames());

  Timeline timeline;
  MachineCounts counts;
  SlowMachine slow(watched, nullptr, timeline, 0, Duration(0), Random(1), counts);
  EXPECT_EQ(test::hooks_not_forwarded(slow, probe), test::HookNames());
}

TEST(Wrappers, ADelayedBatchDoesNotRunAfterItsNodeHasStopped) {
  int applied = 0;
  WatchedMachine watched(std::make_unique<test::HookProbe>(),
                         {[&](const Command&, std::string_view) { ++applied; }, [](Index, StateMachine&) {}});
  Timeline timeline;
  MachineCounts counts;
  SlowMachine slow(watched, nullptr, timeline, 0, std::chrono::seconds(1), Random(1), counts);
  Command command{Index(1), Term(1), EntryKind::command, {}, {}, nullptr};
  while (counts.late == 0)
    slow.apply({&command, 1}, Index(1), [](const Result<Replies>&) {});
  const int before = applied;
  slow.use_node_executor(nullptr);
  while (timeline.step()) {
  }
  EXPECT_EQ(applied, before);
}

}  // namespace
}  // namespace keel::sim
