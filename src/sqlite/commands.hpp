#pragma once

#include <functional>

#include "keel/port/state_machine.hpp"
#include "sqlite/connection.hpp"

namespace keel {

// The name of a file system for SQLite, which differs from its own in one thing: during a command, the time is the
// command's. Registered by the first call.
[[nodiscard]] const char* vfs_with_log_time();

// Runs the application's commands on a connection opened with that file system, each in a savepoint.
class SqliteCommands {
 public:
  explicit SqliteCommands(Connection& db) : db_(db) {}
  // Call once, when the connection is open.
  void guard();
  [[nodiscard]] Reply run(const Command& command, const std::function<Result<Reply>()>& execute);

 private:
  Connection& db_;
  bool is_running_ = false;
  Statement begin_{db_, "SAVEPOINT keel_command"};
  Statement undo_{db_, "ROLLBACK TO keel_command"};
  Statement end_{db_, "RELEASE keel_command"};
};

}  // namespace keel
