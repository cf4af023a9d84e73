#include "stores/sqlite/rules.hpp"

#include <algorithm>
#include <cstdlib>
#include <initializer_list>
#include <new>
#include <utility>

#include <fmt/format.h>

#include "stores/sqlite/catalog.hpp"

namespace keel {
namespace {

bool is_one_of(const char* name, std::initializer_list<const char*> names) {
  return std::ranges::any_of(names, [name](const char* each) { return is_same_name(name, each); });
}

bool is_replica_local(const char* table) {
  return is_one_of(table,
                   {"dbstat", "sqlite_dbpage", "sqlite_dbdata", "sqlite_dbptr", "sqlite_stmt", "sqlite_memstat"});
}

enum class PragmaKind : std::uint8_t {
  harmless,  // depends only on the replicated state, or cannot change in a transaction
  passing,   // ends with the command
  tuning,    // may be set, which changes no result; its value is this node's own
  ignored,   // a hint whose effect would depend on the connection's history or on the pages
  local,     // shows or changes this node's file, connection or build
  unknown,   // also table_list, whose counts of columns depend on which views the connection has used
};

PragmaKind kind_of_pragma(const char* name, const char* value) {
  if (is_one_of(name, {"table_info", "table_xinfo", "index_info", "index_xinfo", "index_list", "foreign_key_list",
                       "foreign_key_check", "integrity_check", "quick_check", "user_version", "application_id",
                       "encoding", "page_size", "synchronous"}))
    return PragmaKind::harmless;
  if (is_one_of(name, {"defer_foreign_keys", "query_only"})) return PragmaKind::passing;
  if (is_one_of(name, {"cache_size", "mmap_size", "secure_delete", "soft_heap_limit", "wal_autocheckpoint",
                       "journal_size_limit", "busy_timeout", "fullfsync", "checkpoint_fullfsync", "cell_size_check",
                       "read_uncommitted", "threads"}))
    return PragmaKind::tuning;
  if (is_one_of(name, {"optimize", "analysis_limit", "incremental_vacuum", "shrink_memory"}))
    return PragmaKind::ignored;
  if (is_one_of(name, {"cache_spill", "temp_store", "auto_vacuum"}))
    return value == nullptr ? PragmaKind::harmless : PragmaKind::ignored;
  if (is_same_name(name, "journal_mode"))
    return value == nullptr || is_same_name(value, "wal") ? PragmaKind::harmless : PragmaKind::local;
  if (is_one_of(name,
                {"page_count", "freelist_count", "max_page_count", "schema_version", "data_version", "database_list",
                 "compile_options", "function_list", "module_list", "collation_list", "pragma_list", "wal_checkpoint",
                 "writable_schema", "locking_mode", "hard_heap_limit", "default_cache_size", "temp_store_directory"}))
    return PragmaKind::local;
  return PragmaKind::unknown;
}

// Parses a boolean pragma value as SQLite does.
bool means_on(const char* value) {
  return is_one_of(value, {"on", "yes", "true"}) || (*value >= '0' && *value <= '9' && std::atoi(value) != 0);
}

}  // namespace

void CommandRules::install() {
  const auto ask = [](void* rules, int action, const char* first, const char* second, const char* database,
                      const char*) {
    CommandRules& self = *static_cast<CommandRules*>(rules);
    self.was_asked_ = true;
    if (!self.is_running_) return SQLITE_OK;
    self.errors_.look();
    if (self.errors_.is_cut_off()) return SQLITE_DENY;
    try {
      return self.authorize(action, first, second, database);
    } catch (const std::bad_alloc&) {
      self.errors_.note(SQLITE_NOMEM);
      return SQLITE_DENY;
    }
  };
  db_.check(sqlite3_set_authorizer(db_.handle(), ask, this));
}

void CommandRules::use_level(std::uint32_t level) {
  level_ = level;
  install();
  moves_root_pages_ = db_.number("PRAGMA auto_vacuum") != 0;
}

void CommandRules::enter(bool is_schema) {
  is_schema_ = is_schema;
  is_running_ = true;
  is_defining_ = false;
  has_replaced_like_ = pragmas_.has_replaced_like();
  statements_.enter(level_);
}

// All statements are recompiled after a change of the schema. A kept statement would notice the change only once it
// runs, or never, and would then count as having run where a new statement does not compile.
void CommandRules::note_ended(sqlite3_stmt* statement) {
  statements_.note(statement, traces_.changes_schema);
  if (!statements_.refusal().empty()) errors_.expect_damage();
  if (std::exchange(is_defining_, false)) install();
}

// The command may have set an authorizer of its own. A probe detects that, because setting Keel's authorizer each time
// would expire every compiled statement.
CommandTraces CommandRules::leave() {
  is_running_ = false;
  was_asked_ = false;
  sqlite3_stmt* probe = nullptr;
  sqlite3_prepare_v2(db_.handle(), "END", -1, &probe, nullptr);
  sqlite3_finalize(probe);
  if (!was_asked_) {
    install();
    traces_.changes_schema = traces_.changes_statistics = true;
    traces_.sets_replicated_pragma = traces_.sets_passing_pragma = true;
  }
  return std::exchange(traces_, {});
}

int CommandRules::authorize(int action, const char* first, const char* second, const char* database) {
  switch (action) {
    case SQLITE_SELECT: return SQLITE_OK;
    case SQLITE_READ: return read(first, second);
    case SQLITE_FUNCTION: return function(second);
    case SQLITE_TRANSACTION: return transaction(first);
    case SQLITE_ATTACH:
    case SQLITE_DETACH: return refuse({});
    case SQLITE_ANALYZE:
      traces_.changes_statistics = true;
      if (level_ >= 2 && is_keel_table(first)) return SQLITE_IGNORE;
      break;
    default: break;
  }
  if (is_reserved(first) || is_reserved(second)) return refuse({});
  return action == SQLITE_PRAGMA ? pragma(first, second, database) : change(action, first, second, database);
}

// A command is a transaction already. SQLite's recipe for a migration has its own BEGIN and COMMIT, which then do
// nothing.
int CommandRules::transaction(const char* verb) {
  if (!is_schema_ && !traces_.suspends_foreign_keys) return refuse({});
  if (!is_same_name(verb, "ROLLBACK")) return SQLITE_IGNORE;
  traces_.abandons_migration = true;
  return refuse("to undo a command, return an error");
}

// CommandWorld has replaced random, randomblob and total_changes. Level 1 still refuses them, as older releases do.
int CommandRules::function(const char* name) const {
  const bool is_refused = level_ < 2 ? is_one_of(name, {"random", "randomblob", "total_changes"})
                                     : is_one_of(name, {"sqlite_compileoption_get", "sqlite_compileoption_used",
                                                        "fts5_source_id", "sqlite_offset"});
  return is_refused ? SQLITE_DENY : SQLITE_OK;
}

int CommandRules::read(const char* table, const char* column) {
  if (is_keel_table(table) || is_replica_local(table))
    return refuse(fmt::format("{} differs between replicas: read it with SqliteStore::reader", table));
  // SQLITE_IGNORE makes `rootpage` read as NULL. With auto_vacuum, DROP TABLE needs the number.
  const bool is_page = is_same_name(column, "rootpage") && name_starts_with(table, "sqlite_");
  return is_page && !moves_root_pages_ ? SQLITE_IGNORE : SQLITE_OK;
}

int CommandRules::change(int action, const char* first, const char* second, const char* database) {
  switch (action) {
    case SQLITE_SAVEPOINT:
    case SQLITE_RECURSIVE: return SQLITE_OK;
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
      if (name_starts_with(first, "sqlite_stat")) traces_.changes_statistics = true;
      return SQLITE_OK;
    case SQLITE_CREATE_VTABLE:
      if (is_replica_local(second) || is_one_of(second, {"bytecode", "tables_used"}))
        return refuse(fmt::format("{} differs between replicas: read it with SqliteStore::reader", second));
      break;
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TEMP_TABLE:
      // SQLite's own tables cannot be dropped, so they would outlive the command.
      if (level_ >= 2 && is_same_name(database, "temp") && name_starts_with(first, "sqlite_"))
        return refuse("a TEMP table cannot have AUTOINCREMENT or statistics: use an ordinary table");
      break;
    default: break;
  }
  traces_.changes_schema = is_defining_ = true;
  return SQLITE_OK;
}

int CommandRules::pragma(const char* name, const char* value, const char* database) {
  if (is_same_name(name, "foreign_keys")) return foreign_keys(value);
  if (ReplicatedPragmas::includes(name)) return value == nullptr ? SQLITE_OK : replicated_pragma(name, value);
  // FTS5 asks in this form whether another connection has written, which none does.
  if (is_same_name(name, "data_version") && database != nullptr) return SQLITE_IGNORE;
  switch (kind_of_pragma(name, value)) {
    case PragmaKind::harmless: return SQLITE_OK;
    case PragmaKind::passing: traces_.sets_passing_pragma = true; return SQLITE_OK;
    case PragmaKind::ignored: return SQLITE_IGNORE;
    case PragmaKind::tuning:
      if (value != nullptr) return SQLITE_OK;
      break;
    case PragmaKind::unknown:
      if (level_ < 2) return SQLITE_OK;
      break;
    case PragmaKind::local: break;
  }
  if (is_schema_ && !is_same_name(name, "writable_schema")) return SQLITE_IGNORE;
  return refuse(
      fmt::format("PRAGMA {} is not the same on all replicas: set pragmas in SqliteOptions::prepare, and read "
                  "them with SqliteStore::reader",
                  name));
}

// With another trusted_schema, SQLite may be unable to load the schema, and take that for damage.
int CommandRules::replicated_pragma(const char* name, const char* value) {
  traces_.sets_replicated_pragma = true;
  if (is_same_name(name, "case_sensitive_like")) return case_sensitive_like(means_on(value));
  if (!is_same_name(name, "trusted_schema") || level_ < 2 || is_schema_) return SQLITE_OK;
  if (means_on(value) == db_.is_on(SQLITE_DBCONFIG_TRUSTED_SCHEMA)) return SQLITE_IGNORE;
  return refuse("a command cannot change trusted_schema: set it in SqliteOptions::prepare");
}

// The pragma replaces LIKE for the connection's life, by a function that is neither deterministic nor trusted. Beside
// an unfinished statement or an open blob that fails, and SQLite 3.40 then changes how all connections of the process
// use indexes for LIKE.
int CommandRules::case_sensitive_like(bool on) {
  if (level_ < 2) return case_sensitive_like_at_level_1(on);
  const char* why = nullptr;
  if (statements_.may_have_open_blob() && !is_schema_) {
    why = "after other statements, in a database with FTS or an R-tree: begin the command with it";
  } else if (db_.has_unfinished_statement()) {
    why = "beside an unfinished statement: reset that first";
  } else if (statements_.stores_like() || pragmas_.keeps_builtin_like()) {
    why = "once an index or a generated column has used LIKE: use GLOB instead";
  } else if (!is_schema_ && !has_replaced_like_ && !db_.is_on(SQLITE_DBCONFIG_TRUSTED_SCHEMA)) {
    why = "by a command while trusted_schema is off: set it in SqliteOptions::prepare";
  }
  if (why == nullptr) {
    has_replaced_like_ = true;
    return SQLITE_OK;
  }
  return on || has_replaced_like_ ? refuse(fmt::format("case_sensitive_like cannot be set {}", why)) : SQLITE_IGNORE;
}

// Older releases never refuse the pragma. There it does nothing beside an unfinished statement. If an index uses LIKE,
// it leaves a connection that cannot load the schema again, so this release acts like an older one that restarts right
// away.
int CommandRules::case_sensitive_like_at_level_1(bool on) {
  if (db_.has_unfinished_statement()) return SQLITE_IGNORE;
  if (!statements_.stores_like()) return SQLITE_OK;
  statements_.refuse_like(on);
  return SQLITE_IGNORE;
}

// In a transaction SQLite ignores PRAGMA foreign_keys, but not the switch SQLITE_DBCONFIG_ENABLE_FKEY. Like a pragma,
// the switch takes effect when a statement is compiled.
int CommandRules::foreign_keys(const char* value) {
  if (value == nullptr || level_ < 2) return SQLITE_OK;
  traces_.sets_passing_pragma = true;
  traces_.suspends_foreign_keys = traces_.suspends_foreign_keys || !means_on(value);
  traces_.leaves_foreign_keys_off = !means_on(value);
  db_.turn(SQLITE_DBCONFIG_ENABLE_FKEY, means_on(value));
  return SQLITE_OK;
}

int CommandRules::refuse(std::string why) {
  traces_.refusal = std::move(why);
  return SQLITE_DENY;
}

bool CommandRules::is_reserved(const char* name) const {
  return is_schema_ ? is_keel_table(name) || is_same_name(name, "keel_command") : name_starts_with(name, "keel_");
}

}  // namespace keel
