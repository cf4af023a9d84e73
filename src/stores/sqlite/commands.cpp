#include "stores/sqlite/commands.hpp"

#include <vector>

#include <fmt/format.h>

#include "runtime/machine/timer_table.hpp"
#include "stores/sqlite/catalog.hpp"

namespace keel {

void SqliteCommands::install(const std::function<void()>& prepare) {
  world_.install();
  errors_.install([this](sqlite3_stmt* ended) { rules_.note_ended(ended); });
  rowids_.install();
  options_.note_own_limits();
  prepare();
  options_.note_defaults();
  pragmas_.note_defaults();
}

void SqliteCommands::refresh() {
  reload_schema();
  pragmas_.load();
  rowids_.scan();
  if (level_ >= 2) level_ = 0;  // a rollback may have brought back TEMP objects of level 1
}

// The schema is like a command at index 0 and time 0. No older release has a result that it could disagree with.
Result<void> SqliteCommands::run_schema(const std::string& sql) {
  const Command command{.index = {},
                        .term = {},
                        .kind = EntryKind::command,
                        .bytes = {},
                        .envelope = {},
                        .context = {},
                        .version = 1,
                        .format_level = 2};
  const auto execute = [&](const Command&) -> Result<Reply> {
    if (sqlite3_exec(db_.handle(), sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK) return Reply();
    return fail(ErrorCode::invalid, sqlite3_errmsg(db_.handle()));
  };
  is_schema_ = true;
  Attempt result = attempt(command, execute, std::nullopt);
  while (result.must_repeat && !result.lost_transaction)
    result = attempt(command, execute, result.rowids);
  is_schema_ = false;
  if (!db_.ok() || result.reply) return db_.status();
  return fail(ErrorCode::invalid,
              fmt::format("{}: `SqliteOptions::schema`: {}", db_.name(), result.reply.error().message));
}

// RAISE(ROLLBACK) and its like end the whole transaction, and SQLite cannot be kept from it. Then the commands before
// run again, except those that have failed. If they cannot be committed right away, the next such failure repeats them.
Replies SqliteCommands::run(std::span<const Command> commands, const Execute& execute,
                            const StateDatabase::CommitThrough& commit_through) {
  struct Progress {
    bool has_failed = false;
    bool lost_transaction = false;
    std::optional<InsertedRowids> rowids;
    std::optional<PragmaChanges> pragmas;  // the pragmas after the command; they outlast its failure
  };
  Replies replies(commands.size());
  std::vector<Progress> progress(commands.size());
  std::size_t committed = 0;
  for (std::size_t next = 0; next < commands.size() && db_.ok();) {
    Progress& known = progress[next];
    Command command = commands[next];
    // `claim` comes first, because a rollback has brought back the timer of a failed command.
    if (command.claim() && !known.has_failed) {
      const PragmaChanges before = pragmas_.changes();
      Attempt result = attempt(command, execute, known.rowids);
      if (result.must_repeat || !result.reply) undo_timers_from(commands[next]);
      if (result.must_repeat) {
        known.rowids = result.rowids;
        pragmas_.set(before);
      } else {
        known.has_failed = !result.reply;
        replies[next] = result.reply ? std::move(*result.reply) : std::move(result.reply.error().message);
        known.pragmas = known.pragmas.value_or(pragmas_.changes());
        known.lost_transaction = result.lost_transaction;
      }
      if (result.lost_transaction) {
        db_.execute("ROLLBACK; BEGIN IMMEDIATE");
        refresh();
        next = committed;
        undo_timers_from(commands[next]);
      }
      if (result.must_repeat || result.lost_transaction) continue;
    }
    if (known.pragmas && known.pragmas != pragmas_.changes()) pragmas_.set(*known.pragmas);
    const Index index = commands[next++].index;
    if (known.lost_transaction && commit_through && next < commands.size() && commands[next].index > index) {
      commit_through(index);
      committed = next;
    }
  }
  return replies;
}

// Always ends in a transaction. If the original transaction was lost, the caller must roll back the new transaction.
SqliteCommands::Attempt SqliteCommands::attempt(const Command& command, const Execute& execute,
                                                std::optional<InsertedRowids> earlier_rowids) {
  use_level(command.format_level);
  begin_.with().run();
  Attempt result;
  if (!db_.ok()) return result;
  const std::int64_t earlier_changes = sqlite3_total_changes64(db_.handle());
  const CommandTraces traces = execute_guarded(command, execute, result);
  if (!db_.ok()) return result;

  result.must_repeat = result.rowids && (!earlier_rowids || earlier_rowids->tables != result.rowids->tables);
  if (result.rowids && result.rowids != earlier_rowids) {
    result.reply = fail(ErrorCode::failed,
                        "the table has the largest possible rowid, so SQLite would pick the next one at random: give "
                        "the rowid, or delete that row");
  }
  if (result.lost_transaction) {
    db_.execute("BEGIN IMMEDIATE");
  } else {
    // A virtual table writes what it has buffered at the next savepoint, and a new virtual table is not told of earlier
    // savepoints.
    if (traces.changes_schema) db_.execute("SAVEPOINT keel_flush; RELEASE keel_flush");
    if (result.reply) check_constraints(traces, earlier_changes, result.reply);
    if (!result.reply) undo_.with().run();
    end_.with().run();  // a virtual table may write now, and fail
  }
  if (auto error = db_.take_statement_error()) {
    if (result.reply) result.reply = fail(ErrorCode::failed, std::move(*error));
    result.lost_transaction = true;
    db_.execute(sqlite3_get_autocommit(db_.handle()) != 0 ? "BEGIN IMMEDIATE" : "ROLLBACK; BEGIN IMMEDIATE");
  }
  db_.reset_statements();
  if (traces.sets_replicated_pragma || (result.may_have_switched && pragmas_.were_configured())) pragmas_.capture();
  tidy(traces, !result.reply);
  return result;
}

CommandTraces SqliteCommands::execute_guarded(const Command& command, const Execute& execute, Attempt& result) {
  world_.enter(command);
  options_.enter();
  rowids_.enter();
  errors_.enter();
  rules_.enter(is_schema_);
  const bool trusts_schema = db_.is_on(SQLITE_DBCONFIG_TRUSTED_SCHEMA);
  if (db_.ok()) result.reply = execute(command);
  errors_.look();
  const bool was_refused = errors_.last_error() == SQLITE_AUTH;
  const bool ran_after_rollback = errors_.ran_after_rollback();
  db_.reset_statements_but_blobs();
  errors_.look();
  errors_.leave();
  result.may_have_switched = begin_.has_expired();
  options_.leave(result.may_have_switched);
  CommandTraces traces = rules_.leave();
  world_.leave();
  if (result.may_have_switched && level_ >= 2 && !is_schema_) db_.turn(SQLITE_DBCONFIG_TRUSTED_SCHEMA, trusts_schema);

  db_.check_code(errors_.local_failure());
  if (errors_.is_read_only() && sqlite3_get_autocommit(db_.handle()) == 0) db_.execute("ROLLBACK");
  result.rowids = rowids_.inserted();
  result.lost_transaction = sqlite3_get_autocommit(db_.handle()) != 0;
  if (result.lost_transaction && !errors_.explains_rollback()) {
    db_.fail(
        {ErrorCode::failed,
         fmt::format("{}: SQLite rolled back command {}, and its error was lost: return each error of SQLite at once",
                     db_.name(), command.index.value())});
  }
  if (!result.reply && was_refused && !traces.refusal.empty()) result.reply.error().message += ": " + traces.refusal;
  if (ran_after_rollback || (result.reply && (result.lost_transaction || traces.abandons_migration)))
    result.reply = fail(ErrorCode::failed, "a statement rolled back the command");
  if (!statements_.refusal().empty()) {
    result.reply = fail(ErrorCode::failed, statements_.refusal());
    traces.changes_schema = true;  // so that virtual tables forget what they have read
  }
  if (traces.sets_passing_pragma) db_.execute("PRAGMA query_only = OFF");
  return traces;
}

// Checks for violations that SQLite would never notice, or only at the commit, where they would fail the whole
// transaction.
void SqliteCommands::check_constraints(const CommandTraces& traces, std::int64_t earlier_changes,
                                       Result<Reply>& reply) {
  int unresolved = 0;
  int unused = 0;
  sqlite3_db_status(db_.handle(), SQLITE_DBSTATUS_DEFERRED_FKS, &unresolved, &unused, 0);
  if (unresolved != 0) reply = fail(ErrorCode::failed, "FOREIGN KEY constraint failed");
  if (!reply || !traces.needs_attention()) return;

  // The authorizer does not learn the new name of a table.
  if (level_ >= 2 && !is_schema_ && traces.changes_schema && count_reserved_names() > reserved_names_) {
    reply = fail(ErrorCode::failed, "names that begin with keel_ are reserved: give the table another name");
    return;
  }
  const bool has_new_schema = db_.number("PRAGMA schema_version") != schema_version_;
  if (has_new_schema &&
      db_.number("SELECT 1 FROM main.sqlite_schema AS s, pragma_foreign_key_list(s.name, 'main') AS k "
                 "WHERE s.type = 'table' AND lower(k.\"table\") IN ('keel_log', 'keel_state')") != 0) {
    reply = fail(ErrorCode::failed, "a foreign key cannot refer to Keel's tables, which differ between replicas");
  }
  if (!reply || !traces.suspends_foreign_keys || !options_.enforces_foreign_keys()) return;

  if (traces.leaves_foreign_keys_off && !is_schema_ && !has_new_schema &&
      sqlite3_total_changes64(db_.handle()) == earlier_changes) {
    reply = fail(ErrorCode::failed,
                 "PRAGMA foreign_keys = OFF ends with its command: put the whole migration into that command");
    return;
  }
  Statement violations(db_, "SELECT min(\"table\") FROM pragma_foreign_key_check");
  if (violations.with().next() && !violations.is_null(0)) {
    reply =
        fail(ErrorCode::failed, fmt::format("FOREIGN KEY constraint failed: the migration leaves rows of {} without "
                                            "a parent",
                                            violations.text(0)));
  }
}

void SqliteCommands::tidy(const CommandTraces& traces, bool has_failed) {
  if (!traces.needs_attention()) return;
  if (level_ >= 2 && traces.changes_schema && statements_.stores_like()) pragmas_.keep_builtin_like();
  if (traces.sets_passing_pragma) db_.execute("PRAGMA defer_foreign_keys = OFF");
  const bool may_have_temporary = traces.changes_schema && sqlite3_txn_state(db_.handle(), "temp") == SQLITE_TXN_WRITE;
  if (may_have_temporary && level_ >= 2) drop_temporary_objects();
  if (may_have_temporary || traces.changes_statistics ||
      (traces.changes_schema && (has_failed || db_.number("PRAGMA schema_version") != schema_version_))) {
    reload_schema();
    if (rowids_.knows_any()) rowids_.scan();  // a table may have another name now
  }
  rules_.install();  // recompiles the statements that the application has kept, so that the authorizer sees them again
}

// At level 1 TEMP objects stay, because a program without `prepare` may create them once for each connection.
void SqliteCommands::use_level(std::uint32_t level) {
  if (std::exchange(level_, level) == level) return;
  options_.use_level(level);
  rules_.use_level(level);
  if (level < 2) return;
  drop_temporary_objects();
  reload_schema();
}

// Virtual tables go first, and take the tables with their data along.
void SqliteCommands::drop_temporary_objects() {
  std::string drops;
  Statement objects(db_,
                    "SELECT type, name FROM temp.sqlite_schema WHERE type <> 'index' AND name NOT GLOB 'sqlite_*' "
                    "ORDER BY rootpage <> 0, rowid");
  objects.with();
  while (objects.next())
    drops += fmt::format("DROP {} IF EXISTS temp.{};", objects.text(0), quoted_name(objects.text(1)));
  if (drops.empty()) return;
  db_.turn(SQLITE_DBCONFIG_ENABLE_FKEY, false);
  db_.execute(drops);
  db_.turn(SQLITE_DBCONFIG_ENABLE_FKEY, options_.enforces_foreign_keys());
}

// A connection that has changed the schema or its statistics can plan queries in another way than one that has read
// them.
void SqliteCommands::reload_schema() {
  db_.execute("PRAGMA writable_schema = RESET; SELECT 1 FROM sqlite_schema LIMIT 0");
  schema_version_ = db_.number("PRAGMA schema_version");
  reserved_names_ = count_reserved_names();
  statements_.scan();
}

// The query avoids LIKE, whose meaning commands can change. The character after '_' is '`'.
std::int64_t SqliteCommands::count_reserved_names() {
  return db_.number(
      "SELECT count(*) FROM (SELECT type, name FROM main.sqlite_schema UNION ALL SELECT type, name FROM "
      "temp.sqlite_schema) WHERE type = 'table' AND name COLLATE NOCASE >= 'keel_' AND name COLLATE NOCASE < 'keel`'");
}

}  // namespace keel
