#pragma once

#include <functional>

#include <CLI/CLI.hpp>

#include "keel/replica/report.hpp"

namespace keelctl {

// The action that the command line selects. Returns the exit status.
using Chosen = std::function<int()>;

// Each function adds a command that sets `chosen` when the command line names it.
void add_log_commands(CLI::App& app, Chosen& chosen);
void add_snapshot_commands(CLI::App& app, Chosen& chosen);
void add_backup_command(CLI::App& app, Chosen& chosen);
void add_restore_command(CLI::App& app, Chosen& chosen);
void add_recover_command(CLI::App& app, Chosen& chosen);
void add_upgrade_command(CLI::App& app, Chosen& chosen);
void add_status_command(CLI::App& app, Chosen& chosen);
void add_verify_command(CLI::App& app, Chosen& chosen);
void add_accept_release_command(CLI::App& app, Chosen& chosen);
void add_settings_command(CLI::App& app, Chosen& chosen);
void add_transfer_command(CLI::App& app, Chosen& chosen);
void add_members_commands(CLI::App& app, Chosen& chosen);
void add_groups_commands(CLI::App& app, Chosen& chosen);
void add_recipe_commands(CLI::App& app, Chosen& chosen);
void add_events_command(CLI::App& app, Chosen& chosen);
void add_user_commands(CLI::App& app, Chosen& chosen);
void add_tls_commands(CLI::App& app, Chosen& chosen);
void add_cert_commands(CLI::App& app, Chosen& chosen);
void add_cert_check_command(CLI::App& cert, Chosen& chosen);
void add_cert_revoke_command(CLI::App& cert, Chosen& chosen);

// For `members` and `status`. Prints nothing if no id is held out.
void print_held_ids(const keel::NodeReport& report);

}  // namespace keelctl
