#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "stores/sqlite/connection.hpp"

namespace keel {

// The pragmas that commands have changed, one bit for each, and their values. One more bit of `changed` is for
// ReplicatedPragmas::keep_builtin_like.
struct PragmaChanges {
  std::uint32_t changed = 0;
  std::uint32_t on = 0;

  bool operator==(const PragmaChanges&) const = default;
};

// The pragmas that change what SQL means, such as case_sensitive_like. SQLite keeps them in the connection. Here they
// are part of the replicated state: stored in the database, and in snapshots.
class ReplicatedPragmas {
 public:
  explicit ReplicatedPragmas(Connection& db) : db_(db) {}
  [[nodiscard]] static bool includes(const char* pragma);

  // Takes the connection's current values as the defaults. Call once, after the application has prepared the
  // connection.
  void note_defaults();
  // Gives the connection the stored values. `load`, `capture` and `set` need a transaction.
  void load();
  // Stores the connection's values.
  void capture();
  // Gives the connection these values, and stores them.
  void set(PragmaChanges changes);

  // Stores that case_sensitive_like can no longer be used. That pragma replaces SQLite's LIKE for the connection's life
  // by one that indexes cannot use, so a command that has needed the original could not be repeated after a rollback.
  void keep_builtin_like();

  [[nodiscard]] bool keeps_builtin_like() const;
  [[nodiscard]] bool has_replaced_like() const;
  [[nodiscard]] PragmaChanges changes() const { return changes_; }
  // Whether sqlite3_db_config has changed legacy_alter_table or trusted_schema, the two pragmas that are also switches.
  [[nodiscard]] bool were_configured() const;
  [[nodiscard]] bool ignores_checks() const;

 private:
  [[nodiscard]] std::uint32_t values() const { return (defaults_ & ~changes_.changed) | changes_.on; }
  [[nodiscard]] std::uint32_t read();
  [[nodiscard]] bool has_own_like();
  void apply();
  void save(PragmaChanges changes);

  Connection& db_;
  std::uint32_t defaults_ = 0;
  bool had_own_like_ = false;
  PragmaChanges changes_;
};

// The limits and switches of the connection, which each command finds as the application has prepared them.
class ConnectionOptions {
 public:
  explicit ConnectionOptions(Connection& db) : db_(db) {}
  // Call `note_own_limits` before the application prepares the connection, and `note_defaults` afterwards.
  void note_own_limits() { own_limits_ = limits(); }
  void note_defaults();

  void use_level(std::uint32_t level);
  void enter();
  void leave(bool may_have_switched);
  [[nodiscard]] bool enforces_foreign_keys() const { return enforces_foreign_keys_; }

 private:
  using Limits = std::array<int, SQLITE_LIMIT_WORKER_THREADS + 1>;
  [[nodiscard]] Limits limits() const;
  void set(const Limits& wanted);
  void reset_switches();

  Connection& db_;
  std::uint32_t level_ = 1;
  Limits own_limits_{};  // for Keel's statements: an entry may be longer than the application's values
  Limits default_limits_{};
  Limits command_limits_{};
  std::vector<bool> default_switches_;
  bool enforces_foreign_keys_ = true;
};

}  // namespace keel
