#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "keelkv/commands/command.hpp"
#include "keelkv/commands/databases.hpp"
#include "keelkv/commands/script_context.hpp"
#include "keelkv/data/outbox.hpp"
#include "keelkv/resp/resp_writer.hpp"
#include "keelkv/scripts/script_limits.hpp"

namespace keelkv {

class AclRules;

// One execution of a script: its input, and the commands that it calls.
class ScriptCall {
 public:
  struct Request {
    std::string_view name;  // the script's SHA-1
    Args keys;
    Args arguments;
    bool is_read_only = false;
    bool allows_oom = false;
  };

  // `context` and `budget` must outlive this object.
  ScriptCall(ScriptContext& context, StepBudget& budget, const Request& request);

  [[nodiscard]] const Request& request() const { return request_; }
  [[nodiscard]] StepBudget& budget() const { return budget_; }
  [[nodiscard]] ScriptBreaks& breaks() const { return context_.breaks; }
  [[nodiscard]] std::uint64_t max_heap_bytes() const { return context_.terms.max_heap_bytes; }
  [[nodiscard]] std::uint64_t random_seed() const { return random_seed_; }

  // Executes a command, or refuses it. The reply is valid until the next call. Throws ScriptLimitReached.
  [[nodiscard]] std::string_view execute(Args args, RespVersion version);
  // Whether the user's rules allow the command. None if it is not a valid command.
  [[nodiscard]] std::optional<bool> is_allowed(Args args);
  // Call this when the script has ended. Throws ScriptLimitReached if it leaves the state too large.
  void check_growth() const;
  void log(int level, std::string_view text);

 private:
  [[nodiscard]] const CommandSpec* find(Args args) const;
  [[nodiscard]] std::optional<ScriptDenial::Of> denial(const CommandSpec& command, Args args);
  void deny(ScriptDenial refused, RespWriter& reply);
  void dispatch(Args args, RespWriter& reply);
  [[nodiscard]] std::uint64_t memory_limit_for(const CommandSpec& command) const;
  void write(const CommandSpec& command, Args args, RespWriter& reply);

  ScriptContext& context_;
  StepBudget& budget_;
  Request request_;
  std::shared_ptr<const AclRules> rules_;  // null: the user may do everything
  std::uint64_t memory_before_;            // of the state
  std::uint64_t random_seed_;              // drawn before any command draws a number
  DatabaseChoice database_;                // a script's SELECT ends with the script
  std::string reply_;
  bool has_written_ = false;
  unsigned lines_logged_ = 0;
};

}  // namespace keelkv
