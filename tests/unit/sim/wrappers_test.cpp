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

}  // namespace
}  // namespace keel::sim
