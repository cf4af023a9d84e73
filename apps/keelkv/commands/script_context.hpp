#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "keelkv/resp/command_bytes.hpp"

namespace keelkv {

class KvStore;
class KvView;
class ScriptBreaks;
class UndoLog;

// Receives what scripts pass to redis.log, with a level from 0 (redis.LOG_DEBUG) to 3 (redis.LOG_WARNING), and
// a warning for each script that runs out of steps.
using ScriptLog = std::function<void(int level, std::string_view text)>;

// The version of the state machine that scripts need. It adds nothing else, so a build without Lua has the one before.
// Version 3 is final, because release 0.4 has it.
inline constexpr std::uint32_t first_version_with_scripts = 3;
// From this version on, all members take breaks in scripts, which may therefore have higher limits.
// Version 4 is final, because release 0.5 has it.
inline constexpr std::uint32_t first_version_with_long_scripts = 4;

// What a ScriptHandler gets from the log entry that is being applied. All of it is the same on every replica, except
// for `log` and `breaks`, which a script cannot observe.
struct ScriptContext {
  KvStore& store;
  // For the reads of all scripts in the entry. Not the view of a transaction's own reads, which use up random numbers
  // only where a client waits.
  KvView& view;
  const ScriptTerms& terms;
  ScriptBreaks& breaks;
  std::uint64_t max_memory = 0;    // the limit for the state; 0: none
  std::uint32_t version = 1;       // Command::version
  const ScriptLog* log = nullptr;  // null where no client waits, so that a line appears once and is not replayed
  bool is_transaction = false;
  UndoLog* changes = nullptr;       // of the entry
  std::uint64_t steps = 0;          // taken by the entry so far; the handler adds its own
  std::uint64_t written_bytes = 0;  // likewise
  // The error of a limit that was reached, or `transaction_lacks_script`. The handler sets it instead of a reply, and the
  // whole entry is then undone.
  std::string limit_error = {};

  [[nodiscard]] bool may_be_long() const { return version >= first_version_with_long_scripts; }
  // For all commands of the entry together.
  [[nodiscard]] std::uint64_t max_entry_steps() const { return 2 * terms.max_steps; }
  // The undo log keeps what was written and removed again, beside the data.
  [[nodiscard]] std::uint64_t max_written_bytes() const {
    constexpr std::uint64_t least = 64u << 20;
    const std::uint64_t most = may_be_long() ? 512u << 20 : 256u << 20;
    return max_memory == 0 ? most : std::clamp(max_memory / 2, least, most);
  }
};

// The `limit_error` of a transaction that has used up `max_entry_steps`, or `max_written_bytes`.
[[nodiscard]] std::string entry_steps_error(const ScriptContext& context);
[[nodiscard]] std::string entry_writes_error(const ScriptContext& context);

// The whole reply of EXEC. Redis puts its error among the other replies, where Bull overlooks it and reports success.
inline constexpr std::string_view transaction_lacks_script =
    "NOSCRIPT No matching script. Please use EVAL. The transaction has changed nothing.";

// False in a build without Lua. Defined in scripts/.
[[nodiscard]] bool can_run_scripts();

}  // namespace keelkv
