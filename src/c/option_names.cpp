#include "c/option_names.hpp"

#include <exception>
#include <string_view>
#include <utility>

namespace keel::c {
namespace {

// Applied in order, so a text comes before any part of it.
constexpr std::pair<std::string_view, std::string_view> c_names[] = {
    {"Start::new_cluster", "KEEL_START_NEW_CLUSTER"},
    {"Start::existing", "KEEL_START_EXISTING"},
    {"TlsMode::optional", "KEEL_TLS_OPTIONAL"},
    {"TlsMode::off", "KEEL_TLS_OFF"},
    {"TlsOptions::", "tls_"},
    {"AdminOptions::", "admin_"},
    {"ClientPortOptions::", "client_"},
    {"ClientOptions::user", "`user_name`"},
    {"ClientOptions::tls", "tls_directory"},
    {"ClientOptions::", ""},
    {"ReplicaOptions::clients", "client_listen"},
    {"ReplicaOptions::", ""},
    {"FollowOptions::wait and linger", "`wait_ms` and `linger_ms`"},
    {"FollowOptions::timeout", "`timeout_ms`"},
    {"FollowOptions::history", "`history_number`"},
    {"FollowOptions::", ""},
    {"FencingOptions::above", "`above`"},
    {"UserChange::force", "`force`"},
    {"WriteAheadLogOptions::max_log_bytes", "max_log_bytes in `tuning`"},
    {"SqliteOptions::lock_timeout", "lock_timeout in `tuning`"},
    {"SqliteOptions::schema", "`sqlite_schema`"},
    {"SqliteOptions::prepare", "`sqlite_schema`"},
    {"`make_log`", "`sqlite_file`"},
    {"`snapshot` and `restore`", "`save_piece` and `load_piece`"},
    {"wrap the machine in a keel::ThreadedMachine, or set machine_thread in C", "set machine_thread"},
    {"put a SessionMachine around it, or set `sessions` on every replica (C, Python, HostOptions)",
     "set `sessions` on every replica"},
    {"put a SessionMachine around it", "set `sessions`"},
    {"a SessionMachine around it", "`sessions`"},
    {"a SessionMachine", "`sessions`"},
};

}  // namespace

void use_c_names(std::string& message) noexcept {
  try {
    for (const auto& [name, c_name] : c_names) {
      for (auto at = message.find(name); at != std::string::npos; at = message.find(name, at + c_name.size()))
        message.replace(at, name.size(), c_name);
    }
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch)
  }
}

void use_c_name_of_time(std::string& message) {
  for (const std::string name :
       {"election_timeout", "heartbeat_interval", "lease", "check_interval", "max_machine_stall"}) {
    const std::size_t at = message.find(name + " is ");
    if (at == 0 || (at != std::string::npos && message[at - 1] == ' ')) message.insert(at + name.size(), "_ms");
  }
}

}  // namespace keel::c
