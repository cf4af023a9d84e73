#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <variant>
#include <vector>

#include "keelkv/data/letter_case.hpp"
#include "keelkv/data/numbers.hpp"

namespace keelkv {

struct BlockingForm;
class KvConnection;
class KvStore;
class KvView;
class RespWriter;
struct ScriptContext;

// A command's arguments, its name first.
using Args = std::span<const std::string_view>;

// The handler's type says what a command may access. Each handler appends exactly one reply.
// - WriteHandler: runs when the log entry is applied, on every node. It may depend only on the store and the arguments.
//   Where no client waits for the reply the writer discards it, so a handler must not read back what it wrote.
// - ScriptHandler: a write that also gets the limits and the user's rules from its log entry.
// - ReadHandler: runs on the node that the client asked.
// - TransactionStep: controls the transaction that the connection has queued.
// - PlainHandler: the reply depends only on the arguments.
// - SessionHandler: about the connection or the server, which only server/ knows.
using WriteHandler = void (*)(KvStore& store, Args args, RespWriter& reply);
using ScriptHandler = void (*)(ScriptContext& context, Args args, RespWriter& reply);
using ReadHandler = void (*)(KvView& view, Args args, RespWriter& reply);
using PlainHandler = void (*)(Args args, RespWriter& reply);
using SessionHandler = void (*)(KvConnection& connection, Args args, RespWriter& reply);
enum class TransactionStep : std::uint8_t { multi, exec, discard, watch, unwatch };
using CommandHandler =
    std::variant<SessionHandler, PlainHandler, ReadHandler, WriteHandler, ScriptHandler, TransactionStep>;

// Where a command's keys are among its arguments, in the form that COMMAND reports; `last` counts from the end if
// negative.
struct KeyPositions {
  int first = 0;  // 0: no keys
  int last = 0;
  int step = 0;
  int counted_by = 0;  // if not 0: the argument that holds the number of keys that follow it
  // If not null: finds the keys, which the numbers above cannot describe. The number of `args` is valid.
  std::vector<std::string_view> (*find)(Args args) = nullptr;
};

inline constexpr KeyPositions one_key{1, 1, 1};
inline constexpr KeyPositions all_keys{1, -1, 1};

// Costs that a command's arguments do not show, apart from its reply: see cost.hpp.
enum class Cost : std::uint8_t {
  arguments,            // none: a write adds at most the size of its arguments
  frees,                // a write that frees memory: accepted even beyond maxmemory
  stores_nothing,       // also accepted beyond maxmemory, but not on a full disk
  searches,             // reads everything that its keys hold
  searches_and_frees,   // combines `searches` and `frees`
  renames,              // like `frees` once it is in the log: see AdmissionCost
  fills_bytes,          // extends a string up to the position in its second argument
  fills_bits,           // extends a string up to the bit position in its second argument
  calculates,           // reads and writes a number that may have thousands of digits
  copies,               // copies its first key's value
  stores_union,         // stores at most everything that its other keys hold in the first
  stores_intersection,  // stores at most the smallest of its other keys in the first
  unites,               // collects everything that its keys hold
  intersects,           // computes an intersection
  looks_at_all_keys,
  skips_expired_keys,  // may have to skip all expired keys that are not removed yet
  aligns,              // LCS
  runs_script,         // unknown; each command of the script is checked when it is called
  unpacks,             // RESTORE: only reading its whole payload shows the cost
};

// The costs of a command that works them out itself, by the rules of `growth_of` and `steps_of` in cost.hpp.
struct CostEstimate {
  std::uint64_t growth = 0;
  std::uint64_t steps = 0;  // besides those for the growth
};
// At least the memory of a key and an empty collection, without the key's name.
inline constexpr std::uint64_t new_key_overhead = 600;
using CostEstimator = CostEstimate (*)(const KvStore& store, Args args);

// One row of the command table. A container such as CLIENT has subcommands, and its handler is never called.
struct CommandSpec {
  std::string_view name;  // lower case; a subcommand's is "client|id"
  int arity = 0;          // number of arguments including the name; negative: at least that many
  CommandHandler handler = SessionHandler{nullptr};
  KeyPositions keys = {};
  std::string_view group;
  std::string_view summary;
  Cost cost = Cost::arguments;
  std::span<const CommandSpec> subcommands = {};
  // The state machine version that introduced the command or its newest argument. Give a new command or argument the
  // next number: the command is then refused until every member has that version.
  std::uint32_t since = 1;
  CostEstimator estimate = nullptr;        // if not null, it replaces the figures that `cost` would give
  const BlockingForm* blocking = nullptr;  // if not null, the command can wait for its keys

