#include "runtime/machine/default_release.hpp"

#include <dlfcn.h>

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>

#include <gtest/gtest.h>

#include "keel/port/forwarding_machine.hpp"
#include "keel/port/simple_machine.hpp"
#include "runtime/machine/session_machine.hpp"

#ifndef KEEL_PLUGINS
#define KEEL_PLUGINS "."
#endif

namespace keel {
namespace {

struct Echo final : SimpleMachine {
  Reply execute(const Command& command) override { return std::string(command.text()); }
};

// One build of plugin.cpp.
class Plugin {
 public:
  Plugin(const std::string& build_id, int step)
      : handle_(dlopen((KEEL_PLUGINS "/libplugin_" + build_id + "_" + std::to_string(step) + ".so").c_str(), RTLD_LAZY),
                dlclose) {
    if (!handle_) throw std::runtime_error("cannot load the plugin");
  }

  template <class Made>
  [[nodiscard]] Made make(const char* name) const {
    Made made;
    reinterpret_cast<void (*)(Made&)>(dlsym(handle_.get(), name))(made);
    return made;
  }
  [[nodiscard]] auto machine() const { return make<std::unique_ptr<StateMachine>>("plugin_machine"); }
  [[nodiscard]] std::function<int()> lambda() const { return make<std::function<int()>>("plugin_lambda"); }
  [[nodiscard]] std::function<int()> function() const {
    return reinterpret_cast<int (*)()>(dlsym(handle_.get(), "plugin_step"));
  }

 private:
  std::unique_ptr<void, int (*)(void*)> handle_;
};

// The parameter is the linker's kind of build id.
class DefaultRelease : public testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(With, DefaultRelease, testing::Values("sha1", "none"));

TEST_P(DefaultRelease, ChangesWithTheSharedObjectOfTheMachine) {
  const auto name = [](int step) { return default_release(*Plugin(GetParam(), step).machine()); };
  const std::string first = name(1);
  EXPECT_NE(name(2), first);  // probably at the same address
  const Plugin in_the_way(GetParam(), 2);
  EXPECT_EQ(name(1), first);
}

TEST_P(DefaultRelease, IgnoresOtherSharedObjects) {
  const Echo echo;
  const std::string alone = default_release(echo);
  const Plugin plugin(GetParam(), 1);
  EXPECT_EQ(default_release(echo), alone);
  EXPECT_FALSE(alone.empty());
}

TEST_P(DefaultRelease, LooksThroughWrappers) {
  const auto name = [](int step) {
    const Plugin plugin(GetParam(), step);
    const auto machine = plugin.machine();
    SessionMachine sessions(*machine, SessionLimits());
    return default_release(ForwardingMachine(sessions));
  };
  EXPECT_EQ(name(1), name(1));
  EXPECT_NE(name(1), name(2));
}

TEST_P(DefaultRelease, FindsTheSharedObjectOfAFunction) {
  const Plugin first(GetParam(), 1);
  const Plugin second(GetParam(), 2);
  const std::string name = release_of_code({code_of(first.function())});
  EXPECT_EQ(release_of_code({code_of(first.lambda()), nullptr, code_of(first.function())}), name);
  EXPECT_NE(release_of_code({code_of(second.function())}), name);
  EXPECT_NE(release_of_code({code_of(second.lambda())}), name);
  EXPECT_EQ(code_of(std::function<int()>()), nullptr);
}

TEST_P(DefaultRelease, CoversTheFunctionThatAStoreDeclares) {
  const Plugin plugin(GetParam(), 1);
  Echo store;
  const ForwardingMachine wrapper(store);
  const std::string plain = default_release(wrapper);
  declare_code(store, code_of(plugin.lambda()));
  EXPECT_NE(default_release(wrapper), plain);
  forget_code(store);
  EXPECT_EQ(default_release(wrapper), plain);
}

}  // namespace
}  // namespace keel
