#include "stores/sqlite/error_watch.hpp"

#include <new>
#include <utility>

namespace keel {
namespace {

thread_local ErrorWatch* current_watch = nullptr;

// Runs before all other code, because SQLite accepts an error log only until its first use. A program that sets its own
// error log replaces Keel's.
[[gnu::constructor(101)]] void set_error_log() {
  void (*const log)(void*, int, const char*) = [](void*, int code, const char*) {
    ErrorWatch::note_on_this_thread(code);
  };
  sqlite3_config(SQLITE_CONFIG_LOG, log, nullptr);
}

}  // namespace

void ErrorWatch::note_on_this_thread(int code) {
  if (current_watch != nullptr) current_watch->note(code);
}

void ErrorWatch::install(std::function<void(sqlite3_stmt*)> ended) {
  ended_ = std::move(ended);
  const auto traced = [](unsigned event, void*, void* statement, void*) {
    if (current_watch != nullptr) current_watch->trace(event, static_cast<sqlite3_stmt*>(statement));
    return 0;
  };
  db_.check(sqlite3_trace_v2(db_.handle(), SQLITE_TRACE_PROFILE | SQLITE_TRACE_ROW, traced, nullptr));
}

void ErrorWatch::trace(unsigned event, sqlite3_stmt* statement) {
  look();
  if (event != SQLITE_TRACE_PROFILE || seen_.is_cut_off) return;
  try {
    ended_(statement);
  } catch (const std::bad_alloc&) {
    note(SQLITE_NOMEM);
  }
}

void ErrorWatch::enter() {
  seen_ = {};
  current_watch = this;
  sqlite3_rollback_hook(db_.handle(), rolled_back, this);
  // After a rollback by SQLite itself, nothing that the command does may count.
  sqlite3_commit_hook(db_.handle(), [](void*) { return 1; }, nullptr);
}

void ErrorWatch::leave() {
  current_watch = nullptr;
  sqlite3_rollback_hook(db_.handle(), nullptr, nullptr);
  sqlite3_commit_hook(db_.handle(), nullptr, nullptr);
  if (seen_.is_cut_off) sqlite3_progress_handler(db_.handle(), 0, nullptr, nullptr);
}

void ErrorWatch::rolled_back(void* watch) {
  ErrorWatch& self = *static_cast<ErrorWatch*>(watch);
  self.look();
  self.seen_.is_cut_off = true;
  sqlite3_progress_handler(self.db_.handle(), 1, [](void*) { return 1; }, nullptr);
}

// A command holds the write lock, and writes nothing to the disk. So SQLITE_BUSY is about its own open statements, and
// SQLITE_FULL means that a table has used up its rowids.
void ErrorWatch::note(int code) {
  bool is_local = false;
  switch (code & 0xff) {
    case SQLITE_OK:
    case SQLITE_ROW:
    case SQLITE_DONE:
    case SQLITE_NOTICE:
    case SQLITE_WARNING: return;
    case SQLITE_SCHEMA:  // SQLite compiles the statement again
      if (!seen_.is_cut_off) return;
      break;
    case SQLITE_CONSTRAINT:
    case SQLITE_FULL: seen_.explains_rollback = seen_.explains_rollback || code != SQLITE_CONSTRAINT_COMMITHOOK; break;
    case SQLITE_INTERRUPT: is_local = !seen_.is_cut_off; break;
    case SQLITE_CORRUPT:
      // FTS5 passes on the error of an inner query without its extended code. After that, each write fails with
      // SQLITE_CORRUPT.
      is_local = !seen_.expects_damage && !seen_.is_read_only && code != SQLITE_CORRUPT_VTAB &&
                 (code != SQLITE_CORRUPT || (seen_.last_error & 0xff) != SQLITE_CORRUPT);
      seen_.is_read_only = seen_.is_read_only || code == SQLITE_CORRUPT;
      seen_.explains_rollback = seen_.explains_rollback || !is_local;
      break;
    case SQLITE_READONLY:  // the plain code comes from PRAGMA query_only
    case SQLITE_BUSY: is_local = code > 0xff; break;
    case SQLITE_NOMEM:
    case SQLITE_IOERR:
    case SQLITE_NOTADB:
    case SQLITE_CANTOPEN:
    case SQLITE_PROTOCOL:
    case SQLITE_NOLFS:
    case SQLITE_PERM:
    case SQLITE_INTERNAL: is_local = true; break;
    default: break;
  }
  seen_.ran_after_rollback =
      seen_.ran_after_rollback || (seen_.is_cut_off && (code & 0xff) != SQLITE_CONSTRAINT && code != SQLITE_FULL);
  seen_.last_error = code;
  if (is_local && seen_.local_failure == SQLITE_OK)
    seen_.local_failure = code == SQLITE_IOERR_NOMEM ? SQLITE_NOMEM : code;
}

}  // namespace keel
