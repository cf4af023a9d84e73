#include "stores/sqlite/settings.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "stores/sqlite/catalog.hpp"
#include "stores/storage/fields.hpp"

namespace keel {
namespace {

// The positions in this list are stored on disk: add new pragmas at the end, with a new format level.
constexpr std::array replicated_pragmas{
    "case_sensitive_like", "ignore_check_constraints",  "legacy_alter_table",    "trusted_schema",
    "recursive_triggers",  "reverse_unordered_selects", "automatic_index",       "count_changes",
    "full_column_names",   "short_column_names",        "empty_result_callbacks"};
constexpr std::size_t like_bit = 0;
constexpr std::size_t ignore_checks_bit = 1;
constexpr std::size_t legacy_alter_bit = 2;
constexpr std::size_t trusted_schema_bit = 3;
constexpr std::size_t builtin_like_bit = 31;

constexpr std::string_view pragmas_name = "pragmas";

constexpr std::array switches{
    SQLITE_DBCONFIG_ENABLE_FKEY,   SQLITE_DBCONFIG_ENABLE_TRIGGER,  SQLITE_DBCONFIG_ENABLE_VIEW,
    SQLITE_DBCONFIG_ENABLE_QPSG,   SQLITE_DBCONFIG_DQS_DML,         SQLITE_DBCONFIG_DQS_DDL,
    SQLITE_DBCONFIG_DEFENSIVE,     SQLITE_DBCONFIG_WRITABLE_SCHEMA, SQLITE_DBCONFIG_LEGACY_FILE_FORMAT,
    SQLITE_DBCONFIG_RESET_DATABASE};

bool has_bit(std::uint32_t bits, std::size_t bit) { return ((bits >> bit) & 1u) != 0; }

std::string pragma_statement(std::uint32_t values, std::size_t bit) {
  return fmt::format("PRAGMA {} = {:d}", replicated_pragmas.at(bit), has_bit(values, bit));
}

std::uint64_t pragmas_seed() { return wire::checksum_of(as_bytes(pragmas_name)); }

}  // namespace

bool ReplicatedPragmas::includes(const char* pragma) {
  return std::ranges::any_of(replicated_pragmas, [pragma](const char* each) { return is_same_name(pragma, each); });
}

void ReplicatedPragmas::note_defaults() {
  defaults_ = read();
  had_own_like_ = has_own_like();
}

void ReplicatedPragmas::load() {
  changes_ = {};
  Statement row(db_, "SELECT value FROM main.keel_state WHERE name = ?");
  if (row.with(pragmas_name).next()) {
    if (!checks_out(row.bytes(0), pragmas_seed())) db_.check_code(SQLITE_CORRUPT);
    FieldReader in(row.bytes(0));
    changes_ = {in.take<std::uint32_t>(), in.take<std::uint32_t>()};
  }
  row.reset();
  apply();
}

void ReplicatedPragmas::capture() {
  const std::uint32_t found = read();
  const std::uint32_t changed = (found ^ defaults_) | (!had_own_like_ && has_own_like() ? 1u << like_bit : 0);
  save({changed | (changes_.changed & (1u << builtin_like_bit)), found & changed});
}

void ReplicatedPragmas::keep_builtin_like() { save({changes_.changed | (1u << builtin_like_bit), changes_.on}); }
bool ReplicatedPragmas::keeps_builtin_like() const { return has_bit(changes_.changed, builtin_like_bit); }
bool ReplicatedPragmas::has_replaced_like() const { return had_own_like_ || has_bit(changes_.changed, like_bit); }

void ReplicatedPragmas::set(PragmaChanges changes) {
  save(changes);
  apply();
}

bool ReplicatedPragmas::were_configured() const {
  return db_.is_on(SQLITE_DBCONFIG_LEGACY_ALTER_TABLE) != has_bit(values(), legacy_alter_bit) ||
         db_.is_on(SQLITE_DBCONFIG_TRUSTED_SCHEMA) != has_bit(values(), trusted_schema_bit);
}

bool ReplicatedPragmas::ignores_checks() const { return has_bit(values(), ignore_checks_bit); }

std::uint32_t ReplicatedPragmas::read() {
  std::uint32_t found = 0;
  for (std::size_t bit = 0; bit < replicated_pragmas.size(); ++bit) {
    const std::string sql =
        bit == like_bit ? "SELECT 'a' NOT LIKE 'A'" : fmt::format("PRAGMA {}", replicated_pragmas.at(bit));
    if (db_.number(sql) != 0) found |= 1u << bit;
  }
  return found;
}

// Any use of case_sensitive_like replaces like() by one that trusted_schema = OFF forbids in views. So it counts as a
// change.
bool ReplicatedPragmas::has_own_like() {
  return db_.number("SELECT 1 FROM pragma_function_list WHERE name = 'like' AND NOT builtin") != 0;
}

void ReplicatedPragmas::apply() {
  db_.reset_statements();  // see CommandRules::case_sensitive_like
  const std::uint32_t wrong = (read() ^ values()) | (changes_.changed & (1u << like_bit));
  for (std::size_t bit = 0; bit < replicated_pragmas.size(); ++bit) {
    if (has_bit(wrong, bit)) db_.execute(pragma_statement(values(), bit));
  }
}

void ReplicatedPragmas::save(PragmaChanges changes) {
  if (changes == changes_) return;
  changes_ = changes;
  std::vector<std::byte> value;
  FieldWriter out(value);
  out.put(changes.changed);
  out.put(changes.on);
  out.checksum(pragmas_seed());
  Statement(db_, "INSERT OR REPLACE INTO main.keel_state VALUES(?, ?)").with(pragmas_name, ByteView(value)).run();
}

void ConnectionOptions::note_defaults() {
  default_limits_ = command_limits_ = limits();
  for (const int option : switches)
    default_switches_.push_back(db_.is_on(option));
  enforces_foreign_keys_ = db_.is_on(SQLITE_DBCONFIG_ENABLE_FKEY);
  set(own_limits_);
}

void ConnectionOptions::use_level(std::uint32_t level) {
  level_ = level;
  command_limits_ = default_limits_;
  reset_switches();
}

void ConnectionOptions::enter() {
  if (command_limits_ != own_limits_) set(command_limits_);
}

// At level 1 a change stays, because a program without `prepare` may make it once for each connection.
void ConnectionOptions::leave(bool may_have_switched) {
  const Limits found = limits();
  if (found != own_limits_) set(own_limits_);
  if (level_ < 2) {
    command_limits_ = found;
  } else if (may_have_switched) {
    reset_switches();
  }
}

ConnectionOptions::Limits ConnectionOptions::limits() const {
  Limits found{};
  for (std::size_t id = 0; id < found.size(); ++id)
    found[id] = sqlite3_limit(db_.handle(), static_cast<int>(id), -1);
  return found;
}

void ConnectionOptions::set(const Limits& wanted) {
  for (std::size_t id = 0; id < wanted.size(); ++id)
    sqlite3_limit(db_.handle(), static_cast<int>(id), wanted[id]);
}

void ConnectionOptions::reset_switches() {
  for (std::size_t i = 0; i < switches.size(); ++i)
    db_.turn(switches[i], default_switches_[i]);
}

}  // namespace keel
