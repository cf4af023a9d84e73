#include "common/option_names.hpp"

#include "core/base/option_names.hpp"

namespace keel::apps {
namespace {

constexpr OptionSpelling keelkv_flags[] = {
    {"AdminOptions::listen", "--admin"},
    {"AdminOptions::token_file", "--admin-token-file"},
    {"FencingOptions::above", "--above"},
    {"Start::existing", "--start existing"},
    {"Start::new_cluster", "--start new"},
    {"TlsMode::off", "--tls-mode off"},
    {"TlsMode::optional", "--tls-mode optional"},
    {"TlsOptions::directory", "--tls-dir"},
    {"WriteAheadLogOptions::max_log_bytes", "--max-log-bytes"},
    {"join_through", "--join"},
    {"own_address", "--own-address"},
    {"ReplicaOptions::machine_thread", "smaller commands or scripts, or raise --election-timeout"},
};

constexpr OptionSpelling keelctl_flags[] = {
    {"BackupOptions::group", "--group"},
    {"BackupOptions::last_index", "--last-index"},
    {"BackupOptions::whole_log", "--whole-log"},
    {"BackupOptions::without_gate_data", "--without-gate-data"},
    {"ClientOptions::password_file", "--password-file"},
    {"ClientOptions::user", "--user"},
    {"ClusterRestoreOptions::only_missing", "--missing"},
    {"ClusterRestoreOptions::skips_damaged", "--skip-damaged"},
    {"FencingOptions::keep_position", "--keep-position"},
    {"TlsOptions::directory", "--tls-dir"},
    {"UserChange::force", "--force"},
    {"RecoveryOptions::snapshot_only", "--snapshot-only"},
};

}  // namespace

std::string with_keelkv_flags(std::string_view message) { return spell_options(message, keelkv_flags); }

std::string with_keelctl_flags(std::string_view message) { return spell_options(message, keelctl_flags); }

}  // namespace keel::apps
