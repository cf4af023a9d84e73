#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string_view>

#include "keelkv/commands/command.hpp"
#include "keelkv/data/database_number.hpp"

namespace keelkv {

// The number of one of `count` databases, or the error to reply with.
[[nodiscard]] std::expected<DatabaseNumber, std::string_view> parse_database(std::string_view number,
                                                                             DatabaseNumber count = database_count);

// Executes a SELECT of a transaction or script on the store. False if an error was replied.
bool select_database(KvStore& store, Args args, RespWriter& reply);

// Whether the command names keys, or is about all of them.
[[nodiscard]] bool uses_database(const CommandSpec& command);

// The version of the state machine that the command needs with these arguments, whose number must be valid.
[[nodiscard]] std::uint32_t version_for(const CommandSpec& command, Args args);

// The database of a connection, a queued transaction or a script.
//
// Some clients carry on after a refused SELECT, and any client may have sent further commands before it reads the error.
// So each SELECT is noted on arrival, before anything can refuse it, and only its success makes the database usable.
//
//   SELECT 3 succeeds, and SELECT 99 fails. FLUSHDB is now refused, because it was not meant for database 3.
class DatabaseChoice {
 public:
  static constexpr std::string_view unclear_error =
      "ERR the last SELECT has failed, so this command could reach the wrong database; nothing was done, select a "
      "database again";

  explicit DatabaseChoice(DatabaseNumber number = 0) : current_(number), meant_(number) {}

  // Call this for each request before any check, and as often as you like. It ignores all but SELECT.
  void note(Args args) {
    if (equal_ignoring_case(args[0], "select")) note_select(args);
  }
  // An EXEC asks for what the last SELECT of its transaction has asked for.
  void note_exec(const DatabaseChoice& of_transaction) { meant_ = of_transaction.meant_; }
  // The request that was noted last has succeeded.
  void grant() { current_ = meant_.value(); }

  [[nodiscard]] DatabaseNumber current() const { return current_; }
  // Whether the client has asked for another database than the current one.
  [[nodiscard]] bool is_unclear() const { return meant_ != current_; }
  [[nodiscard]] bool refuses(const CommandSpec& command) const { return is_unclear() && uses_database(command); }

 private:
  void note_select(Args args);

  DatabaseNumber current_;
  std::optional<DatabaseNumber> meant_;  // none: the SELECT has named no database
};

}  // namespace keelkv
