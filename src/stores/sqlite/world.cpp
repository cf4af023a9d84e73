#include "stores/sqlite/world.hpp"

#include <algorithm>
#include <array>
#include <ctime>
#include <limits>

#include "core/raft/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "stores/sqlite/wal_writes.hpp"

namespace keel {
namespace {

// 1970-01-01 as a Julian day, in milliseconds.
constexpr std::int64_t unix_epoch = 210'866'760'000'000;

thread_local const Command* current_command = nullptr;

bool is_at_level_2() { return current_command != nullptr && current_command->format_level >= 2; }

// SQLite asks for the time twice per statement, because statements are traced. The coarse clock is much cheaper than
// the exact one.
std::chrono::milliseconds real_time() {
  std::timespec now{};
  ::clock_gettime(CLOCK_REALTIME_COARSE, &now);
  return std::chrono::floor<std::chrono::milliseconds>(std::chrono::seconds(now.tv_sec) +
                                                       std::chrono::nanoseconds(now.tv_nsec));
}

int current_time(sqlite3_vfs*, sqlite3_int64* now) {
  *now = unix_epoch + (current_command != nullptr ? current_command->time().time_since_epoch() : real_time()).count();
  return SQLITE_OK;
}

int local_time(const void* seconds, void* parts) {
  const auto convert = is_at_level_2() ? ::gmtime_r : ::localtime_r;
  return convert(static_cast<const std::time_t*>(seconds), static_cast<std::tm*>(parts)) == nullptr ? 1 : 0;
}

// SQLite has one way to replace localtime(), for the whole process, since 3.38. To replace the date functions instead
// would lose their refusal of 'now' in indexes. This runs before main, while no other thread can use SQLite.
[[maybe_unused]] const bool is_local_time_replaced =
    sqlite3_libversion_number() >= 3'038'000 &&
    sqlite3_test_control(SQLITE_TESTCTRL_LOCALTIME_FAULT, 2, local_time) == SQLITE_OK;

// Replaces sqlite_version and sqlite_source_id, because the authorizer would not see them in a column's DEFAULT.
template <const char* (*Describe)()>
void describe_build(sqlite3_context* call, int, sqlite3_value**) {
  if (!is_at_level_2()) return sqlite3_result_text(call, Describe(), -1, SQLITE_STATIC);
  sqlite3_result_error(call, "SQLite's version can differ between replicas: ask for it with SqliteStore::reader", -1);
}

std::uint64_t mixed(std::uint64_t number, std::uint64_t seed) {
  std::array<std::byte, sizeof number> bytes{};
  store(bytes.data(), number);
  return wire::checksum_of(bytes, seed);
}

}  // namespace

const char* vfs_with_log_time() {
  static sqlite3_vfs vfs = [] {
    sqlite3_vfs copy = with_collected_wal_writes(*sqlite3_vfs_find(nullptr));
    copy.zName = "keel";
    copy.xCurrentTimeInt64 = current_time;
    return copy;
  }();
  sqlite3_vfs_register(&vfs, 0);
  return vfs.zName;
}

void CommandWorld::install() {
  const auto replace = [this](const char* name, int arguments,
                              void (*function)(sqlite3_context*, int, sqlite3_value**)) {
    db_.check(sqlite3_create_function(db_.handle(), name, arguments, SQLITE_UTF8 | SQLITE_INNOCUOUS, this, function,
                                      nullptr, nullptr));
  };
  replace("random", 0, random);
  replace("randomblob", 1, random_blob);
  replace("total_changes", 0, total_changes);
  replace("sqlite_version", 0, describe_build<sqlite3_libversion>);
  replace("sqlite_source_id", 0, describe_build<sqlite3_sourceid>);
}

void CommandWorld::enter(const Command& command) {
  if (sqlite3_changes(db_.handle()) != 0) change_nothing_.with().run();
  sqlite3_set_last_insert_rowid(db_.handle(), 0);
  earlier_changes_ = sqlite3_total_changes64(db_.handle());
  seed_ = mixed(command.index.value(), static_cast<std::uint64_t>(command.time().time_since_epoch().count()));
  drawn_ = 0;
  current_command = &command;
}

void CommandWorld::leave() { current_command = nullptr; }

// Replicas of all releases must draw the same numbers: this can change only with the format level.
std::uint64_t CommandWorld::draw() { return mixed(drawn_++, seed_); }

void CommandWorld::random(sqlite3_context* call, int, sqlite3_value**) {
  const auto number = static_cast<std::int64_t>(static_cast<CommandWorld*>(sqlite3_user_data(call))->draw());
  sqlite3_result_int64(call, std::max(number, -std::numeric_limits<std::int64_t>::max()));  // so that abs() cannot fail
}

void CommandWorld::random_blob(sqlite3_context* call, int, sqlite3_value** arguments) {
  CommandWorld& self = *static_cast<CommandWorld*>(sqlite3_user_data(call));
  const sqlite3_int64 wanted = std::max<sqlite3_int64>(sqlite3_value_int64(arguments[0]), 1);
  if (wanted > sqlite3_limit(self.db_.handle(), SQLITE_LIMIT_LENGTH, -1)) return sqlite3_result_error_toobig(call);
  const auto size = static_cast<std::size_t>(wanted);
  auto* const bytes = static_cast<std::byte*>(sqlite3_malloc64(size + sizeof(std::uint64_t)));
  if (bytes == nullptr) return sqlite3_result_error_nomem(call);
  for (std::size_t at = 0; at < size; at += sizeof(std::uint64_t))
    store(bytes + at, self.draw());
  sqlite3_result_blob64(call, bytes, size, sqlite3_free);
}

void CommandWorld::total_changes(sqlite3_context* call, int, sqlite3_value**) {
  const CommandWorld& self = *static_cast<const CommandWorld*>(sqlite3_user_data(call));
  sqlite3_result_int64(call, sqlite3_total_changes64(self.db_.handle()) - self.earlier_changes_);
}

}  // namespace keel
