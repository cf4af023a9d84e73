#pragma once

#include <functional>
#include <optional>
#include <span>

#include "keel/sqlite/sqlite_store.hpp"
#include "stores/sqlite/connection.hpp"
#include "stores/sqlite/error_watch.hpp"
#include "stores/sqlite/rowid_watch.hpp"
#include "stores/sqlite/rules.hpp"
#include "stores/sqlite/settings.hpp"
#include "stores/sqlite/statement_watch.hpp"
#include "stores/sqlite/world.hpp"
#include "stores/storage/database/database.hpp"

namespace keel {

// Runs the application's commands, each in a savepoint. Every command finds the connection as if it had just been
// opened, so its result depends neither on restarts nor on the other commands of its transaction.
class SqliteCommands {
 public:
  using Execute = std::function<Result<Reply>(const Command&)>;

  explicit SqliteCommands(Connection& db) : db_(db) {}
  // Call once, when the connection is open. `prepare` lets the application set up the connection.
  void install(const std::function<void()>& prepare);
  // Forgets what the connection knows about the database. Call it when the state was replaced or rolled back.
  // `refresh`, `run_schema` and `run` need a transaction.
  void refresh();

  // Creates the first tables. After an error, the transaction must not be committed.
  [[nodiscard]] Result<void> run_schema(const std::string& sql);
  [[nodiscard]] Replies run(std::span<const Command> commands, const Execute& execute,
                            const StateDatabase::CommitThrough& commit_through);

  [[nodiscard]] ReplicatedPragmas& pragmas() { return pragmas_; }

 private:
  // How one execution of a command has ended.
  struct Attempt {
    Result<Reply> reply;
    bool must_repeat = false;
    bool lost_transaction = false;   // the transaction was rolled back, including its earlier commands
    bool may_have_switched = false;  // sqlite3_db_config may have changed a switch; checking each would cost more
    std::optional<InsertedRowids> rowids = {};
  };

  Attempt attempt(const Command& command, const Execute& execute, std::optional<InsertedRowids> earlier_rowids);
  CommandTraces execute_guarded(const Command& command, const Execute& execute, Attempt& result);
  void check_constraints(const CommandTraces& traces, std::int64_t earlier_changes, Result<Reply>& reply);
  void tidy(const CommandTraces& traces, bool has_failed);
  void use_level(std::uint32_t level);
  void drop_temporary_objects();
  void reload_schema();
  [[nodiscard]] std::int64_t count_reserved_names();

  Connection& db_;
  CommandWorld world_{db_};
  ErrorWatch errors_{db_};
  StatementWatch statements_{db_};
  ReplicatedPragmas pragmas_{db_};
  CommandRules rules_{db_, errors_, statements_, pragmas_};
  RowidWatch rowids_{db_};
  ConnectionOptions options_{db_};
  std::uint32_t level_ = 0;  // the format level of the last command
  bool is_schema_ = false;
  std::int64_t schema_version_ = 0;  // at the last reload
  std::int64_t reserved_names_ = 0;  // the number of tables with reserved names, at the last reload
  Statement begin_{db_, "SAVEPOINT keel_command"};
  Statement undo_{db_, "ROLLBACK TO keel_command"};
  Statement end_{db_, "RELEASE keel_command"};
};

}  // namespace keel
