#pragma once

#include "keelctl/commands.hpp"

namespace keelctl {

// Prints what is wrong with the shared log of a stopped host, and which groups that affects. Returns the exit status.
int verify_shared_log(const std::string& directory);
// Adds `groups` and `salvage` to `keelctl log`.
void add_stopped_groups_commands(CLI::App& log, Chosen& chosen);

}  // namespace keelctl
