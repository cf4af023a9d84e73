// keelctl backup DIR, restore DIR and groups recover: the commands for all groups of running hosts.
#pragma once

#include <string>

#include "hosts/offline/cluster_backup.hpp"
#include "hosts/offline/cluster_restore.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"

namespace keelctl {

// These return the exit status.
int back_up_hosts(const AdminNodes& nodes, const std::string& directory, const keel::ClusterBackupOptions& options);
int restore_hosts(const AdminFlags& admin, const std::string& directory, const keel::ClusterRestoreOptions& options);
int verify_backup_of_hosts(const std::string& directory);

// Adds --timeout, for how long such a command tries one group.
CLI::Option* add_patience_flag(CLI::App& command, keel::Duration& patience);
void add_groups_recover_command(CLI::App& groups, Chosen& chosen);

}  // namespace keelctl
