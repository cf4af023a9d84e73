#include "common/option_names.hpp"

#include <initializer_list>
#include <string_view>
#include <utility>

namespace keel::apps {
namespace {

std::string with_flags(std::string message,
                       std::initializer_list<std::pair<std::string_view, std::string_view>> flags) {
  for (const auto& [option, flag] : flags) {
    for (auto at = message.find(option); at != std::string::npos; at = message.find(option, at + flag.size()))
      message.replace(at, option.size(), flag);
  }
  return message;
}

}  // namespace

std::string with_keelkv_flags(std::string message) {
  return with_flags(std::move(message), {{"AdminOptions::token_file", "--admin-token-file"},
                                         {"FencingOptions::above", "--above"},
                                         {"Start::existing", "--start existing"},
                                         {"Start::new_cluster", "--start new"},
                                         {"TlsMode::off", "--tls-mode off"},
                                         {"TlsMode::optional", "--tls-mode optional"},
                                         {"TlsOptions::directory", "--tls-dir"},
                                         {"WriteAheadLogOptions::max_log_bytes", "--max-log-bytes"},
                                         {"wrap the machine in a keel::ThreadedMachine, or set machine_thread in C "
                                          "(docs/guide/background-work.md)",
                                          "use smaller commands or scripts, or raise --election-timeout"}});
}

std::string with_keelctl_flags(std::string message) {
  return with_flags(std::move(message), {{"BackupOptions::group", "--group"},
                                         {"BackupOptions::last_index", "--last-index"},
                                         {"BackupOptions::whole_log", "--whole-log"},
                                         {"BackupOptions::without_gate_data", "--without-gate-data"},
                                         {"ClientOptions::password_file", "--password-file"},
                                         {"ClientOptions::user", "--user"},
                                         {"FencingOptions::keep_position", "--keep-position"},
                                         {"TlsOptions::directory", "--tls-dir"},
                                         {"UserChange::force", "--force"},
                                         {"RecoveryOptions::snapshot_only", "--snapshot-only"}});
}

}  // namespace keel::apps
