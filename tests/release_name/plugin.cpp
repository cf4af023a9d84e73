// A shared object with a machine. It is built in two releases, each with and without a build id.
#include <functional>
#include <memory>
#include <span>

#include "keel/port/state_machine.hpp"

#ifndef KEEL_STEP
#define KEEL_STEP 1
#endif

namespace {

struct PluginMachine final : keel::StateMachine {
  keel::Index applied() override { return keel::Index(KEEL_STEP); }
  void apply(std::span<keel::Command> /*commands*/, keel::Index /*up_to*/,
             keel::Completion<keel::Replies> /*done*/) override {}
};

}  // namespace

extern "C" int plugin_step() { return KEEL_STEP; }
extern "C" void plugin_machine(std::unique_ptr<keel::StateMachine>& made) { made = std::make_unique<PluginMachine>(); }
extern "C" void plugin_lambda(std::function<int()>& made) {
  made = [] { return KEEL_STEP; };
}
