#pragma once

#include <algorithm>
#include <ranges>
#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "machine_fixture.hpp"
#include "snapshot_bytes.hpp"

namespace keelkv {

inline constexpr std::string_view script_stopped = "-ERR the script was stopped and has changed nothing: ";

class ScriptTest : public testing::Test {
 protected:
  // Applies the command under `terms_`. Returns the reply as formatted by `shown`, or nothing if no client waits.
  std::string run_on(Machine& machine, const Words& args) const {
    std::string entry;
    encode_command(args, entry, machine.max_memory);
    prepend_script_terms(terms_, entry);
    const std::string reply = machine.apply_entries({entry}).value().at(0);
    std::string_view rest = reply;
    return reply.empty() ? "" : shown(rest);
  }
  std::string eval(std::string_view script, const Words& rest = {"0"}) {
    Words args = {"eval", script};
    args.insert(args.end(), rest.begin(), rest.end());
    return run_on(machine_, args);
  }
  // Returns the script's name.
  std::string load(std::string_view script) { return run_on(machine_, {"script", "load", script}).substr(1, 40); }
  // The lowest limit with which a call of the cached script is not stopped.
  unsigned steps_for(std::string_view script) {
    const ScriptTerms usual = terms_;
    const std::string name = load(script);
    const auto is_too_few = [&](std::uint64_t steps) {
      terms_.max_steps = steps;
      return run_on(machine_, {"evalsha", name, "0"}).starts_with(script_stopped);
    };
    const unsigned steps = *std::ranges::partition_point(std::views::iota(0u, 100'000u), is_too_few);
    terms_ = usual;
    return steps;
  }
  bool is_cached(const std::string& name) { return machine_.run("script exists " + name) == "[1]"; }

  static void restore_from(Machine& original, Machine& copy) {
    while (copy.last() < original.last())
      copy.tell_time();
    ASSERT_TRUE(keel::restore(*copy, keel::snapshot_of(*original), original.last(), 4096));
  }

  Machine machine_;
  ScriptTerms terms_{.max_steps = 1'000'000};  // so that a script without an end is stopped soon
};

}  // namespace keelkv
