#include "sqlite/commands.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

namespace keel {
namespace {

// 1970-01-01 as a Julian day, in milliseconds.
constexpr std::int64_t unix_epoch = 210'866'760'000'000;

thread_local const Command* current_command = nullptr;

int current_time(sqlite3_vfs* vfs, sqlite3_int64* now) {
  if (current_command == nullptr) return sqlite3_vfs_find(nullptr)->xCurrentTimeInt64(vfs, now);
  *now = unix_epoch + current_command->time().time_since_epoch().count();
  return SQLITE_OK;
}

// What a command must not do: it would end the transaction, change Raft's data, or give other results on other replicas.
int authorize(void* is_running, int action, const char* first, const char* second, const char*, const char*) {
  if (!*static_cast<const bool*>(is_running)) return SQLITE_OK;
  const auto is_ours = [](const char* name) { return name != nullptr && sqlite3_strnicmp(name, "keel_", 5) == 0; };
  switch (action) {
    case SQLITE_SELECT:
    case SQLITE_READ: return SQLITE_OK;
    case SQLITE_TRANSACTION:
    case SQLITE_ATTACH:
    case SQLITE_DETACH: return SQLITE_DENY;
    case SQLITE_FUNCTION: {
      constexpr std::array<std::string_view, 3> varying{"random", "randomblob", "total_changes"};
      return std::ranges::find(varying, std::string_view(second)) == varying.end() ? SQLITE_OK : SQLITE_DENY;
    }
    default: return is_ours(first) || is_ours(second) ? SQLITE_DENY : SQLITE_OK;
  }
}

}  // namespace

const char* vfs_with_log_time() {
  static sqlite3_vfs vfs = [] {
    sqlite3_vfs copy = *sqlite3_vfs_find(nullptr);
    copy.zName = "keel";
    copy.xCurrentTimeInt64 = current_time;
    return copy;
  }();
  sqlite3_vfs_register(&vfs, 0);
  return vfs.zName;
}

void SqliteCommands::guard() {
  db_.check(sqlite3_set_authorizer(db_.handle(), authorize, &is_running_));
  // After a rollback by SQLite itself, nothing that the command does may count.
  const auto veto = [](void* is_running) { return *static_cast<const bool*>(is_running) ? 1 : 0; };
  sqlite3_commit_hook(db_.handle(), veto, &is_running_);
}

Reply SqliteCommands::run(const Command& command, const std::function<Result<Reply>()>& execute) {
  begin_.with().run();
  if (!db_.ok()) return {};
  current_command = &command;
  is_running_ = true;
  Result<Reply> reply = execute();
  is_running_ = false;
  current_command = nullptr;

  db_.check_machine();
  if (sqlite3_get_autocommit(db_.handle()) != 0) {
    db_.fail(
        {ErrorCode::failed, fmt::format("command {} rolled back the transaction, as ON CONFLICT ROLLBACK does: use "
                                        "ABORT, which undoes only the command",
                                        command.index.value())});
  }
  db_.reset_statements();
  // Such a constraint would fail only at the commit, with everything else in it.
  int unresolved = 0;
  int unused = 0;
  sqlite3_db_status(db_.handle(), SQLITE_DBSTATUS_DEFERRED_FKS, &unresolved, &unused, 0);
  if (reply && unresolved != 0) reply = fail(ErrorCode::failed, "FOREIGN KEY constraint failed");
  if (!reply) undo_.with().run();
  end_.with().run();
  return reply ? std::move(*reply) : std::move(reply.error().message);
}

}  // namespace keel