  [[nodiscard]] bool takes(std::size_t args) const {
    const auto wanted = static_cast<std::size_t>(arity < 0 ? -arity : arity);
    return arity < 0 ? args >= wanted : args == wanted;
  }
  [[nodiscard]] bool has_keys() const { return keys.first > 0 || keys.counted_by > 0 || keys.find != nullptr; }
  [[nodiscard]] bool is_write() const { return std::holds_alternative<WriteHandler>(handler) || is_script(); }
  [[nodiscard]] bool is_script() const { return std::holds_alternative<ScriptHandler>(handler); }
  [[nodiscard]] bool is_read() const { return std::holds_alternative<ReadHandler>(handler); }
  [[nodiscard]] bool is_plain() const { return std::holds_alternative<PlainHandler>(handler); }
  [[nodiscard]] bool frees_space() const { return cost == Cost::frees || cost == Cost::searches_and_frees; }
  // UNWATCH has no effect in a transaction, because EXEC unwatches anyway.
  [[nodiscard]] bool is_unwatch() const { return handler == CommandHandler(TransactionStep::unwatch); }
  // In a transaction or script, TIME is answered from the log.
  [[nodiscard]] bool is_time() const { return name == "time"; }
  // In a transaction or script, SELECT is executed by `select_database`.
  [[nodiscard]] bool is_select() const { return name == "select"; }
  [[nodiscard]] bool fits_transaction() const {
    return is_write() || is_read() || is_plain() || is_unwatch() || is_time() || is_select();
  }
};

// The row of a command that came with version 2 of the state machine.
[[nodiscard]] constexpr CommandSpec since_2(CommandSpec command, CostEstimator estimate = nullptr) {
  command.since = 2;
  command.estimate = estimate;
  return command;
}

// The Redis version whose commands, replies and error texts keelkv follows.
inline constexpr std::string_view redis_version = "7.2.0";

namespace errors {
inline constexpr std::string_view syntax = "ERR syntax error";
inline constexpr std::string_view not_an_integer = "ERR value is not an integer or out of range";
inline constexpr std::string_view not_a_float = "ERR value is not a valid float";
inline constexpr std::string_view out_of_range = "ERR value is out of range";
inline constexpr std::string_view no_magnitude =
    "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807";
inline constexpr std::string_view not_positive = "ERR value is out of range, must be positive";
inline constexpr std::string_view wrong_type = "WRONGTYPE Operation against a key holding the wrong kind of value";
inline constexpr std::string_view no_such_key = "ERR no such key";
inline constexpr std::string_view out_of_memory = "OOM command not allowed when used memory > 'maxmemory'.";
inline constexpr std::string_view too_long = "ERR string exceeds maximum allowed size (8 MiB)";
}  // namespace errors

// The maximum size of a command, so that every value can also be set with a single command. It must be the same on
// every node forever: a setting would let replicas diverge.
inline constexpr std::size_t max_value_bytes = 8u << 20;

// Appends the reply of TIME. Its microseconds count the `earlier` events of the same millisecond, because libraries make
// ids from the reply, and expect them to ascend.
void reply_time(std::int64_t milliseconds, std::uint64_t earlier, RespWriter& reply);
// Why `name` is not a valid name for a connection or a library, as text to append to "ERR <what> "; empty if it is
// valid. Names must fit into a line of CLIENT LIST.
[[nodiscard]] std::string_view client_name_error(std::string_view name);

}  // namespace keelkv
