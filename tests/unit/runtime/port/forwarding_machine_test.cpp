// Each wrapper passes on every function of StateMachine, except those that its test names. The simulator's wrappers are in
// unit/sim/wrappers_test.cpp.
#include "keel/port/forwarding_machine.hpp"

#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "forwarded_hooks.hpp"
#include "keel/port/speculative_machine.hpp"
#include "runtime/machine/session_machine.hpp"

namespace keel::test {
namespace {

// A new function fails here until `hook_calls` has it, and then in the other tests until the wrappers pass it on.
TEST(Wrappers, AreTestedWithEveryFunctionOfStateMachine) {
  std::ifstream header(KEEL_SOURCE_DIR "/include/keel/port/state_machine.hpp");
  HookNames declared;
  bool is_inside = false;
  for (std::string line; std::getline(header, line);) {
    if (line.starts_with("class ")) is_inside = line.starts_with("class StateMachine ");
    line = line.substr(0, line.find("//"));
    if (!is_inside || !line.contains("virtual ") || line.contains('~')) continue;
    line = line.substr(0, line.find('('));
    declared.insert(line.substr(line.rfind(' ') + 1));
  }
  HookNames called;
  for (const auto& [name, call] : hook_calls())
    called.insert(name);
  EXPECT_EQ(called, declared);
}

TEST(Wrappers, TheBasePassesOnEverythingButTakesNoBatchesOfTimers) {
  HookProbe probe;
  ForwardingMachine wrapper(probe);
  EXPECT_EQ(hooks_not_forwarded(wrapper, probe), HookNames{"takes_timer_batches"});
}

TEST(Wrappers, AroundAnotherWrapperDoNotBypassIt) {
  HookProbe probe;
  struct Resumed final : ForwardingMachine {
    using ForwardingMachine::ForwardingMachine;
    Index applied() override { return Index(8); }
  } resumed(probe);
  ForwardingMachine middle(resumed);
  ForwardingMachine outer(middle);
  EXPECT_EQ(outer.applied(), Index(8));
}

TEST(Wrappers, ASwallowedCallAndAChangedAnswerAreNoticed) {
  struct Careless final : ForwardingMachine {
    using ForwardingMachine::ForwardingMachine;
    void use_format_level(std::uint32_t) override {}
    [[nodiscard]] std::uint32_t machine_version() const override { return inner().machine_version() - 1; }
  };
  HookProbe probe;
  Careless wrapper(probe);
  EXPECT_EQ(hooks_not_forwarded(wrapper, probe),
            (HookNames{"machine_version", "takes_timer_batches", "use_format_level"}));
}

TEST(Wrappers, SessionsKeepCommandsThatAreNotCommitted) {
  struct UnwrappedProbe final : RecordedHooks<StateMachine> {
    Index applied() override { return note("applied"), is_starting = true, Index(0); }
    DurableMachine* durable_part() override {
      return std::exchange(is_starting, false) ? nullptr : RecordedHooks::durable_part();
    }
    bool is_starting = false;
  } probe;
  SessionMachine wrapper(probe);
  EXPECT_EQ(hooks_not_forwarded(wrapper, probe), (HookNames{"appended", "wants_appended"}));
}

// It turns these into `execute`, `undo` and `confirm`.
TEST(Wrappers, SpeculationKeepsWhatChangesTheState) {
  struct UndoableProbe final : RecordedHooks<UndoableMachine> {
    Reply execute(const Command&) override { return {}; }
    void undo() override {}
    void confirm() override {}
  };
  UndoableProbe probe;
  SpeculativeMachine wrapper(probe);
  SimpleMachine& as_simple = wrapper;  // programs may hold it as one
  EXPECT_EQ(hooks_not_forwarded(as_simple, probe),
            (HookNames{"appended", "applied", "apply", "truncated", "wants_appended"}));
}

}  // namespace
}  // namespace keel::test
