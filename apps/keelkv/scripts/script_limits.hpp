#pragma once

#include <cstddef>
#include <cstdint>

namespace keelkv {

// Ends a script that has reached a limit; its writes are then undone. This is an exception so that no script can catch
// it: Lua's pcall uses setjmp, and an exception passes it by. That leaves the Lua state broken, but no state is used
// twice.
enum class ScriptLimit : std::uint8_t { steps, memory, reply, arguments, writes, messages, max_memory };
struct ScriptLimitReached {
  ScriptLimit limit;
};

// These limits, and every price in steps in this folder, decide what a log entry does. A change to any of them needs a
// new machine version, and must leave entries of the earlier versions as they were. The same holds for the rules by
// which a script runs without Lua, because that costs fewer steps. script_prices_test.cpp pins the prices of version 3.
inline constexpr std::size_t max_script_reply_bytes = 32u << 20;  // for a script, and for each command that it calls
inline constexpr std::size_t max_script_write_bytes = 32u << 20;  // of all arguments of one write
inline constexpr int max_script_nesting = 1000;                   // of tables in a reply, in JSON and in MessagePack

// A step takes about 20 ns, like those of cost.hpp.
inline constexpr std::size_t bytes_copied_in_a_step = 64;
inline constexpr std::size_t bytes_examined_in_a_step = 8;

// The steps that a script has left.
class StepBudget {
 public:
  explicit StepBudget(std::uint64_t steps) : left_(steps) {}

  void charge(std::uint64_t steps) {
    if (steps > left_) [[unlikely]]
      throw ScriptLimitReached{ScriptLimit::steps};
    left_ -= steps;
  }
  [[nodiscard]] std::uint64_t left() const { return left_; }

 private:
  std::uint64_t left_;
};

}  // namespace keelkv
