#include "core/base/option_names.hpp"

#include <exception>
#include <string_view>

#include "c/errors.hpp"

namespace keel::c {
namespace {

// A name keeps its backticks if it is a plain word, or if Python has another one.
constexpr OptionSpelling c_names[] = {
    {"Start::new_cluster", "`KEEL_START_NEW_CLUSTER`"},
    {"Start::existing", "`KEEL_START_EXISTING`"},
    {"TlsMode::optional", "`KEEL_TLS_OPTIONAL`"},
    {"TlsMode::off", "`KEEL_TLS_OFF`"},
    {"TlsOptions::", "tls_"},
    {"AdminOptions::", "admin_"},
    {"ClientPortOptions::", "client_"},
    {"ClientOptions::user", "`user_name`"},
    {"ClientOptions::tls", "tls_directory"},
    {"ClientOptions::", ""},
    {"ReplicaOptions::clients", "client_listen"},
    {"ReplicaOptions::", ""},
    {"FollowOptions::wait", "`wait_ms`"},
    {"FollowOptions::linger", "`linger_ms`"},
    {"FollowOptions::timeout", "`timeout_ms`"},
    {"FollowOptions::history", "`history_number`"},
    {"FollowOptions::", ""},
    {"FencingOptions::above", "`above`"},
    {"UserChange::force", "`force`"},
    {"WriteAheadLogOptions::max_log_bytes", "max_log_bytes in `tuning`"},
    {"SqliteOptions::lock_timeout", "lock_timeout in `tuning`"},
    {"SqliteOptions::schema", "`sqlite_schema`"},
    {"SqliteOptions::prepare", "`sqlite_schema`"},
    {"make_log", "`sqlite_file`"},
    {"StateMachine::snapshot", "`save_piece`"},
    {"StateMachine::restore", "`load_piece`"},
    {"keel::SnapshotMap", "`save_piece`"},
    {"keel::ThreadedMachine", "machine_thread"},
};

constexpr OptionSpelling c_names_of_times[] = {
    {"election_timeout", "`election_timeout_ms`"},
    {"heartbeat_interval", "`heartbeat_interval_ms`"},
    {"lease", "`lease_ms`"},
};

// The refusals of SQL have no marks. They may become replies, which sessions store and members compare, so they must be
// the same in every release.
void use_c_name_in_sql_refusal(std::string& message) {
  constexpr std::string_view unmarked = " in SqliteOptions::prepare";
  if (const std::size_t at = message.find(unmarked); at != std::string::npos)
    message.replace(at, unmarked.size(), " in `sqlite_schema`");
}

}  // namespace

void use_c_names(std::string& message) noexcept {
  try {
    message = spell_options(message, c_names);
    use_c_name_in_sql_refusal(message);
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch)
  }
}

void use_c_name_of_time(std::string& message) { message = spell_options(message, c_names_of_times); }

}  // namespace keel::c
