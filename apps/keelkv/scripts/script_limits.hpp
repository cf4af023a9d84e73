#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "keelkv/commands/script_breaks.hpp"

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
// From version 4 on, for compiling a script and for matching the patterns of one command. Neither can take a break.
inline constexpr std::uint64_t most_steps_without_break = 1u << 24;

// A step takes about 20 ns, like those of cost.hpp.
inline constexpr std::size_t bytes_copied_in_a_step = 64;
inline constexpr std::size_t bytes_examined_in_a_step = 8;

// The steps that a script has left. They are handed out in portions, so that one comparison in `charge` finds both the
// limit and the moments for a break.
class StepBudget {
 public:
  explicit StepBudget(std::uint64_t steps, ScriptBreaks* breaks = nullptr) : breaks_(breaks) { divide(steps); }

  void charge(std::uint64_t steps) {
    if (steps > portion_) [[unlikely]]
      return charge_beyond_portion(steps);
    portion_ -= steps;
  }
  [[nodiscard]] std::uint64_t left() const { return portion_ + rest_; }

 private:
  static constexpr std::uint64_t steps_between_offers = 1u << 13;

  void divide(std::uint64_t steps) {
    portion_ = std::min(steps, steps_between_offers);
    rest_ = steps - portion_;
  }
  [[gnu::noinline]] void charge_beyond_portion(std::uint64_t steps) {
    if (steps > left()) throw ScriptLimitReached{ScriptLimit::steps};
    divide(left() - steps);
    if (breaks_ != nullptr) breaks_->offer();
  }

  std::uint64_t portion_ = 0;
  std::uint64_t rest_ = 0;
  ScriptBreaks* breaks_;
};

}  // namespace keelkv
