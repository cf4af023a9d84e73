#pragma once

#include <cstdint>

#include "keel/port/state_machine.hpp"
#include "stores/sqlite/connection.hpp"

namespace keel {

// The name of a file system for SQLite, which differs from its own in two things: during a command, the time is the
// command's, and writes to the -wal file are collected. Registered by the first call.
[[nodiscard]] const char* vfs_with_log_time();

// What SQL learns from outside the database: time, time zone, random numbers and counters of the connection. During a
// command, all of it follows from the command. The connection must use `vfs_with_log_time`.
class CommandWorld {
 public:
  explicit CommandWorld(Connection& db) : db_(db) {}
  // Replaces SQLite's functions. Call once, when the connection is open.
  void install();
  void enter(const Command& command);
  void leave();

 private:
  static void random(sqlite3_context* call, int, sqlite3_value**);
  static void random_blob(sqlite3_context* call, int, sqlite3_value** arguments);
  static void total_changes(sqlite3_context* call, int, sqlite3_value**);
  std::uint64_t draw();

  Connection& db_;
  std::uint64_t seed_ = 0;
  std::uint64_t drawn_ = 0;
  std::int64_t earlier_changes_ = 0;
  Statement change_nothing_{db_, "DELETE FROM main.keel_log WHERE 0"};
};

}  // namespace keel
